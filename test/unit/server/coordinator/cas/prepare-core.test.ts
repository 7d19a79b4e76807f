/**
 * Each test gives a `PrepareCore` the prepare replies of replicas a, b and c, of which two are a
 * majority, and checks the coordinator's next step. See docs/adr/0011-conditional-writes.md.
 *
 * `core.step(own, fate, lost)` describes the request's earlier attempt, which must not apply twice:
 *
 * - `own`: the version that the attempt proposed, or `undefined` if there was no attempt.
 * - `fate`: its outcome under the request's own ballots: `chosen`, `open` (votes are outstanding) or
 *   `unknown`, the default.
 * - `lost`: the request's ballots that certainly did not choose it.
 *
 * The steps are:
 *
 * - `wait`: more replies are needed.
 * - `again`: prepare again with a new ballot.
 * - `judge`: evaluate the condition on `base`, the newest record. No earlier attempt can take effect.
 * - `finish`: first complete an accepted proposal, which may have been chosen.
 * - `unpromised`: a replica withheld its promise, because the condition failed on its record.
 * - `repeat`: propose the earlier attempt again, because its version is still free.
 * - `applied`: the earlier attempt has taken effect.
 * - `behind`: repair the replicas whose version is still below that of the attempt.
 * - `forgotten`: all replicas have replied, and the attempt's outcome is still unknown.
 */

import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { thresholdVersion, type Version, versionAfter } from '../../../../../src/model/version.ts';
import type { VersionedValue } from '../../../../../src/model/versioned-value.ts';
import { PrepareCore } from '../../../../../src/server/coordinator/cas/prepare-core.ts';
import type {
  AttemptKnowledge,
  Proposal,
} from '../../../../../src/server/protocol/paxos-messages.ts';
import type { ReplicaReply } from '../../../../../src/server/protocol/replica-messages.ts';
import { textRecord, versionAt } from '../../../model/samples.ts';
import { planOf } from '../plan/plans.ts';

// v1 < next < v2: a conditional write on v1 proposes `next`, and a later put at v2 supersedes both.
const [v1, v2] = [versionAt(1), versionAt(2)];
const next = versionAfter(v1);
const ballot = versionAt(9);

type Prepared = Extract<ReplicaReply, { readonly outcome: 'prepared' }>;

/**
 * The promise of a replica that stores a record at `version`. In `more`:
 *
 * - `proposal` is a proposal that the replica has accepted.
 * - `known` is its knowledge of the earlier attempt: it was `chosen`, an `other` request was chosen for
 *   its version, the replica `accepted` it or `never` did, or the replica has `forgotten`.
 * - `soleBallot` is the only ballot under which the replica accepted that attempt.
 */
function holding(version: Version, more: Partial<Prepared> = {}): Prepared {
  const record = textRecord(version);
  return {
    outcome: 'prepared',
    isPromised: true,
    version,
    record,
    hasFullValue: true,
    proposal: undefined,
    known: undefined,
    ...more,
  };
}

/** A proposal for `version` with a ballot made at `ballotMs`. */
function accepted(version: Version, ballotMs: number, requestId = 'r'): Proposal {
  const record: VersionedValue = {
    ...textRecord(version, requestId),
    origin: { madeAt: 1n, requestId, keyAbsentSince: undefined },
  };
  return { ballot: versionAt(ballotMs), record };
}

describe('PrepareCore', () => {
  let core: PrepareCore;

  beforeEach(() => {
    core = new PrepareCore(planOf('QUORUM'), ['a', 'b', 'c'], ballot);
  });

  it('uses the newest record of a majority as the base', () => {
    core.add('a', holding(v1));
    assert.deepEqual(core.step(undefined), { kind: 'wait' });
    core.add('b', holding(v2));
    const step = core.step(undefined);
    assert.ok(step.kind === 'judge');
    assert.equal(step.base.version, v2);
  });

  it('gives up a ballot that a majority has refused', () => {
    core.add('a', holding(v1));
    // b has promised a greater ballot. c then fails without naming one.
    core.addFailure('b', versionAt(20));
    assert.deepEqual(core.step(undefined), { kind: 'wait' });
    core.addFailure('c');
    assert.deepEqual(core.step(undefined), { kind: 'again' });
    assert.deepEqual(core.proposer.greaterBallot, versionAt(20));
  });

  it('first completes the proposal with the greatest ballot', () => {
    core.add('a', holding(v1, { proposal: accepted(next, 4, 'first') }));
    core.add('b', holding(v1, { proposal: accepted(next, 5, 'second') }));
    const step = core.step(undefined);
    assert.ok(step.kind === 'finish');
    assert.equal(step.record.origin?.requestId, 'second');
  });

  it('ignores a proposal that a newer record has superseded', () => {
    core.add('a', holding(v1, { proposal: accepted(next, 4) }));
    core.add('b', holding(v2));
    assert.equal(core.step(undefined).kind, 'judge');
  });

  it('counts no promise from a replica at which the condition failed', () => {
    core.add('a', holding(v1));
    core.add('b', holding(v2, { isPromised: false }));
    const step = core.step(undefined);
    assert.ok(step.kind === 'unpromised');
    assert.equal(step.base.version, v2);
  });

  describe('after an earlier attempt', () => {
    /** The step for an attempt at `next`, if a, b and c in turn hold v2 and report this knowledge. */
    const outcomeOf = (...known: readonly AttemptKnowledge[]) => {
      for (const [index, one] of known.entries()) {
        core.add('abc'[index] ?? '', holding(v2, { known: one }));
      }
      return core.step(next).kind;
    };

    it('proposes the same record while its version is free', () => {
      core.add('a', holding(v1, { known: 'accepted' }));
      core.add('b', holding(v1, { known: 'never' }));
      assert.equal(core.step(next).kind, 'repeat');
    });

    it('reports applied if one replica knows that the attempt was chosen', () => {
      assert.equal(outcomeOf('never', 'chosen'), 'applied');
    });

    it('reevaluates if another request was chosen for the version', () => {
      assert.equal(outcomeOf('accepted', 'other'), 'judge');
    });

    it('reevaluates if a majority has never accepted it and never will', () => {
      assert.equal(outcomeOf('never', 'never'), 'judge');
    });

    it('waits for the other replicas if a majority does not know the outcome', () => {
      assert.equal(outcomeOf('accepted', 'never'), 'wait');
      core.add('c', holding(v2, { known: 'never' }));
      assert.equal(core.step(next).kind, 'judge');
    });

    /** The promise of a replica that has no record, and reports its GC threshold at `clock` instead. */
    const absent = (clock: bigint, known: AttemptKnowledge) =>
      holding(thresholdVersion(clock) ?? v1, { record: undefined, known });

    it('repairs replicas that lack a GC threshold above the attempt', () => {
      const [before, after] = [next.clock - 1n, next.clock + 1n];
      core.add('a', absent(after, 'never'));
      core.add('b', absent(before, 'accepted'));
      core.add('c', absent(before, 'accepted'));
      assert.equal(core.step(next).kind, 'behind');
      // After its repair, b completes a majority whose threshold has discarded the attempt.
      core.add('b', absent(after, 'never'));
      assert.equal(core.step(next).kind, 'judge');
    });

    it('repairs replicas that lack a superseding version', () => {
      core.add('a', holding(v2, { known: 'never' }));
      core.add('b', holding(v1, { known: 'accepted' }));
      assert.equal(core.step(next).kind, 'behind');
    });

    /** A ballot of the earlier attempt. It counts as lost only where it is passed to `step`. */
    const lost = versionAt(5);

    it('reevaluates if it was accepted only under lost ballots', () => {
      core.add('a', holding(v2, { known: 'accepted', soleBallot: lost }));
      core.add('b', holding(v2, { known: 'accepted', soleBallot: lost }));
      assert.equal(core.step(next, 'unknown', [versionAt(4), lost]).kind, 'judge');
      // Unless the ballot is known to be lost, the same replies prove nothing.
      assert.equal(core.step(next, 'open').kind, 'again');
      assert.equal(core.step(next, 'unknown').kind, 'wait');
    });

    it('does not rely on a ballot of another request of the same node', () => {
      core.add(
        'a',
        holding(v2, { known: 'accepted', soleBallot: { ...lost, clock: lost.clock + 1n } }),
      );
      core.add('b', holding(v2, { known: 'never' }));
      assert.equal(core.step(next, 'unknown', [lost]).kind, 'wait');
    });

    it('reports a chosen record as applied if its chain has continued', () => {
      // A chain is a run of conditional writes. a holds the attempt's successor, which built on it.
      core.add('a', holding(versionAfter(next), { known: 'forgotten' }));
      core.add('b', holding(v1, { known: 'forgotten' }));
      assert.equal(core.step(next, 'chosen').kind, 'applied');
    });

    it('does not report a chosen record as applied if a later write may hide a GC threshold', () => {
      core.add('a', holding(v2, { known: 'accepted', soleBallot: lost }));
      core.add('b', holding(v2, { known: 'accepted', soleBallot: lost }));
      core.add('c', holding(v2, { known: 'never' }));
      assert.equal(core.step(next, 'chosen').kind, 'forgotten');
    });

    it('reevaluates a chosen record that a GC threshold passed before its commit', () => {
      const after = next.clock + 1n;
      core.add('a', absent(after, 'never'));
      core.add('b', absent(after, 'never'));
      assert.equal(core.step(next, 'chosen').kind, 'judge');
    });

    it('does not rely on its own ballots if another proposer took over the record', () => {
      core.add('a', holding(v2, { known: 'accepted' }));
      core.add('b', holding(v2, { known: 'accepted', soleBallot: lost }));
      core.add('c', holding(v2, { known: 'accepted' }));
      assert.equal(core.step(next, 'unknown', [lost]).kind, 'forgotten');
    });

    it('reports that no replica remembers the outcome', () => {
      assert.equal(outcomeOf('accepted', 'never', 'forgotten'), 'forgotten');
    });

    it('retries if a replica that may know the outcome is unresponsive', () => {
      core.addFailure('c');
      assert.equal(outcomeOf('accepted', 'never'), 'again');
    });
  });
});
