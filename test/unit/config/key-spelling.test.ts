import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText, formatHex } from '../../../src/base/bytes.ts';
import { formatKey, parseKey } from '../../../src/config/key-spelling.ts';
import { type KeySpelling, keyBytes } from '../../../src/model/key-bytes.ts';
import { fc } from '../../support/fast-check.ts';

/** The bytes that a spelling names. */
function bytesOf(key: KeySpelling): string {
  return formatHex(keyBytes(key));
}

describe('key syntax', () => {
  const read: readonly (readonly [string, KeySpelling])[] = [
    ['7', '7'],
    ['007', '007'],
    ['-1', '-1'],
    ['user:42', 'user:42'],
    ['text:7', 'text:7'],
    ['hex:00ff', Buffer.from([0, 255])],
    ['hex:00FF', Buffer.from([0, 255])],
    ['hexagon', 'hexagon'],
  ];
  for (const [spelling, key] of read) {
    it(`reads ${spelling}`, () => assert.deepEqual(parseKey(spelling), key));
  }

  for (const spelling of ['', 'hex:', 'hex:0', 'hex:zz']) {
    it(`refuses "${spelling}"`, () => {
      assert.throws(() => parseKey(spelling), { code: 'CONFIGURATION' });
    });
  }

  const written: readonly (readonly [KeySpelling, string])[] = [
    ['63', '63'],
    ['a', 'a'],
    [encodeText('a'), 'a'],
    ['Grüße 👨‍👩‍👧', 'Grüße 👨‍👩‍👧'],
    ['hex:00', 'hex:6865783a3030'],
    ['a\nb', 'hex:610a62'],
    ['a\u2028', 'hex:61e280a8'],
    ['a\u202eb', 'hex:61e280ae62'],
    [Uint8Array.of(0, 255), 'hex:00ff'],
    [Uint8Array.of(7), 'hex:07'],
  ];
  for (const [key, spelling] of written) {
    it(`formats a key as ${spelling}`, () => assert.equal(formatKey(key), spelling));
  }

  it('round-trips any key', async () => {
    const keys = fc.oneof(
      fc.string({ minLength: 1, unit: 'grapheme' }),
      fc.string({ minLength: 1, unit: 'binary' }),
      fc.string({ minLength: 1 }).map((text) => `hex:${text}`),
      fc.uint8Array({ minLength: 1, maxLength: 20 }),
    );
    await fc.assert(
      fc.property(keys, (key) => assert.equal(bytesOf(parseKey(formatKey(key))), bytesOf(key))),
    );
  });
});
