import assert from 'node:assert/strict';
import { it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { watchStorage } from '../../../../src/client/adapters/unstorage-watch.ts';
import type { QuorateClient } from '../../../../src/client/index.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

it('warns once about a failing unstorage watch, retries it and reports what it missed', async (context) => {
  const warn = context.mock.method(process, 'emitWarning', () => undefined);
  const time = new SimulatedTime();
  const put = (key: string, version: string) => ({ type: 'put', key: Buffer.from(key), version });
  const attempts = [
    [put('changed', '1'), put('gone', '1'), { type: 'current' }],
    [],
    [put('changed', '2'), { type: 'current' }],
  ];
  async function* watch(): AsyncIterable<object> {
    yield* attempts.shift() ?? [];
    if (attempts.length > 0) throw new QuorateError('PERMISSION_DENIED');
  }
  const events: string[] = [];
  const stop = await watchStorage(
    { client: { watch } as Pick<QuorateClient, 'watch'> },
    '',
    (event, key) => events.push(`${event} ${key}`),
    { clock: new SimulatedHost(time), random: new SeededRandom(1) },
  );
  await time.advance(1_000);
  await stop();
  assert.deepEqual(events, ['update changed', 'remove gone']);
  assert.equal(warn.mock.callCount(), 1);
});
