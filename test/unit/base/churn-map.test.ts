import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ChurnMap, copyInterval } from '../../../src/base/churn-map.ts';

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

  it('has the same oldest value and current entries after it has copied them', () => {
    const map = new ChurnMap<number, string>();
    assert.equal(map.oldest, undefined);
    for (let key = 0; key < copyInterval + 2; key++) map.set(key, `value ${key}`);
    const before = map.current;
    for (let key = 0; key < copyInterval; key++) map.delete(key);
    map.set(copyInterval, 'replaced');
    assert.notEqual(map.current, before);
    assert.equal(map.oldest, 'replaced');
    assert.deepEqual([...map.current.keys()], [copyInterval, copyInterval + 1]);
  });

  it('lets a loop over its values delete every entry', () => {
    const map = new ChurnMap<number, number>();
    for (let key = 0; key < 4 * copyInterval; key++) map.set(key, key);
    for (const key of map.values()) assert.equal(map.delete(key), true);
    assert.equal(map.size, 0);
  });
});
