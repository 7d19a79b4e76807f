import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FrequentNames, mergeSummaries } from '../../../../src/server/traffic/frequent-names.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';

const requests = 30_000;

describe('the most frequent names', () => {
  it('have exact counts while few names occur, and are copied', () => {
    const names = new FrequentNames();
    const name = Buffer.of(0xff);
    names.add(name, 'reads');
    names.add(name, 'writes');
    names.add(name.fill(1), 'writes');
    assert.deepEqual(mergeSummaries([names.summary(), names.summary()], 1), [
      { name: Buffer.of(0xff), reads: 2, writes: 2, uncountedMax: 0 },
    ]);
  });

  for (const seed of [1, 2, 3, 4]) {
    it(`stay within their error bounds on ${seed} nodes`, () => {
      const random = new SeededRandom(seed);
      const nodes = Array.from({ length: seed }, () => new FrequentNames());
      const exact = new Map<string, number>();
      for (let index = 0; index < requests; index++) {
        // One name becomes hot only after the tables have filled. The rest have a long tail.
        const isLate = index > requests / 2 && random.fraction() < 0.1;
        const name = isLate ? 'late' : String(Math.floor(1e7 ** random.fraction()));
        exact.set(name, (exact.get(name) ?? 0) + 1);
        random.pick(nodes).add(Buffer.from(name), random.pick(['reads', 'writes'] as const));
      }
      const summaries = nodes.map((node) => node.summary());
      for (const { counts, unlistedMax } of summaries)
        assert.ok(counts.length === 256 && unlistedMax > 0);
      const merged = mergeSummaries(summaries, Number.POSITIVE_INFINITY);
      assert.equal(String(merged[0]?.name), 'late');
      assert.ok(merged.some(({ uncountedMax }) => uncountedMax > 0));
      for (const { name, reads, writes, uncountedMax } of merged) {
        const uncounted = (exact.get(String(name)) ?? 0) - reads - writes;
        assert.ok(uncounted >= 0 && uncounted <= uncountedMax, `${name}: ${uncounted}`);
        assert.ok(uncountedMax <= requests / 256);
        exact.delete(String(name));
      }
      assert.ok(Math.max(...exact.values()) <= requests / 256);
    });
  }
});
