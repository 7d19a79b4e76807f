import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Memo } from '../../../src/base/memo.ts';

describe('Memo', () => {
  it('makes one result for each source, even if that result is undefined', (context) => {
    const memo = new Memo<object, undefined>();
    const make = context.mock.fn(() => undefined);
    const [first, second] = [{}, {}];
    for (const source of [first, second, first, second]) memo.of(source, make);
    assert.equal(make.mock.callCount(), 2);
  });

  it('keeps the results of different memos apart', () => {
    const source = {};
    const results = ['a', 'b'].map((result) => new Memo<object, string>().of(source, () => result));
    assert.deepEqual(results, ['a', 'b']);
  });

  it('is invisible in its source, and passes to no copy or derived object', () => {
    const memo = new Memo<object, string>();
    const source = { field: 1 };
    memo.of(source, () => 'original');
    assert.deepEqual(source, { field: 1 });
    for (const other of [{ ...source }, structuredClone(source), Object.create(source)]) {
      assert.equal(
        memo.of(other, () => 'own'),
        'own',
      );
    }
  });

  it('accepts a frozen source', () => {
    assert.equal(
      new Memo<object, string>().of(Object.freeze([]), () => 'made'),
      'made',
    );
  });
});
