import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ConsistencyLevel } from '../../../../../src/model/consistency-level.ts';
import { thresholdVersion } from '../../../../../src/model/version.ts';
import { ReadCore } from '../../../../../src/server/coordinator/quorum/read-core.ts';
import { textRecord, versionAt } from '../../../model/samples.ts';
import { jointPlanOf, planOf } from '../plan/plans.ts';

const [v1, v2, v3] = [versionAt(1), versionAt(2), versionAt(3)];
const [r1, r2, r3] = [textRecord(v1, 'one'), textRecord(v2, 'two'), textRecord(v3, 'three')];

/** A core for which all live replicas have been queried. */
function asked(level: ConsistencyLevel, replicas = 3, live?: readonly string[]): ReadCore {
  const plan = planOf(level, replicas, live);
  const core = new ReadCore(plan);
  for (const node of plan.readable) core.markAsked(node);
  return core;
}

/** Performs the core's write-back step and returns its targets. */
function writeBack(core: ReadCore): readonly string[] {
  const step = core.step();
  assert.equal(step.kind, 'write-back');
  for (const node of step.nodes) core.markWrittenBack(node, step.record.version);
  return step.nodes;
}

describe('ReadCore at QUORUM', () => {
  it('responds when two of three replicas hold the newest version', () => {
    const core = asked('QUORUM');
    core.addHeld('a', v1, r1);
    assert.deepEqual(core.step(), { kind: 'wait' });
    core.addHeld('b', v1);
    assert.deepEqual(core.step(), { kind: 'answer', record: r1 });
  });

  it('returns absent when no queried replica has a record', () => {
    const core = asked('QUORUM');
    core.addHeld('a', undefined);
    assert.deepEqual(core.step(), { kind: 'wait' });
    core.addHeld('c', undefined);
    assert.deepEqual(core.step(), { kind: 'answer', record: undefined });
  });

  it('returns a tombstone like a value', () => {
    const core = asked('QUORUM');
    const tombstone = { version: v2, value: undefined };
    core.addHeld('a', v2, tombstone);
    core.addHeld('b', v2);
    assert.deepEqual(core.step(), { kind: 'answer', record: tombstone });
  });

  it('writes back a version held by one replica before returning it', () => {
    const core = asked('QUORUM');
    core.addHeld('a', v2, r2);
    core.addHeld('b', v1);
    assert.deepEqual(writeBack(core), ['b', 'c']);
    assert.deepEqual(core.step(), { kind: 'wait' });
    core.addHeld('b', v2);
    assert.deepEqual(core.step(), { kind: 'answer', record: r2 });
  });

  it('writes back to replicas without a record', () => {
    const core = asked('QUORUM');
    core.addHeld('a', v1, r1);
    core.addHeld('b', undefined);
    assert.deepEqual(writeBack(core), ['b', 'c']);
  });

  it('counts only holders of the exact version, and switches to a newer one', () => {
    const core = asked('QUORUM');
    core.addHeld('a', v1, r1);
    core.addHeld('b', undefined);
    writeBack(core);
    // "At least v1" would count b here and answer v1 with a single holder.
    core.addHeld('b', v2);
    assert.deepEqual(core.step(), { kind: 'fetch', node: 'b' });
    core.markFetching('b');
    core.addHeld('b', v2, r2);
    assert.deepEqual(writeBack(core), ['a', 'c']);
    core.addHeld('c', v1);
    assert.deepEqual(core.step(), { kind: 'wait' });
    core.addHeld('a', v2);
    assert.deepEqual(core.step(), { kind: 'answer', record: r2 });
  });

  describe('with an ordered record', () => {
    const pinned = () => {
      const core = new ReadCore(planOf('QUORUM', 3), () => true);
      for (const node of ['a', 'b', 'c']) core.markAsked(node);
      core.addHeld('a', v1, r1);
      core.addHeld('b', undefined);
      writeBack(core);
      return core;
    };

    it('counts holders of a newer version', () => {
      const core = pinned();
      core.addHeld('b', v2);
      assert.deepEqual(core.step(), { kind: 'answer', record: r1 });
    });

    it('does not count a GC threshold', () => {
      const core = pinned();
      const threshold = thresholdVersion(v2.clock);
      core.addHeld('b', threshold);
      assert.equal(core.step().kind, 'write-back');
      core.addHeld('c', threshold);
      const record = { version: threshold, value: undefined };
      assert.deepEqual(core.step(), { kind: 'answer', record });
    });
  });

  it('fetches the value from a replica that holds the newest version', () => {
    const core = asked('QUORUM');
    core.addHeld('a', v1, r1);
    core.addHeld('b', v2);
    assert.deepEqual(core.step(), { kind: 'fetch', node: 'b' });
    core.markFetching('b');
    assert.deepEqual(core.step(), { kind: 'wait' });
    core.addHeld('b', v2, r2);
    assert.deepEqual(writeBack(core), ['a', 'c']);
  });

  it('writes back a newer version that a fetch returns', () => {
    const core = asked('QUORUM');
    core.addHeld('a', v2);
    core.addHeld('b', v2);
    core.markFetching('a');
    core.addHeld('a', v3, r3);
    assert.deepEqual(writeBack(core), ['b', 'c']);
    core.addHeld('b', v3);
    assert.deepEqual(core.step(), { kind: 'answer', record: r3 });
  });

  it('fetches from another holder when one is gone', () => {
    const core = asked('QUORUM');
    core.addHeld('a', v1, r1);
    core.addHeld('b', v2);
    core.addHeld('c', v2);
    core.markFetching('b');
    core.addFailure('b');
    assert.deepEqual(core.step(), { kind: 'fetch', node: 'c' });
  });

  it('continues with the remaining replicas when the only holder fails', () => {
    const core = asked('QUORUM');
    core.addHeld('a', v1, r1);
    core.addHeld('b', v2);
    core.markFetching('b');
    core.addFailure('b');
    assert.deepEqual(core.step(), { kind: 'wait' });
    core.addHeld('c', v1);
    assert.deepEqual(core.step(), { kind: 'answer', record: r1 });
  });

  it('ignores a late reply from a failed replica', () => {
    const core = asked('QUORUM');
    core.addFailure('a');
    core.addHeld('b', v1, r1);
    core.addHeld('a', v1);
    assert.deepEqual(core.step(), { kind: 'wait' });
  });

  it('fails as soon as too few replicas remain to respond', () => {
    const core = asked('QUORUM');
    core.addFailure('a');
    assert.deepEqual(core.step(), { kind: 'wait' });
    core.addFailure('b');
    assert.deepEqual(core.step(), { kind: 'unreachable' });
  });

  it('fails as soon as too few replicas remain for the write-back', () => {
    const core = asked('QUORUM', 3, ['a', 'b']);
    core.addHeld('a', v2, r2);
    core.addHeld('b', v1);
    assert.deepEqual(writeBack(core), ['b']);
    core.addFailure('b');
    assert.deepEqual(core.step(), { kind: 'unreachable' });
  });

  it('queries one more replica for each failure', () => {
    const core = new ReadCore(planOf('QUORUM'));
    core.markAsked('a');
    core.markAsked('b');
    assert.deepEqual(core.step(), { kind: 'wait' });
    core.addFailure('a');
    assert.deepEqual(core.step(), { kind: 'ask', node: 'c' });
  });

  it('ignores the older version in a reordered reply', () => {
    const core = asked('QUORUM');
    core.addHeld('a', v2, r2);
    core.addHeld('a', v1, r1);
    core.addHeld('b', v2);
    assert.deepEqual(core.step(), { kind: 'answer', record: r2 });
  });
});

describe('ReadCore at ALL', () => {
  it('responds only when all replicas hold the version', () => {
    const core = asked('ALL');
    core.addHeld('a', v2, r2);
    core.addHeld('b', v2);
    assert.deepEqual(core.step(), { kind: 'wait' });
    core.addHeld('c', v1);
    assert.deepEqual(writeBack(core), ['c']);
    core.addHeld('c', v2);
    assert.deepEqual(core.step(), { kind: 'answer', record: r2 });
  });

  it('fails on the first replica failure', () => {
    const core = asked('ALL');
    core.addFailure('c');
    assert.deepEqual(core.step(), { kind: 'unreachable' });
  });
});

describe('ReadCore at ONE and TWO', () => {
  it('returns the newest of the first replies without a write-back', () => {
    const one = asked('ONE');
    one.addHeld('b', v1, r1);
    assert.deepEqual(one.step(), { kind: 'answer', record: r1 });
    const two = asked('TWO');
    two.addHeld('b', v1, r1);
    assert.deepEqual(two.step(), { kind: 'wait' });
    two.addHeld('c', v2, r2);
    assert.deepEqual(two.step(), { kind: 'answer', record: r2 });
  });
});

describe('ReadCore after the response', () => {
  it('lists the stale replicas that have received no write-back', () => {
    const core = asked('QUORUM');
    core.addHeld('a', v2, r2);
    core.addHeld('b', v2);
    assert.deepEqual(core.stale(), []);
    core.addHeld('c', v1);
    assert.deepEqual(core.stale(), ['c']);
    core.markWrittenBack('c', v2);
    assert.deepEqual(core.stale(), []);
  });

  it('marks the other replicas stale when a late reply is newer, and needs its value', () => {
    const core = asked('QUORUM');
    core.addHeld('a', v1, r1);
    core.addHeld('b', v1);
    core.addHeld('c', v3);
    assert.deepEqual(core.stale(), ['a', 'b']);
    assert.equal(core.newestRecord(), undefined);
    assert.equal(core.holderOfNewest(), 'c');
  });

  it('fails a replica that has lost the version it reported', () => {
    const core = asked('QUORUM');
    core.addHeld('a', undefined);
    core.addHeld('b', v2);
    assert.deepEqual(core.step(), { kind: 'fetch', node: 'b' });
    core.markFetching('b');
    core.addFetched('b', undefined);
    assert.deepEqual(core.step(), { kind: 'wait' }, 'for the answer of the third');
    core.addHeld('c', undefined);
    assert.deepEqual(core.step(), { kind: 'answer', record: undefined });
  });

  it('falls back to an older version when the only holder of the newest fails', () => {
    const core = asked('QUORUM');
    core.addHeld('a', v2, r2);
    core.addHeld('b', v1);
    for (const node of ['b', 'c']) core.markWrittenBack(node, v2);
    core.addHeld('c', v3);
    assert.deepEqual(core.step(), { kind: 'fetch', node: 'c' });
    core.markFetching('c');
    core.addFetched('c', v3, r3);
    core.addFailure('c');
    assert.deepEqual(core.step(), { kind: 'fetch', node: 'a' });
    core.markFetching('a');
    core.addFetched('a', v2, r2);
    core.addHeld('b', v2);
    assert.deepEqual(core.step(), { kind: 'answer', record: r2 });
  });
});

describe('ReadCore of a joint token', () => {
  it('queries until majorities of both replica sets have replied', () => {
    const core = new ReadCore(jointPlanOf('QUORUM'));
    for (const node of ['a', 'b', 'c']) core.markAsked(node);
    core.addHeld('a', v1, r1);
    core.addHeld('b', v1);
    core.addHeld('c', v1);
    assert.deepEqual(core.step(), { kind: 'ask', node: 'd' });
    core.markAsked('d');
    core.addHeld('d', v1);
    assert.deepEqual(core.step(), { kind: 'answer', record: r1 });
  });

  it('writes back to bootstrapping replicas before returning the value', () => {
    const core = new ReadCore(jointPlanOf('QUORUM'));
    for (const node of ['a', 'b', 'c', 'd', 'e']) core.markAsked(node);
    core.addHeld('a', v1, r1);
    core.addHeld('b', v1);
    core.addHeld('d', undefined);
    core.addHeld('e', undefined);
    assert.deepEqual(writeBack(core), ['c', 'd', 'e']);
    core.addHeld('d', v1);
    assert.deepEqual(core.step(), { kind: 'wait' });
    core.addHeld('e', v1);
    assert.deepEqual(core.step(), { kind: 'answer', record: r1 });
  });

  it('fails when either majority is unreachable', () => {
    const core = new ReadCore(jointPlanOf('QUORUM', ['a', 'b', 'd']));
    assert.deepEqual(core.step(), { kind: 'unreachable' });
  });
});
