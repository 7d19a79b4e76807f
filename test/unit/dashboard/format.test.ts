import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { formatCount, formatMs, formatSpan } from '../../../dashboard/format.ts';

const second = 1_000;
const minute = 60 * second;
const hour = 60 * minute;

const cases: readonly (readonly [string, string])[] = [
  // One failure in five seconds must not round to zero.
  [formatCount(0.2), '0.2'],
  [formatCount(2.5), '2.5'],
  [formatCount(5), '5'],
  [formatCount(9.96), '10'],
  [formatCount(2_500.4), '2,500'],

  [formatMs(0.42), '0.42 ms'],
  [formatMs(0.996), '1.0 ms'],
  [formatMs(9.97), '10 ms'],
  [formatMs(999.6), '1.0 s'],
  [formatMs(9_960), '10 s'],

  [formatSpan(-5), '0 s'],
  [formatSpan(59.7 * second), '1 min'],
  [formatSpan(59.7 * minute), '1 h'],
  [formatSpan(47 * hour), '47 h'],
  [formatSpan(71.9 * hour), '3 days'],
];

describe('numbers on the dashboard', () => {
  for (const [text, expected] of cases) {
    it(`include ${expected}`, () => assert.equal(text, expected));
  }
});
