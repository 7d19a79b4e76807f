import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { versionWith } from '../../../../src/model/version.ts';
import type { VersionedValue } from '../../../../src/model/versioned-value.ts';
import {
  type AdmissionContext,
  WriteAdmission,
} from '../../../../src/server/replica/write-admission.ts';
import { numberKey, textRecord, versionAt } from '../../model/samples.ts';

const clockAt = (ms: number) => versionAt(ms).clock;

/** The record at a position in one chain, written at `madeMs`. */
function chained(number: number, madeMs: number, absentMs?: number): VersionedValue {
  const keyAbsentSince = absentMs === undefined ? undefined : clockAt(absentMs);
  const origin = { madeAt: clockAt(madeMs), requestId: `r${number}`, keyAbsentSince };
  return { ...textRecord(versionWith(clockAt(10), 'a', number)), origin };
}

/** How often admitting a record tracks its key, in a round with the target 100. */
function timesTracked(held: VersionedValue | undefined, record: VersionedValue): number {
  let count = 0;
  const admission = new WriteAdmission({
    storage: { get: () => held },
    gcThresholds: { closedTimestampOf: () => 0n, gcThresholdOf: () => 0n },
    gcRounds: { trackedBelow: () => clockAt(100), trackWrite: () => count++ },
  } as unknown as AdmissionContext);
  assert.ok(admission.admits(7, numberKey(7), record, false));
  return count;
}

describe('during a GC round, a create on an absence below the target', () => {
  const create = chained(3, 200, 30);

  it('is tracked once by a replica without a record', () => {
    assert.equal(timesTracked(undefined, create), 1);
  });

  it('is tracked by a replica that has missed the delete', () => {
    assert.equal(timesTracked(chained(1, 20), create), 1);
  });

  it('is tracked by a replica that holds a newer put', () => {
    assert.equal(timesTracked(textRecord(versionAt(300)), create), 1);
  });

  it('is not tracked again', () => {
    assert.equal(timesTracked(create, create), 0);
  });
});

describe('during a GC round, the renewal of a value that is live at the target', () => {
  it('is not tracked', () => {
    assert.equal(timesTracked(chained(1, 20), chained(2, 200, 500)), 0);
  });
});
