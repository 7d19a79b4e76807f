import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { Scrubber } from '../../../src/server/repair/scrubber.ts';
import { DurableStorage } from '../../../src/server/storage/records/durable-storage.ts';
import { MemoryTables } from '../../../src/server/storage/tables/memory-tables.ts';
import { contextOf } from '../../support/node-context.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../../support/simulated-time.ts';

const passMs = 600_000;

/** A scrubber over the given number of records, and the times at which it checked them. */
async function scrubberOver(count: number, seed = 1) {
  const time = new SimulatedTime();
  const storage = new DurableStorage(new MemoryTables({ clock: new SystemClock() }));
  const looks = new Map<string, number[]>();
  let slices = 0;
  const { range } = storage;
  storage.range = (slice) => {
    slices++;
    const found = range.call(storage, slice);
    for (const { key } of found) {
      const id = Buffer.from(key).toString('hex');
      looks.set(id, [...(looks.get(id) ?? []), time.nowMs]);
    }
    return found;
  };
  for (let index = 0; index < count; index++) {
    const key = Uint8Array.of(index, index >> 8);
    const version = { clock: 1n, node: 'a' };
    await storage.applyBatch([{ key, record: { version, value: undefined } }]);
  }
  const scrubber = new Scrubber({
    ...contextOf(new SimulatedHost(time)),
    random: new SeededRandom(seed),
    storage,
    scrubPassMs: passMs,
  });
  return { time, scrubber, looks, slices: () => slices };
}

describe('Scrubber', () => {
  it('checks every record once per pass, in the configured time', async () => {
    const { time, scrubber, looks } = await scrubberOver(2_000);
    scrubber.start();
    await time.advance(60_000 + 3 * passMs);
    assert.equal(looks.size, 2_000);
    for (const times of looks.values()) assert.ok(times.length === 3 || times.length === 2);
    assert.ok(scrubber.passes === 2 && scrubber.lastPassMs !== undefined, `${scrubber.passes}`);
    await scrubber.stop();
    const before = [...looks.values()].flat().length;
    await time.advance(passMs);
    assert.equal([...looks.values()].flat().length, before);
  });

  it('does not count a partial pass', async () => {
    const { time, scrubber } = await scrubberOver(2_000);
    scrubber.start();
    await time.advance(passMs);
    assert.equal(scrubber.passes, 0);
    assert.equal(scrubber.lastPassMs, undefined);
  });

  it('starts at a different key in each run', async () => {
    const first = async (seed: number) => {
      const { time, scrubber, looks } = await scrubberOver(2_000, seed);
      scrubber.start();
      await time.advance(60_000);
      return [...looks.keys()][0];
    };
    assert.notEqual(await first(1), await first(2));
  });

  it('stays nearly idle on an empty store', async () => {
    for (const count of [0, 1, 10]) {
      const { time, scrubber, slices } = await scrubberOver(count);
      scrubber.start();
      await time.advance(10 * passMs);
      assert.ok(slices() >= 5 && slices() <= 150, `${slices()} slices of ${count} records`);
    }
  });
});
