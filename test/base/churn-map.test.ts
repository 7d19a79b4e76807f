import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ChurnMap } from '../../src/base/churn-map.ts';

describe('ChurnMap', () => {
  it('keeps long-lived entries and their order while others come and go', () => {
    const map = new ChurnMap<number, string>();
    for (let key = 0; key < 1_000; key++) {
      map.set(key, `value ${key}`);
      if (key % 400 !== 0) assert.equal(map.delete(key), true);
    }
    assert.deepEqual(map.values(), ['value 0', 'value 400', 'value 800']);
    assert.deepEqual([map.get(400), map.has(401), map.delete(401)], ['value 400', false, false]);
    map.clear();
    assert.equal(map.size, 0);
  });
});
