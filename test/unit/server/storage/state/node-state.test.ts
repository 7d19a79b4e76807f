import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { TokenSet } from '../../../../../src/model/token-set.ts';
import {
  decodeNodeState,
  encodeNodeState,
  initialNodeState,
  marksMax,
  replacedMax,
} from '../../../../../src/server/storage/state/node-state.ts';
import { plain, sampleState } from './states.ts';

describe('the node state encoding', () => {
  it('round-trips', () => {
    for (const state of [
      initialNodeState,
      ...Array.from({ length: 9 }, (_, n) => sampleState(n)),
    ]) {
      const decoded = decodeNodeState(encodeNodeState(state));
      assert.ok(decoded !== undefined);
      assert.deepEqual(plain(decoded), plain(state));
    }
  });

  it('fits the highest clock, dirty tokens of 255 nodes and a long provenance in one slot', () => {
    const names = Array.from({ length: 255 }, (_, n) => String(n).padStart(63, 'x'));
    const dirty = new Map(names.map((name) => [name, TokenSet.of([3])]));
    const provenance = {
      clusterId: 'f'.repeat(32),
      replaced: Array.from({ length: replacedMax }, () => 'f'.repeat(32)),
      marks: Array.from({ length: marksMax }, () => 2n ** 64n - 1n),
    };
    const ceiling = 2n ** 64n - 1n;
    const bytes = encodeNodeState({ ...sampleState(1), ceiling, dirty, provenance });
    assert.ok(bytes.length < 27 * 1024, `${bytes.length} bytes`);
    assert.equal(decodeNodeState(bytes)?.dirty.size, 255);
    assert.equal(decodeNodeState(bytes)?.ceiling, 2n ** 64n - 1n);
  });

  it('rejects truncated input and trailing bytes', () => {
    const bytes = encodeNodeState(sampleState(5));
    for (let length = 0; length < bytes.length; length++) {
      assert.equal(decodeNodeState(bytes.subarray(0, length)), undefined, `${length} bytes`);
    }
    assert.equal(decodeNodeState(Uint8Array.of(...bytes, 0)), undefined);
  });
});
