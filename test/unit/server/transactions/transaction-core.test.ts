import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Condition } from '../../../../src/model/condition.ts';
import { baselineNode, thresholdVersion } from '../../../../src/model/version.ts';
import { expiringValue } from '../../../../src/model/versioned-value.ts';
import { refused } from '../../../../src/server/protocol/replica-messages.ts';
import {
  asReadResult,
  evaluateStep,
  IntentTally,
  successorOf,
} from '../../../../src/server/transactions/transaction-core.ts';
import { textValue } from '../../../support/simulated-cluster.ts';
import { numberKey, versionAt } from '../../model/samples.ts';

const version = versionAt(1);
const value = textValue('value');
const live = { version, value };
const expiring = { version, value: expiringValue(value, 100) };
const tombstone = { version, value: undefined };

describe('evaluateStep', () => {
  const conditions: readonly (Condition | undefined)[] = [
    undefined,
    { kind: 'absent' },
    { kind: 'present' },
    { kind: 'version', version },
    { kind: 'version', version: versionAt(2) },
  ];
  const unknown = 'expiry-unknown';
  for (const [name, base, atMs, outcomes] of [
    ['a key that was never written', undefined, 0, ['met', 'met', 'unmet', 'unmet', 'unmet']],
    ['a tombstone', tombstone, undefined, ['met', 'met', 'unmet', 'met', 'unmet']],
    ['a value without a TTL', live, undefined, ['met', 'unmet', 'met', 'met', 'unmet']],
    ['a value before it expires', expiring, 99, ['met', 'unmet', 'met', 'met', 'unmet']],
    ['an expired value', expiring, 100, ['met', 'met', 'unmet', 'unmet', 'unmet']],
    ['a TTL without a clock', expiring, undefined, ['met', unknown, unknown, unknown, 'unmet']],
  ] as const) {
    it(`evaluates each condition on ${name}`, () => {
      const evaluate = (condition: Condition | undefined) =>
        evaluateStep({ key: numberKey(1), condition }, base, atMs);
      assert.deepEqual(conditions.map(evaluate), outcomes);
    });
  }
});

describe('asReadResult', () => {
  it('hides an expired value, and needs a clock to do so', () => {
    assert.deepEqual(asReadResult(expiring, 99)?.record, expiring);
    assert.deepEqual(asReadResult(expiring, 100)?.record, tombstone);
    assert.equal(asReadResult(expiring, undefined), undefined);
    assert.deepEqual(asReadResult(live, undefined)?.record, live);
  });
});

describe('successorOf', () => {
  const attempt = { madeAt: versionAt(9).clock, requestId: 'id', versionBaseline: 0n };

  it('takes the version directly after its base', () => {
    const next = successorOf(live, value, attempt);
    const origin = { madeAt: attempt.madeAt, requestId: 'id', keyAbsentSince: undefined };
    assert.deepEqual(next, { version: { ...version, number: 1 }, value, origin });
    assert.deepEqual(successorOf(next, undefined, attempt).version, { ...version, number: 2 });
  });

  it('records since when the key has been absent', () => {
    const collected = { version: thresholdVersion(7n) ?? assert.fail(), value: undefined };
    const absences = [undefined, collected, tombstone].map(
      (base) => successorOf(base, value, attempt).origin?.keyAbsentSince,
    );
    assert.deepEqual(absences, [0n, 7n, version.clock]);
  });

  it('starts a chain at the version baseline', () => {
    const { clock } = versionAt(5);
    const next = successorOf(live, value, { ...attempt, versionBaseline: clock });
    assert.deepEqual(next.version, { clock, node: baselineNode, number: 1 });
  });
});

describe('IntentTally', () => {
  const ok = { outcome: 'ok', version: undefined, record: undefined, clockMs: 0 } as const;
  const no = refused('superseded');
  const nodes = ['a', 'b', 'c'];
  const key = { quorums: [{ nodes, required: 2 }], asked: nodes };

  it('needs a majority for every key, however many replicas confirm one of them', () => {
    const tally = new IntentTally([key, key]);
    for (const node of nodes) tally.add(0, node, ok);
    tally.add(1, 'a', ok);
    assert.equal(tally.outcome(), 'pending');
    tally.add(1, 'b', ok);
    assert.equal(tally.outcome(), 'reached');
  });

  it('needs both majorities of a joint token', () => {
    const quorums = [...key.quorums, { nodes: ['b', 'c', 'd'], required: 2 }];
    const tally = new IntentTally([{ quorums, asked: [...nodes, 'd'] }]);
    for (const node of ['a', 'b']) tally.add(0, node, ok);
    assert.equal(tally.outcome(), 'pending');
    tally.add(0, 'd', ok);
    assert.equal(tally.outcome(), 'reached');
  });

  it('is split while a key depends on its last replica, and fails if that one refuses', () => {
    const tally = new IntentTally([key, key]);
    tally.add(1, 'a', no);
    assert.equal(tally.isSplit(1), false);
    tally.add(1, 'b', ok);
    assert.deepEqual([tally.isSplit(0), tally.isSplit(1)], [false, true]);
    tally.add(1, 'c', no);
    assert.deepEqual([tally.outcome(), tally.isSplit(1)], ['unreachable', false]);
  });

  it('stays unreachable once it is abandoned', () => {
    const tally = new IntentTally([key]);
    tally.abandon();
    for (const node of nodes) tally.add(0, node, ok);
    assert.equal(tally.outcome(), 'unreachable');
  });
});
