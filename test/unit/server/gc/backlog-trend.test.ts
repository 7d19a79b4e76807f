import assert from 'node:assert/strict';
import { it } from 'node:test';
import { BacklogTrend } from '../../../../src/server/gc/backlog-trend.ts';

/** @param counts the dead records of each scan; negative for a quick scan. */
function reportsOf(counts: readonly number[], entries?: number): string {
  const trend = new BacklogTrend();
  const reports = counts.map((count) => {
    trend.add({ dead: Math.abs(count), isSlow: count > 0 }, entries ?? Math.abs(count));
    return trend.isGrowing ? '!' : '.';
  });
  return reports.join('');
}

for (const [name, counts, expected] of [
  ['a backlog that grows by 3% per scan', [100, 103, 106, 109, 112, 115, 119], '.....!!'],
  ['a growing backlog with quick scans in between', [100, -110, 105, -115, 120, -130], '....!!'],
  [
    'a backlog that grows with pauses',
    [100, 104, 103, 103, 107, 106, 106, 110, 109, 109, 115],
    '..........!',
  ],
  ['a backlog that levels off', [100, 120, 140, 150, 150, 149, 152], '..!!!..'],
  ['a backlog that has been cleared', [100, 120, 140, -10, 100], '..!..'],
  ['a larger backlog on a faster disk', [100, 120, 140, -130, -130, -130, -130], '..!!!!.'],
  ['a level backlog whose counts alternate', [60, 100, 62, 104, 58, 99, 61], '.......'],
  ['a shrinking backlog', [200, 150, 100, 50], '....'],
  ['a backlog that quick scans handle', [-100, -200, -400, -800], '....'],
] as const) {
  it(`the trend of ${name} is ${expected}`, () => assert.equal(reportsOf(counts), expected));
}

it('reports no keys that expire without new writes', () => {
  assert.equal(reportsOf([100, 120, 140, 160], 1_000), '....');
});
