import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { rangeOfKey, rangeOfPrefix } from '../../../../src/model/key-range.ts';
import { decodePosition, encodePosition } from '../../../../src/server/watch/watch-position.ts';

const nowhere = { places: new Map(), timeMs: 0 };
const range = rangeOfPrefix(encodeText('config:'));

describe('the position of a watch', () => {
  it('survives an encoding round trip', () => {
    const places = new Map([
      ['replica0', { runId: (1n << 64n) - 1n, number: 0 }],
      ['eu-west_1.example', { runId: 0n, number: 123_456_789_012 }],
    ]);
    for (const position of [{ places, timeMs: 1_767_225_600_000 }, nowhere]) {
      assert.deepEqual(decodePosition(range, encodePosition(range, position)), position);
    }
  });

  it('is rejected if it is malformed or belongs to another range', () => {
    const position = encodePosition(range, nowhere);
    const others = rangeOfKey(encodeText('config:'));
    const refused = {
      code: 'INVALID_ARGUMENT',
      details: { field: 'position', mayHaveApplied: false },
    };
    assert.throws(() => decodePosition(others, position), refused);
    for (const text of ['x', '1', `${Buffer.from(position)} a:b:c`, `${Buffer.from(position)} a`]) {
      assert.throws(() => decodePosition(range, encodeText(text)), refused);
    }
  });
});
