import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { mapLegacyKey } from '../../../src/config/legacy-keys.ts';
import { fc } from '../../support/fast-check.ts';

const bytesOf = (text: string) => Buffer.from(text, 'latin1');
const textOf = (bytes: Uint8Array) => Buffer.from(bytes).toString('latin1');

function map(key: string, live: readonly string[]): readonly string[] {
  const isLive = (other: Uint8Array) => live.includes(textOf(other));
  return mapLegacyKey(bytesOf(key), { isLive, numberPrefixes: [bytesOf('u:')] }).keys.map(textOf);
}

describe('mapLegacyKey', () => {
  it('turns a byte into its number and keeps the byte unless it is a digit', () => {
    const keys = ['a', '7', 'u:*', 'v:*'];
    assert.deepEqual(
      keys.map((key) => map(key, keys)),
      [['97', 'a'], ['55'], ['u:42', 'u:*'], ['v:*']],
    );
  });

  it('moves colliding text to a free key', () => {
    assert.deepEqual(map('97', ['97']), ['97']);
    assert.deepEqual(map('97', ['97', 'a']), ['text:97']);
    assert.deepEqual(map('97', ['97', 'a', 'text:97']), ['text:text:97']);
  });

  it('gives every live value a key that no other value or tombstone gets', async () => {
    const suffixes = ['\x07', '7', '55', 'text:55', 'a', '97', '097', 'text:97', 'text:text:97'];
    const keys = suffixes.flatMap((suffix) => [suffix, `u:${suffix}`]);
    const property = fc.property(fc.subarray(keys), (live) => {
      for (const key of live) {
        const taken = keys.filter((other) => other !== key).flatMap((other) => map(other, live));
        const own = map(key, live);
        assert.ok(own.length > 0 && !own.some((target) => taken.includes(target)), key);
      }
    });
    await fc.assert(property);
  });
});
