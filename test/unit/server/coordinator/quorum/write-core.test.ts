import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { RepairMode } from '../../../../../src/model/repair-mode.ts';
import type { Version } from '../../../../../src/model/version.ts';
import type { ReplicaPlan } from '../../../../../src/server/coordinator/plan/replica-plan.ts';
import { WriteCore } from '../../../../../src/server/coordinator/quorum/write-core.ts';
import { type ReplicaReply, refused } from '../../../../../src/server/protocol/replica-messages.ts';
import { fc } from '../../../../support/fast-check.ts';
import { versionAt } from '../../../model/samples.ts';
import { planOf } from '../plan/plans.ts';

const [v1, v2, v3] = [versionAt(1), versionAt(2), versionAt(3)];
const unknown: ReplicaReply = { outcome: 'unknown', reason: 'link-broken' };

function ok(version: Version | undefined, clockMs = 0): ReplicaReply {
  return { outcome: 'ok', version, record: undefined, clockMs };
}

function coreOf(plan = planOf('QUORUM'), mode: RepairMode = 'HINTED-HANDOFF') {
  return new WriteCore(plan, { node: 'a', mode });
}

/** Adds a store reply and returns the steps that follow it. */
function store(core: WriteCore, node: string, reply: ReplicaReply) {
  core.addStoreReply(node, reply);
  const steps: string[] = [];
  for (let step = core.storeStep(); step !== 'wait'; step = core.storeStep()) {
    steps.push(step === 'resend' ? `resend ${core.takeResends()}` : step);
    if (step === 'end') break;
  }
  return steps;
}

describe('WriteCore in the query phase', () => {
  it('chooses a version once a quorum has replied', () => {
    const core = coreOf();
    core.addQueryReply('a', ok(v1));
    assert.equal(core.queryStep(0), 'wait');
    core.addQueryReply('c', ok(v3));
    assert.equal(core.queryStep(0), 'choose-version');
    core.addQueryReply('b', ok(v2));
    assert.deepEqual([core.newestSeen, core.versionsReceived], [v3, 3]);
  });

  it('knows no version of a key that was never written', () => {
    const core = coreOf();
    core.addQueryReply('a', ok(undefined));
    core.addQueryReply('b', ok(undefined));
    assert.deepEqual([core.queryStep(0), core.newestSeen], ['choose-version', undefined]);
  });

  it('fails as soon as a quorum is unreachable', () => {
    const core = coreOf(planOf('QUORUM', 3, ['a', 'b']));
    core.addQueryReply('b', unknown);
    assert.equal(core.queryStep(0), 'fail');
  });

  it('waits for another peer while the local clock is ahead of all that replied', () => {
    const core = coreOf();
    core.addQueryReply('a', ok(v1, 1_000));
    assert.equal(core.isClockAhead(1_000), undefined);
    core.addQueryReply('b', ok(v1, 600));
    assert.deepEqual([core.queryStep(1_000), core.isBlockedByClock(1_000)], ['wait', true]);
    core.addQueryReply('c', ok(v1, 990));
    assert.deepEqual([core.queryStep(1_000), core.isClockAhead(1_000)], ['choose-version', false]);
  });
});

describe('WriteCore in the store phase', () => {
  it('responds at a quorum and ends after the last reply', () => {
    const core = coreOf();
    assert.deepEqual(store(core, 'a', ok(v2)), []);
    assert.deepEqual(store(core, 'b', ok(v2)), ['respond']);
    assert.deepEqual(core.takeHints('down'), []);
    assert.deepEqual(store(core, 'c', unknown), ['end']);
    assert.deepEqual(core.takeHints('all'), ['c']);
  });

  it('hints each unavailable replica once, in preference order', () => {
    const core = coreOf(planOf('ONE', 3, ['b']));
    assert.deepEqual(store(core, 'b', ok(v2)), ['respond', 'end']);
    assert.deepEqual([core.takeHints('down'), core.takeHints('all')], [['a', 'c'], []]);
  });

  it('keeps no hints in read repair mode', () => {
    const core = coreOf(planOf('ONE', 3, ['b']), 'READ-REPAIR');
    store(core, 'b', ok(v2));
    assert.deepEqual(core.takeHints('all'), []);
  });

  it('counts a newer version as an acknowledgement, and is superseded if all are newer', () => {
    const core = coreOf();
    assert.equal(core.isSuperseded(v2), false);
    store(core, 'a', ok(v3));
    assert.deepEqual(store(core, 'b', ok(v3)), ['respond']);
    assert.deepEqual([core.heldBy('a'), core.isSuperseded(v2)], [v3, true]);
    store(core, 'c', ok(v2));
    assert.equal(core.isSuperseded(v2), false);
  });

  it('fails as soon as a quorum is unreachable', () => {
    const core = coreOf();
    assert.deepEqual(store(core, 'a', refused('read-only')), []);
    assert.deepEqual(store(core, 'b', unknown), ['fail']);
    assert.deepEqual(store(core, 'c', ok(v2)), ['end']);
    assert.deepEqual(core.takeHints('all'), ['a', 'b']);
  });

  it('resends once to a bootstrapping replica, after a quorum of the old replicas', () => {
    const nodes = ['a', 'b', 'c', 'd'];
    const quorums = [nodes.slice(0, 3), nodes.slice(1)].map((some) => ({
      nodes: some,
      required: 2,
    }));
    const plan: ReplicaPlan = { ...planOf('QUORUM'), replicas: nodes, writable: nodes, quorums };
    const core = coreOf(plan);
    assert.deepEqual(store(core, 'd', refused('below-gc-threshold')), []);
    assert.deepEqual(store(core, 'a', ok(v2)), []);
    assert.deepEqual(store(core, 'b', ok(v2)), ['resend d']);
    assert.deepEqual(store(core, 'd', refused('below-gc-threshold')), []);
    assert.deepEqual(store(core, 'c', ok(v2)), ['respond', 'end']);
  });

  it('does not respond again under a new plan', () => {
    const first = coreOf(planOf('ONE'));
    assert.deepEqual(store(first, 'a', ok(v2)), ['respond']);
    assert.deepEqual(store(first.replanned(planOf('ONE'), true), 'a', ok(v2)), []);
  });

  it('may have been applied if a replica of an earlier plan may have stored it', () => {
    for (const isSent of [false, true]) {
      const core = coreOf().replanned(planOf('ONE', 3, ['a']), isSent);
      assert.deepEqual(store(core, 'a', refused('read-only')), ['fail', 'end']);
      assert.equal(core.isCertainlyNotApplied(), !isSent);
    }
  });

  it('hints every replica that did not store the write, unless all refused', async () => {
    const replies = { stored: ok(v2), refused: refused('read-only'), unknown, silent: undefined };
    const names = Object.keys(replies) as (keyof typeof replies)[];
    const said = fc.array(fc.constantFrom(...names), { minLength: 3, maxLength: 3 });
    await fc.assert(
      fc.property(said, fc.subarray(['a', 'b', 'c'], { minLength: 1 }), (outcomes, live) => {
        const core = coreOf(planOf('ONE', 3, live));
        for (const [index, node] of live.entries()) {
          const reply = replies[outcomes[index] ?? 'silent'];
          if (reply !== undefined) core.addStoreReply(node, reply);
        }
        const isNowhere = live.every((_, index) => outcomes[index] === 'refused');
        assert.equal(core.isCertainlyNotApplied(), isNowhere);
        const stored = live.filter((_, index) => outcomes[index] === 'stored');
        const expected = ['a', 'b', 'c'].filter((node) => !stored.includes(node));
        assert.deepEqual(core.takeHints('all'), isNowhere ? [] : expected);
      }),
    );
  });
});
