import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../../src/base/quorate-error.ts';
import { type Handlers, wrapHandlers } from '../../../../../src/server/api/request/engine.ts';
import { reportingFailures } from '../../../../../src/server/status/monitors/reporting-failures.ts';
import { SingleReplicaEngine } from '../../../../support/network/http-test-server.ts';

const failing = wrapHandlers(new SingleReplicaEngine().handlers, {
  unary: () => () => Promise.reject(new QuorateError('REPLICA_FAILURE')),
  stream: () => () => {
    throw new QuorateError('REPLICA_FAILURE');
  },
});

/** The kinds that the health monitor sees when one call fails. */
async function kindsOf(name: keyof Handlers, request: object = {}): Promise<readonly string[]> {
  const kinds: string[] = [];
  const handlers = reportingFailures({ noteFailure: (kind) => void kinds.push(kind) }, failing);
  await assert.rejects(async () => handlers[name](request as never, { timeoutMs: 1_000 }));
  return kinds;
}

describe('a failed call', () => {
  it('is reported under the kind of its method', async () => {
    for (const name of ['get', 'put', 'delete', 'list', 'watch'] as const) {
      assert.deepEqual(await kindsOf(name), [name]);
    }
    for (const name of ['expire', 'acquire', 'renew', 'release'] as const) {
      assert.deepEqual(await kindsOf(name), ['cas'], name);
    }
  });

  it('is reported as cas if it has a condition, but an increment is not', async () => {
    const conditional = { change: {} };
    assert.deepEqual(await kindsOf('put', conditional), ['cas']);
    assert.deepEqual(await kindsOf('delete', conditional), ['cas']);
    assert.deepEqual(await kindsOf('increment', conditional), ['increment']);
  });

  it('is not reported if it is administrative', async () => {
    assert.deepEqual([...(await kindsOf('changeRing')), ...(await kindsOf('snapshot'))], []);
  });
});
