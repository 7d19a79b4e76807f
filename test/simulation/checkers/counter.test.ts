import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { miscountsIn } from './counter.ts';
import { callsOf } from './known-calls.ts';

const isRight = (lines: string) => miscountsIn(callsOf(lines)).length === 0;

describe('a counter', () => {
  it('returns each sum once and never decreases at QUORUM', () => {
    assert.ok(isRight('a 0-1 add 1\nb 2-3 add 2\nc 4-5 get 2'));
    assert.ok(!isRight('a 0-9 add 1\nb 0-9 add 1'));
    assert.ok(!isRight('a 0-1 add 1\nb 2-3 add 2\nc 4-5 get 1'));
  });

  it('may be stale at ONE, but never exceeds the increments made', () => {
    assert.ok(isRight('a 0-1 add 1\nb 2-3 add 2\nc 4-5 get 1 ONE'));
    assert.ok(!isRight('a 0-1 add 1\nc 4-5 get 2 ONE'));
  });

  it('may include increments with an uncertain outcome', () => {
    assert.ok(isRight('a 0-1 add 1\nb 2-? add 0\nc 4-5 get 2'));
  });
});
