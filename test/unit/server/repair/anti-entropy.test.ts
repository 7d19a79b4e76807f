import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { allTokens } from '../../../../src/model/token-set.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { AntiEntropy } from '../../../../src/server/repair/anti-entropy.ts';
import type { CopyProgress } from '../../../../src/server/repair/range-streamer.ts';
import { StoredTimestamps } from '../../../../src/server/storage/state/stored-timestamps.ts';
import { MemoryTables } from '../../../../src/server/storage/tables/memory-tables.ts';
import { contextOf } from '../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime, settlePromises } from '../../../support/simulated-time.ts';

const hourMs = 60 * 60 * 1_000;

/** Node a compares itself with b and c. */
describe('AntiEntropy', () => {
  let time: SimulatedTime;
  let clock: SimulatedHost;
  let tables: MemoryTables;
  let compared: string[];
  let away: Set<string>;
  let found: Pick<CopyProgress, 'copied' | 'corrupt'>;
  let comparison: AntiEntropy;

  const begin = () => {
    const streamer = {
      sourcesOf: () => new Map(['b', 'c'].map((source) => [source, allTokens])),
      copyFrom: async (
        source: string,
        _tokens: unknown,
        options?: { onProgress?: (progress: CopyProgress) => Promise<void> },
      ) => {
        compared.push(source);
        await options?.onProgress?.({ next: undefined, ...found });
        return true;
      },
    };
    const replicas = {
      servesReads: (node: string) => !away.has(node),
      takesWrites: () => true,
      distanceMs: () => 1,
      clientOf: assert.fail,
    };
    const comparedAt = new StoredTimestamps(tables, 'compared-at');
    const splits = { scan: async () => true };
    comparison = new AntiEntropy({ ...contextOf(clock), splits, streamer, replicas, comparedAt });
    comparison.start();
  };

  beforeEach(async () => {
    time = new SimulatedTime();
    clock = new SimulatedHost(time);
    tables = new MemoryTables({ clock: new SystemClock() });
    [compared, away, found] = [[], new Set(), { copied: 0, corrupt: [] }];
    begin();
    await time.advance(hourMs);
  });

  it('runs with every other replica soon after the first start, and then once a day', async () => {
    assert.deepEqual(compared, ['b', 'c']);
    const firstMs = comparison.lastMs ?? 0;
    await time.advance(22 * hourMs);
    assert.deepEqual(compared, ['b', 'c']);
    await time.advance(2 * hourMs);
    assert.deepEqual(compared, ['b', 'c', 'b', 'c']);
    assert.ok((comparison.lastMs ?? 0) >= firstMs + 24 * hourMs);
  });

  it('skips an unreachable peer and catches up when the peer returns', async () => {
    const firstMs = comparison.lastMs;
    away.add('b');
    await time.advance(48 * hourMs);
    assert.deepEqual(compared, ['b', 'c', 'c', 'c']);
    assert.equal(comparison.lastMs, firstMs, 'b may have had more since');
    away.clear();
    await time.advance(hourMs);
    assert.deepEqual(compared, ['b', 'c', 'c', 'c', 'b']);
  });

  it('remembers the time of its last pass across a restart', async () => {
    const { lastMs } = comparison;
    void comparison.stop();
    await settlePromises();
    begin();
    assert.equal(comparison.lastMs, lastMs);
    await time.advance(hourMs);
    assert.deepEqual(compared, ['b', 'c']);
  });

  it('keeps its daily schedule after a clock that was a year ahead is corrected', async () => {
    clock.skewMs = 365 * 24 * hourMs;
    await time.advance(hourMs);
    assert.deepEqual(compared, ['b', 'c', 'b', 'c']);
    clock.skewMs = 0;
    await time.advance(25 * hourMs);
    assert.ok(compared.length >= 6, `${compared}`);
    assert.ok((comparison.lastMs ?? 0) <= clock.realtimeMs());
  });

  it('retries a pass that found a corrupt record', async () => {
    found = { copied: 0, corrupt: [Uint8Array.of(1)] };
    await time.advance(24 * hourMs);
    const after = compared.length;
    await time.advance(hourMs);
    assert.ok(compared.length > after);
  });
});
