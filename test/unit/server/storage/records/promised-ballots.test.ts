import assert from 'node:assert/strict';
import { it } from 'node:test';
import { clockAtMs } from '../../../../../src/model/version.ts';
import { PromisedBallots } from '../../../../../src/server/storage/records/promised-ballots.ts';
import { MemoryTables } from '../../../../../src/server/storage/tables/memory-tables.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

it('a promise waits for at most two writes of the mark, however long they take', async () => {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const tables = new MemoryTables({ clock });
  const flushMs = 2_000;
  tables.write = () => time.sleep(flushMs);
  const promises = new PromisedBallots(tables, clock, 0n);
  const waitsMs: Promise<number>[] = [];
  for (let index = 1; index <= 200; index++) {
    const startMs = time.nowMs;
    const ballot = { clock: clockAtMs(index * 100), node: 'replica0' };
    const durable = promises.promise(Uint8Array.of(index), ballot);
    waitsMs.push(Promise.resolve(durable).then(() => time.nowMs - startMs));
    await time.advance(100);
  }
  const longestMs = Math.max(...(await time.settle(Promise.all(waitsMs))));
  promises.stop();
  assert.ok(longestMs > flushMs && longestMs <= 2 * flushMs, `${longestMs} ms`);
});
