import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ForeignMembers } from '../../../../src/server/membership/foreign-members.ts';

it('allows an ensemble one and a half ticks to expire the session of an ended process', () => {
  const [sessionTimeoutMs, tickMs] = [6_000, 3_000];
  let nowMs = 0;
  const members = new ForeignMembers({ monotonicMs: () => nowMs });
  const judgeAt = (atMs: number) => {
    nowMs = atMs;
    return members.judge([{ node: 'a', czxid: 1n, incarnation: 1n }], [], sessionTimeoutMs);
  };
  assert.equal(judgeAt(0), 'undecided');
  assert.equal(judgeAt(sessionTimeoutMs + 1.5 * tickMs), 'undecided');
  assert.equal(judgeAt(2 * sessionTimeoutMs), 'alive');
});
