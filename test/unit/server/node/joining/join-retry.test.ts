import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../../src/base/quorate-error.ts';
import { type LogData, silentLogger } from '../../../../../src/runtime/logger.ts';
import { retryJoin } from '../../../../../src/server/node/joining/join-retry.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

const unreachable = new QuorateError('CONNECTION_FAILED', {}, 'seed:9090 (unknown host)');
const refusal = (message: string) => new QuorateError('CONFIGURATION', {}, message);
const callbackFailure = refusal('n0 cannot reach n3 at n3:19090 (unknown host)');

async function joinAfter(
  failures: readonly Error[],
  { through = 'seed:9090', host = 'n3', isMember = false } = {},
) {
  const time = new SimulatedTime();
  const logged: unknown[] = [];
  const warn = (_event: string, data?: LogData) => void logged.push(data?.['reason']);
  const context = { clock: new SimulatedHost(time), logger: { ...silentLogger, warn } };
  const left = [...failures];
  const attempt = () =>
    left.length > 0 ? Promise.reject(left.shift()) : Promise.resolve('joined');
  const joining = retryJoin(context, { through, host }, isMember, attempt);
  const result = await time.settle(
    joining.catch((error: unknown) => error),
    200_000,
  );
  return { result, logged, attempts: failures.length - left.length };
}

describe('a join', () => {
  it('outlasts missing DNS records and a starting seed, and logs each cause once', async () => {
    const causes = [
      unreachable,
      refusal('cannot listen on n3:19090 (ENOTFOUND)'),
      refusal('n0 is in no cluster yet: wait until it is ready'),
      callbackFailure,
    ];
    const { result, logged } = await joinAfter(causes.flatMap((cause) => [cause, cause]));
    assert.equal(result, 'joined');
    assert.deepEqual(
      logged,
      causes.map(({ message }) => message),
    );
  });

  it('logs alternating causes once each', async () => {
    const { logged } = await joinAfter(Array(9).fill([unreachable, callbackFailure]).flat());
    assert.equal(logged.length, 2);
  });

  it('fails with the cause after two minutes', async () => {
    const { result, attempts } = await joinAfter(Array(500).fill(unreachable));
    assert.deepEqual([result, attempts], [unreachable, 121]);
  });

  for (const [name, error, options] of [
    ['an IPv4 seed', unreachable, { through: '127.0.0.1:9090' }],
    ['an IPv6 seed', unreachable, { through: '[::1]:9090' }],
    ['a member with a stored ring', unreachable, { isMember: true }],
    ['a closed port at an IP address', callbackFailure, { host: '127.0.0.1' }],
    ['a port in use', refusal('cannot listen on n3:19090 (EADDRINUSE)'), {}],
    ['a name in use', refusal('a node named n3 already exists'), {}],
  ] as const) {
    it(`is not retried for ${name}`, async () => {
      assert.equal((await joinAfter([error], options)).result, error);
    });
  }
});
