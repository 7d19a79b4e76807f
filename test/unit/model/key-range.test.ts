import assert from 'node:assert/strict';
import { it } from 'node:test';
import { coveringPrefix } from '../../../src/model/key-range.ts';

it('finds the longest prefix that covers a range', () => {
  const bytes = (text: string) => Buffer.from(text, 'latin1');
  for (const [start, end, prefix] of [
    ['', undefined, ''],
    ['cart:', 'cart;', 'cart:'],
    ['cart:7\0', 'cart;', 'cart:'],
    ['cart:15', 'cart:30', 'cart:'],
    ['cart:', 'cart:5', 'cart:'],
    ['a\xff', 'b', 'a\xff'],
    ['a', 'c', ''],
    ['a', undefined, ''],
    ['\xffa', undefined, '\xff'],
  ] as const) {
    const range = { start: bytes(start), end: end && bytes(end) };
    assert.deepEqual(coveringPrefix(range), bytes(prefix), `${start} to ${end}`);
  }
});
