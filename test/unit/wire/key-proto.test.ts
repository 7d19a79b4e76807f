import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { compareBytes, encodeText } from '../../../src/base/bytes.ts';
import {
  type KeyForm,
  keyFromWire,
  keyToWire,
  plainKeyFromWire,
  spellingToWire,
} from '../../../src/wire/key-proto.ts';
import { levelFromWire, levelToWire } from '../../../src/wire/level-proto.ts';
import { fc } from '../../support/fast-check.ts';
import { arbitraryKey } from '../model/samples.ts';

function refused(form: KeyForm | undefined, field: string): void {
  assert.throws(
    () => keyFromWire(form),
    (error: { code?: string; details?: unknown }) => {
      assert.equal(error.code, 'INVALID_KEY');
      assert.deepEqual(error.details, { field, mayHaveApplied: false });
      return true;
    },
  );
}

describe('a key on the wire', () => {
  it('is the same as a number, text or bytes', () => {
    const spellings: readonly KeyForm[] = [
      { $case: 'key', value: 42 },
      { $case: 'textKey', value: '42' },
      { $case: 'rawKey', value: Buffer.from('42') },
      spellingToWire(42),
      spellingToWire('42'),
      spellingToWire(encodeText('42')),
    ];
    for (const form of spellings)
      assert.deepEqual(Buffer.from(keyFromWire(form)), Buffer.from('42'));
    const largest = keyFromWire({ $case: 'key', value: 0xffff_ffff });
    assert.deepEqual([...largest], [...encodeText('4294967295')]);
    assert.deepEqual([...keyFromWire({ $case: 'textKey', value: 'é' })], [0xc3, 0xa9]);
  });

  it('round-trips', async () => {
    await fc.assert(
      fc.property(arbitraryKey, (key) => {
        assert.equal(compareBytes(keyFromWire(keyToWire(key)), key), 0);
        const spelling = plainKeyFromWire(keyToWire(key));
        assert.equal(compareBytes(keyFromWire(spellingToWire(spelling)), key), 0);
      }),
    );
  });

  it('may be a number only if it is a safe integer', () => {
    const numbers: readonly (readonly [number, string])[] = [
      [0, '0'],
      [-0, '0'],
      [-1, '-1'],
      [2 ** 53 - 1, '9007199254740991'],
    ];
    for (const [number, text] of numbers) {
      assert.deepEqual(spellingToWire(number), { $case: 'textKey', value: text });
    }
    for (const [number, reason] of [
      [2 ** 53, 'key is 9007199254740992, which is too large to be exact: write it as text'],
      [0.5, 'key is 0.5, which is not an integer: write it as text'],
      [Number.NaN, 'key is NaN, which is not an integer: write it as text'],
    ] as const) {
      const details = { field: 'key', mayHaveApplied: false };
      assert.throws(() => spellingToWire(number), {
        code: 'INVALID_KEY',
        details,
        message: reason,
      });
    }
  });

  it('is encoded as text if it is UTF-8, otherwise as bytes', () => {
    assert.deepEqual(keyToWire(Uint8Array.of(65)), { $case: 'textKey', value: 'A' });
    assert.deepEqual(keyToWire(encodeText('user:42')), { $case: 'textKey', value: 'user:42' });
    const raw = Buffer.of(0xff, 0xfe);
    assert.deepEqual(keyToWire(raw), { $case: 'rawKey', value: raw });
  });

  it('is rejected with its field name if absent, empty or too long', () => {
    refused(undefined, 'key_form');
    refused({ $case: 'textKey', value: '' }, 'text_key');
    refused({ $case: 'rawKey', value: Buffer.alloc(0) }, 'raw_key');
    refused({ $case: 'rawKey', value: Buffer.alloc(1_025) }, 'raw_key');
    // 1,024 characters, but of two bytes each.
    refused({ $case: 'textKey', value: 'é'.repeat(1_024) }, 'text_key');
    assert.equal(keyFromWire({ $case: 'textKey', value: 'é'.repeat(512) }).length, 1_024);
  });
});

describe('a level on the wire', () => {
  it('uses Cassandra numbering and defaults to QUORUM', () => {
    const numbers = { ONE: 1, TWO: 2, THREE: 3, QUORUM: 4, ALL: 5 } as const;
    for (const [name, number] of Object.entries(numbers)) {
      const level = levelFromWire(number);
      assert.equal(level, name);
      assert.equal(levelToWire(level), number);
    }
    assert.equal(levelFromWire(0), 'QUORUM');
  });

  it('is rejected with its field name if unknown', () => {
    for (const number of [6, 99, -1]) {
      assert.throws(
        () => levelFromWire(number),
        (error: { code?: string; details?: Record<string, unknown> }) =>
          error.code === 'INVALID_CONSISTENCY' && error.details?.['field'] === 'consistency',
      );
    }
  });
});
