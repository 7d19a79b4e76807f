import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { versionAt } from '../../unit/model/samples.ts';
import { QuorumRules } from './quorum-rules.ts';

const [older, newer] = [versionAt(1), versionAt(2)];
const isMajority = (has: (node: string) => boolean) => ['a', 'b', 'c'].filter(has).length >= 2;

describe('the quorum rules', () => {
  it('let a replica serve an older record only from another copy', () => {
    const rules = new QuorumRules();
    rules.addAcknowledgement('a', 'first disk', newer);
    assert.match(rules.stalenessOf('a', 'first disk', older) ?? '', /after it has acknowledged/);
    assert.equal(rules.stalenessOf('a', 'first disk', newer), undefined);
    assert.equal(rules.stalenessOf('a', 'second disk', older), undefined);
  });

  it('let a delayed reply miss only what was acknowledged after its read arrived', () => {
    const rules = new QuorumRules();
    const earlier = rules.beginRead('a', 'disk');
    rules.addAcknowledgement('a', 'disk', newer);
    assert.equal(earlier(older), undefined);
    assert.match(rules.beginRead('a', 'disk')(older) ?? '', /after it has acknowledged/);
  });

  it('require a majority to hold a reported version, which an acceptance does not show', () => {
    const rules = new QuorumRules();
    rules.addAcknowledgement('a', 'a', newer);
    rules.beginReply('b', 'b')('proposal', newer);
    assert.match(rules.problemOf(newer, isMajority) ?? '', /only 1 replicas hold it/);
    rules.beginReply('b', 'b')('record', newer);
    assert.equal(rules.problemOf(newer, isMajority), undefined);
  });

  it('count as evidence only the reads and votes that follow the arrival of a request', () => {
    const rules = new QuorumRules();
    const early = rules.beginReply('a', 'a');
    const evidence = rules.open();
    early('proposal', older);
    rules.beginReply('b', 'b')('proposal', older);
    for (const node of ['a', 'b']) rules.addAcknowledgement(node, node, older);
    assert.match(rules.problemOf(older, isMajority, evidence) ?? '', /only 1 replicas have shown/);
    rules.beginReply('a', 'a')('record', older);
    assert.equal(rules.problemOf(older, isMajority, evidence), undefined);
  });

  it('do not count a promise whose replica has acknowledged a newer version', () => {
    const rules = new QuorumRules();
    rules.addAcknowledgement('a', 'a', newer);
    const evidence = rules.open();
    for (const node of ['a', 'b']) rules.beginReply(node, node)('record', older);
    assert.match(rules.problemOf(older, isMajority, evidence) ?? '', /only 1 replicas have shown/);
  });
});
