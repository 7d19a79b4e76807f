import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ConditionalRequest } from '../../../../../src/model/request.ts';
import { IncrementBatch } from '../../../../../src/server/coordinator/cas/increment-batch.ts';

const request = {
  level: 'QUORUM',
  timeoutMs: 2_000,
  change: { kind: 'add', by: 1n },
} as ConditionalRequest;

/** Sheds a batch at time 0. @returns the deadlines of the failed members, and the batch's own. */
function shed(expectedMs: number, deadlinesMs: readonly number[]) {
  const failed: number[] = [];
  const [first, ...others] = deadlinesMs.map((deadlineMs) => ({
    request,
    deadlineMs,
    resolve: () => assert.fail('no round has run'),
    reject: ({ code, mayHaveApplied }: { code: string; mayHaveApplied: boolean }) => {
      assert.deepEqual([code, mayHaveApplied], ['WRITE_TIMEOUT', false]);
      failed.push(deadlineMs);
    },
  }));
  assert.ok(first);
  const batch = new IncrementBatch(first);
  for (const other of others) assert.ok(batch.join(other));
  batch.expectedMs = expectedMs;
  batch.shedLate(0);
  return { failed, deadlineMs: batch.deadlineMs };
}

describe('a batch of increments with a timeout of 2 s', () => {
  it('fails the members that have less time than a round takes', () => {
    assert.deepEqual(shed(800, [300, 700, 900]), { failed: [300, 700], deadlineMs: 900 });
  });

  it('keeps members with half of their timeout, however long a round takes', () => {
    assert.deepEqual(shed(5_000, [900, 1_100]), { failed: [900], deadlineMs: 1_100 });
  });

  it('keeps members with a quarter of their timeout if none has time for a round', () => {
    assert.deepEqual(shed(1_000, [300, 600, 900]), { failed: [300], deadlineMs: 600 });
  });

  it('keeps all members if all are late', () => {
    assert.deepEqual(shed(1_000, [100, 400]), { failed: [], deadlineMs: 100 });
  });
});
