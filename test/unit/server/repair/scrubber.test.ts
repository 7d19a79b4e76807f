import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { Scrubber } from '../../../../src/server/repair/scrubber.ts';
import { DurableStorage } from '../../../../src/server/storage/records/durable-storage.ts';
import { ScrubProgress } from '../../../../src/server/storage/state/scrub-progress.ts';
import { MemoryTables } from '../../../../src/server/storage/tables/memory-tables.ts';
import { contextOf } from '../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

const passMs = 600_000;

/** A scrubber over the given number of records, and the times at which it checked them. */
async function scrubberOver(count: number) {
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
  const host = new SimulatedHost(time);
  const tables = new MemoryTables({ clock: host });
  const progress = new ScrubProgress(tables);
  const create = () => new Scrubber({ ...contextOf(host), storage, progress, scrubPassMs: passMs });
  return { time, tables, progress, create, scrubber: create(), looks, slices: () => slices };
}

describe('Scrubber', () => {
  it('checks every record once per pass, in the configured time', async () => {
    const { time, scrubber, looks } = await scrubberOver(2_000);
    scrubber.start();
    await time.advance(50_000 + 3 * passMs);
    assert.equal(looks.size, 2_000);
    for (const times of looks.values()) assert.ok(times.length === 3 || times.length === 2);
    assert.notEqual(scrubber.lastPassMs, undefined);
    await scrubber.stop();
    const before = [...looks.values()].flat().length;
    await time.advance(passMs);
    assert.equal([...looks.values()].flat().length, before);
  });

  it('does not count a partial pass', async () => {
    const { time, scrubber } = await scrubberOver(2_000);
    scrubber.start();
    await time.advance(passMs);
    assert.equal(scrubber.lastPassMs, undefined);
  });

  it('completes a pass across restarts, and remembers when', async () => {
    const { time, create, looks } = await scrubberOver(2_000);
    for (let run = 0; run < 5; run++) {
      const scrubber = create();
      scrubber.start();
      await time.advance(60_000 + passMs / 4);
      await scrubber.stop();
    }
    assert.equal(looks.size, 2_000);
    assert.notEqual(create().lastPassMs, undefined);
  });

  it('starts from the first key if its stored position is corrupt', async () => {
    const { time, tables, progress } = await scrubberOver(0);
    const key = Buffer.from('scrub-progress');
    for (const text of ['', 'ab', 'abcd1 5 ff']) {
      await time.settle(tables.write([{ table: 'meta', key, value: Buffer.from(text) }]));
      assert.deepEqual(progress.read(), { next: new Uint8Array(), lastPassMs: undefined });
    }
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
