import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { thresholdVersion, type Version, versionAfter } from '../../../src/model/version.ts';
import { textRecord, versionAt } from '../../unit/model/samples.ts';
import { ProofPremises, type Statement } from './proof-premises.ts';

const key = Uint8Array.of(1);
const attempt = { version: versionAfter(versionAt(1)), requestId: 'r', madeAt: 50n };

function recordOf(version: Version = attempt.version, madeAt = attempt.madeAt) {
  return { ...textRecord(version), origin: { madeAt, requestId: 'r', keyAbsentSince: undefined } };
}

describe('the checker of proof premises', () => {
  let premises: ProofPremises;

  beforeEach(() => {
    premises = new ProofPremises();
  });

  const vote = (node: string, ballotMs: number, record = recordOf()) =>
    premises.addVote(node, key, { ballot: versionAt(ballotMs), record });
  /** Replica `a` replies to a prepare whose ballot was made at 20 ms. */
  const say = (history: Pick<Statement, 'known'> & Partial<Statement>) => {
    const prepare = { node: 'a', attempt, promised: versionAt(20), held: versionAt(2) };
    premises.addStatement(key, { ...prepare, ...history });
  };
  const problems = () => premises.problems().join('\n');

  it('lets a replica say "never" despite votes of others, later votes and earlier attempts', () => {
    vote('b', 10);
    vote('a', 20);
    vote('a', 10, recordOf(attempt.version, 49n));
    say({ known: 'never' });
    assert.equal(problems(), '');
  });

  it('finds a false "never", even if the vote is acknowledged after it', () => {
    say({ known: 'never' });
    vote('a', 10);
    assert.match(problems(), /a says that it never accepted/);
  });

  it('lets a replica disown a proposal below its GC threshold, unless that is stored', () => {
    vote('a', 10);
    say({ known: 'never', held: thresholdVersion(versionAt(2).clock) });
    assert.equal(problems(), '');
    premises.addStored(key, recordOf());
    assert.match(problems(), /never accepted/);
  });

  it('finds a ballot that is not the only one', () => {
    vote('a', 10);
    say({ known: 'accepted', soleBallot: versionAt(10) });
    assert.equal(problems(), '');
    vote('a', 9);
    assert.match(problems(), /only under ballot/);
  });

  it('finds a false claim that another request was chosen', () => {
    say({ known: 'other' });
    assert.equal(problems(), '');
    premises.addStored(key, recordOf());
    assert.match(problems(), /another request was chosen/);
  });

  it('finds a request that is re-evaluated although its proposal is stored', () => {
    const later = recordOf(versionAfter(versionAt(2)));
    vote('a', 10);
    vote('a', 20, later);
    premises.addStored(key, later);
    assert.equal(problems(), '');
    premises.addStored(key, recordOf());
    assert.match(problems(), /proposed again/);
  });
});
