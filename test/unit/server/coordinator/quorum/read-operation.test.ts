import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { QuorateError } from '../../../../../src/base/quorate-error.ts';
import type { ConsistencyLevel } from '../../../../../src/model/consistency-level.ts';
import type { RepairMode } from '../../../../../src/model/repair-mode.ts';
import type { VersionedValue } from '../../../../../src/model/versioned-value.ts';
import type { ReplicaReply } from '../../../../../src/server/protocol/replica-messages.ts';
import { settlePromises } from '../../../../support/simulated-time.ts';
import { numberKey, textRecord, versionAt } from '../../../model/samples.ts';
import { type Asked, ScriptedReplicas } from '../scripted-replicas.ts';

const versions = [versionAt(1), { ...versionAt(2), clock: versionAt(2).clock | 1n }] as const;
const [v1, v2] = versions;
const [r1, r2] = [textRecord(v1, 'one'), textRecord(v2, 'two')];
const broken: ReplicaReply = { outcome: 'unknown', reason: 'link-broken' };

function shown(asked: readonly Asked[]): readonly string[] {
  return asked.map(({ node, request }) => `${node} ${request.operation}`);
}

describe('a get', () => {
  let replicas: ScriptedReplicas;
  let outcome: { record?: VersionedValue | undefined; error?: QuorateError } | undefined;
  let cancel: () => void;

  beforeEach(() => {
    replicas = new ScriptedReplicas();
  });

  const get = (level: ConsistencyLevel = 'QUORUM', mode?: RepairMode) => {
    if (mode !== undefined) replicas = new ScriptedReplicas(mode);
    outcome = undefined;
    const onCancel = (stop: () => void) => {
      cancel = stop;
    };
    const request = { key: numberKey(0), level, timeoutMs: 1_000, isExplained: false, onCancel };
    replicas.coordinator.get(request).then(
      ({ record }) => {
        outcome = { record };
      },
      (error: unknown) => {
        outcome = { error: QuorateError.from(error) };
      },
    );
    return replicas.take();
  };
  /** The pending comparisons, formatted as node and version. */
  const comparisons = () =>
    replicas.take().flatMap(({ node, request }) => {
      assert.ok(request.operation === 'compare');
      return request.compared.map(
        ({ version }) => `${node} version ${versions.indexOf(version ?? v1) + 1}`,
      );
    });
  const holding = (record: VersionedValue, hasValue = false): ReplicaReply => {
    const clockMs = replicas.host.realtimeMs();
    return {
      outcome: 'ok',
      version: record.version,
      record: hasValue ? record : undefined,
      clockMs,
    };
  };

  it('at QUORUM reads the value from the nearest replica and a version from the next', async () => {
    const asked = get('QUORUM', 'HINTED-HANDOFF');
    assert.deepEqual(shown(asked), ['a read-value', 'b read-version']);
    asked[0]?.reply(holding(r1, true));
    asked[1]?.reply(holding(r1));
    await settlePromises();
    assert.deepEqual(outcome, { record: r1 });
    assert.deepEqual(replicas.take(), []);
  });

  it('queries only the required replicas in every mode, and hedges slow replies', async () => {
    for (const mode of ['READ-REPAIR', 'HINTED-HANDOFF', 'BOTH', 'NONE'] as const) {
      assert.deepEqual(shown(get('ONE', mode)), ['a read-value']);
      assert.deepEqual(shown(get('TWO', mode)), ['a read-value', 'b read-value']);
      assert.deepEqual(shown(get('QUORUM', mode)), ['a read-value', 'b read-version']);
      await replicas.time.advance(49);
      assert.deepEqual(replicas.take(), []);
      await replicas.time.advance(5);
      assert.deepEqual(shown(replicas.take()), ['c read-version']);
      await replicas.time.advance(500);
      assert.deepEqual(replicas.take(), []);
    }
  });

  it('hedges sooner when replicas are fast', async () => {
    replicas = new ScriptedReplicas('NONE');
    for (let read = 0; read < 40; read++) {
      const asked = get('QUORUM');
      asked[0]?.reply(holding(r1, true));
      await replicas.time.advance(2);
      asked[1]?.reply(holding(r1));
      await settlePromises();
    }
    get('QUORUM');
    await replicas.time.advance(4);
    assert.deepEqual(replicas.take(), []);
    await replicas.time.advance(5);
    assert.deepEqual(shown(replicas.take()), ['c read-version']);
  });

  it('writes the newest version back before responding, in every mode', async () => {
    for (const mode of ['READ-REPAIR', 'HINTED-HANDOFF', 'BOTH', 'NONE'] as const) {
      const asked = get('QUORUM', mode);
      asked[0]?.reply(holding(r2, true));
      asked[1]?.reply(holding(r1));
      await settlePromises();
      assert.equal(outcome, undefined, mode);
      const writeBacks = replicas.take();
      // Nothing shows that r2 is an ordered write, so a read accompanies each write-back.
      const expected = ['b read-version', 'b replicate', 'c read-version', 'c replicate'];
      assert.deepEqual(shown(writeBacks), expected);
      const [read, first] = writeBacks;
      read?.reply(holding(r1));
      assert.ok(first?.request.operation === 'replicate');
      assert.deepEqual(first.request.record, r2);
      first.reply(holding(r2));
      await settlePromises();
      assert.deepEqual(outcome, { record: r2 });
    }
  });

  it('times out with response counts when too few replicas reply', async () => {
    get()[0]?.reply(holding(r1, true));
    await replicas.time.advance(1_000);
    assert.equal(outcome?.error?.code, 'READ_TIMEOUT');
    assert.deepEqual(
      [outcome.error.details['required'], outcome.error.details['received']],
      [2, 1],
    );
  });

  it('fails immediately when too few replicas remain', async () => {
    const asked = get('ALL');
    asked[2]?.reply(broken);
    await settlePromises();
    assert.equal(outcome?.error?.code, 'REPLICA_FAILURE');
  });

  it('stops when its caller cancels', async () => {
    get();
    cancel();
    await settlePromises();
    assert.equal(outcome?.error?.code, 'CANCELLED');
    await replicas.time.advance(1_000);
    assert.deepEqual(replicas.take(), []);
  });

  it('compares the unused replicas after responding, in modes with read repair', async () => {
    for (const mode of ['READ-REPAIR', 'BOTH'] as const) {
      const asked = get('QUORUM', mode);
      asked[0]?.reply(holding(r2, true));
      asked[1]?.reply(holding(r2));
      await settlePromises();
      assert.deepEqual(outcome, { record: r2 });
      assert.deepEqual(replicas.take(), []);
      await replicas.time.advance(100);
      assert.deepEqual(comparisons(), ['c version 2']);
    }
  });

  it('also compares a replica that responds late', async () => {
    const asked = get('QUORUM', 'READ-REPAIR');
    asked[0]?.reply(holding(r1, true));
    await replicas.time.advance(54);
    const [third] = replicas.take();
    third?.reply(holding(r1));
    await replicas.time.advance(100);
    assert.deepEqual(comparisons(), ['b version 1']);
  });

  it('repairs a stale replica immediately after responding', async () => {
    const asked = get('TWO', 'READ-REPAIR');
    asked[0]?.reply(holding(r2, true));
    asked[1]?.reply(holding(r1, true));
    await settlePromises();
    assert.deepEqual(outcome, { record: r2 });
    assert.deepEqual(shown(replicas.take()), ['b replicate']);
    await replicas.time.advance(100);
    assert.deepEqual(comparisons(), ['c version 2']);
  });

  it('repairs nothing in a mode without read repair', async () => {
    const asked = get('ONE', 'HINTED-HANDOFF');
    await replicas.time.advance(54);
    const [second] = replicas.take();
    asked[0]?.reply(holding(r2, true));
    second?.reply(holding(r1));
    await replicas.time.advance(2_000);
    assert.deepEqual(replicas.take(), []);
  });
});
