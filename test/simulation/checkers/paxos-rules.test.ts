import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { versionAt } from '../../unit/model/samples.ts';
import { type IsQuorum, PaxosRules, type Vote } from './paxos-rules.ts';

const [low, high] = [versionAt(1), versionAt(2)];
const isMajority: IsQuorum = (has) => ['a', 'b', 'c'].filter(has).length >= 2;
const first: Vote = { ballot: low, value: 'first' };
const rival: Vote = { ballot: high, value: 'rival' };

function promise(rules: PaxosRules, node: string, ballot = low, vote?: Vote) {
  return rules.beginReply(node, node, node, ballot).addPromise({ vote });
}

function accept(rules: PaxosRules, node: string, vote: Vote) {
  rules.addDurable(node, vote);
  return rules.beginReply(node, node, node, vote.ballot).addVote(vote);
}

/** `a` and `b` have promised the low ballot, and `a` has accepted its value. */
function begun(): PaxosRules {
  const rules = new PaxosRules();
  for (const node of ['a', 'b']) assert.equal(promise(rules, node), undefined);
  assert.equal(rules.addProposal(first, isMajority), undefined);
  assert.equal(accept(rules, 'a', first), undefined);
  return rules;
}

describe('the Paxos rules', () => {
  it('forbid a vote below a promise, or before its flush', () => {
    const rules = begun();
    promise(rules, 'b', high);
    assert.match(accept(rules, 'b', first) ?? '', /votes for ballot/);
    assert.match(
      rules.beginReply('c', 'c', 'c', low).addVote(first) ?? '',
      /before that is durable/,
    );
  });

  it('require a promise to report the latest vote', () => {
    assert.match(promise(begun(), 'a', high) ?? '', /omits its vote/);
    assert.equal(promise(begun(), 'a', high, first), undefined);
  });

  it('allow another value only if a quorum has not reported the first', () => {
    for (const [other, isAllowed] of [
      ['a', false],
      ['c', true],
    ] as const) {
      const rules = begun();
      promise(rules, 'b', high);
      promise(rules, other, high, other === 'a' ? first : undefined);
      assert.equal(rules.addProposal(rival, isMajority) === undefined, isAllowed);
    }
  });

  it('let a value take effect once a quorum has stored it, and forbid any other from then on', () => {
    const rules = begun();
    assert.equal(rules.isChosen('first'), false);
    accept(rules, 'b', first);
    assert.equal(rules.isChosen('first'), true);
    assert.match(rules.addProposal(rival, isMajority, false) ?? '', /despite first/);
  });
});
