import assert from 'node:assert/strict';
import { it } from 'node:test';
import { UsageTally } from '../../../../src/cli/usage/usage-tally.ts';
import { fc } from '../../../support/fast-check.ts';

const records = fc.uniqueArray(
  fc.tuple(
    fc.string({ unit: fc.constantFrom(...'0aé:→'), minLength: 1, maxLength: 4 }),
    fc.nat(50),
  ),
  { selector: ([key]) => key, size: 'medium' },
);

it('a bounded usage tally ranks like one that keeps every key', async () => {
  const property = fc.property(records, fc.integer({ min: 1, max: 5 }), (sizes, limit) => {
    const tally = new UsageTally({ prefixBytes: 0, separators: ':→', limit });
    const keys = new Map<string, number>();
    const prefixes = new Map<string, number>();
    for (const [key, valueBytes] of sizes.toSorted(([left], [right]) => (left < right ? -1 : 1))) {
      tally.add({ key: Buffer.from(key), valueBytes, hasTtl: false });
      const bytes = Buffer.byteLength(key) + valueBytes;
      keys.set(key, bytes);
      const [prefix] = /^.*?[:→]/.exec(key) ?? [];
      if (prefix) prefixes.set(prefix, (prefixes.get(prefix) ?? 0) + bytes);
    }
    const largest = (all: Map<string, number>) =>
      [...all].sort(([, left], [, right]) => right - left).slice(0, limit);
    const report = tally.report();
    assert.deepEqual(
      report.prefixes.map(({ prefix, bytes }) => [prefix, bytes]),
      largest(prefixes),
    );
    assert.deepEqual(
      report.largestKeys.map(({ key, bytes }) => [key, bytes]),
      largest(keys),
    );
    assert.equal(
      report.prefixes.reduce((sum, row) => sum + row.keys, report.other.keys),
      keys.size,
    );
  });
  await fc.assert(property);
});
