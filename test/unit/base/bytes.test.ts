import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  asBuffer,
  bytesToMapKey,
  compareBytes,
  decodeText,
  encodeText,
  formatHex,
  mapKeyToBytes,
  ownedBytes,
  parseHex,
} from '../../../src/base/bytes.ts';
import { fc } from '../../support/fast-check.ts';
import { assertOwned, viewOf } from '../../support/runtime/retained-bytes.ts';

function compareTexts(left: string, right: string): number {
  if (left === right) return 0;
  return left < right ? -1 : 1;
}

describe('bytes', () => {
  it('sort by the first differing unsigned byte, then by length', () => {
    const inOrder = [[], [0], [0, 255], [1], [127], [128], [128, 0], [255], [255, 255]];
    for (const [index, bytes] of inOrder.slice(1).entries()) {
      const before = Uint8Array.from(inOrder[index] ?? []);
      assert.equal(Math.sign(compareBytes(before, Uint8Array.from(bytes))), -1, `${bytes}`);
    }
  });

  it('round-trip through map keys and keep their order', async () => {
    await fc.assert(
      fc.property(fc.uint8Array(), fc.uint8Array(), (left, right) => {
        const ofTexts = compareTexts(bytesToMapKey(left), bytesToMapKey(right));
        assert.equal(ofTexts, Math.sign(compareBytes(left, right)));
        assert.equal(compareBytes(mapKeyToBytes(bytesToMapKey(left)), left), 0);
      }),
    );
  });

  it('round-trip through hexadecimal digits of either case', async () => {
    await fc.assert(
      fc.property(fc.uint8Array(), (bytes) => {
        const text = formatHex(bytes);
        for (const spelling of [text, text.toUpperCase()]) {
          assert.equal(compareBytes(parseHex(spelling) ?? Uint8Array.of(0, 0), bytes), 0);
        }
      }),
    );
    for (const text of ['0', '0g', '0x00', ' 00', '00 ']) assert.equal(parseHex(text), undefined);
  });

  it('share memory with a Buffer view of a subarray', () => {
    const whole = Uint8Array.of(1, 2, 3, 4);
    const part = asBuffer(whole.subarray(1, 3));
    whole[1] = 9;
    assert.deepEqual([...part], [9, 3]);
  });

  it('decode as text only if they are valid UTF-8, preserving a BOM', async () => {
    await fc.assert(
      fc.property(fc.string({ unit: 'binary' }), (text) => {
        assert.equal(decodeText(encodeText(text)), text);
      }),
    );
    assert.equal(decodeText(encodeText('\ufeffa')), '\ufeffa');
    for (const bytes of [[0xff], [0xc0, 0x80], [0xe2, 0x82], [0xed, 0xa0, 0x80]]) {
      assert.equal(decodeText(Uint8Array.from(bytes)), undefined, `${bytes}`);
    }
  });
});

describe('ownedBytes', () => {
  it('copies a view or a pooled Buffer into memory of its own, and keeps its type', () => {
    for (const length of [0, 1, 64, 65, 1_000, 100_000]) {
      const view = viewOf('x'.repeat(length));
      const plain = new Uint8Array(view.buffer, 0, length);
      for (const bytes of [view, plain, Buffer.from(view)]) {
        assertOwned(ownedBytes(bytes));
        assert.deepEqual(ownedBytes(bytes), bytes);
      }
    }
  });

  it('does not copy a large array that has its own memory', () => {
    const bytes = Buffer.alloc(1_000);
    assert.equal(ownedBytes(bytes), bytes);
  });
});
