import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { callsOf } from './known-calls.ts';
import { backwardsIn } from './version-order.ts';

const backwards = (lines: string) => backwardsIn(callsOf(lines));

describe('the version order check', () => {
  it('lets gets repeat a version, but not writes', () => {
    assert.deepEqual(backwards('a 0-10 put x v1\nb 20-30 get x v1\nc 40-50 get x v1'), []);
    assert.equal(backwards('a 0-10 delete v1\nb 20-30 delete v1').length, 1);
  });

  it('reports a stale call with the newest call that preceded it', () => {
    const lines = 'a 0-10 put x v1\nb 0-15 put y v3\nc 0-12 put z v2\nd 20-30 get z v2';
    assert.deepEqual(backwards(lines), [
      'd 20–30 get QUORUM ok "z" v2 after b 0–15 put QUORUM ok "y" v3',
    ]);
  });

  it('ignores overlapping calls, even if they share only one millisecond', () => {
    assert.deepEqual(backwards('a 0-20 put x v2\nb 20-30 get nothing'), []);
    assert.equal(backwards('a 0-20 put x v2\nb 21-30 get nothing').length, 1);
  });

  it('ignores weak levels, uncertain outcomes and unversioned values', () => {
    const after = (get: string) => backwards(`a 0-10 put x v2\nb 20-30 ${get}`);
    assert.deepEqual(after('get nothing ONE'), []);
    assert.deepEqual(after('get y'), []);
    assert.deepEqual(after('put y v1 failed'), []);
    assert.deepEqual(backwards('a 0-? put x v2\nb 20-30 get nothing'), []);
  });

  it('treats a GC threshold as the version of an absent key', () => {
    assert.deepEqual(backwards('a 0-10 delete v2-n\nb 20-30 get nothing v3-!'), []);
    assert.equal(backwards('a 0-10 put x v3-n\nb 20-30 get nothing v3-!').length, 1);
  });
});
