import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nodeNameAt, nodeNameBytes } from '../../../src/model/node-names.ts';

describe('node names', () => {
  it('round-trip through bytes, within and beyond the cache size', () => {
    const names = [
      ...'abc',
      'ab',
      'ba',
      'änne',
      ...Array.from({ length: 100 }, (_, at) => `n${at}`),
    ];
    for (let round = 0; round < 2; round++) {
      for (const name of names) {
        const message = Buffer.from(`<${name}>`);
        assert.equal(nodeNameAt(message, 1, message.length - 1), name);
        assert.deepEqual(Buffer.from(nodeNameBytes(name)), Buffer.from(name));
      }
    }
  });

  it('survive reuse of the buffer from which they were first decoded', () => {
    const message = Buffer.from('first-met');
    assert.equal(nodeNameAt(message, 0, message.length), 'first-met');
    message.write('other-met');
    assert.equal(nodeNameAt(message, 0, message.length), 'other-met');
    assert.equal(nodeNameAt(Buffer.from('first-met'), 0, 9), 'first-met');
  });
});
