import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { BatchSize } from '../../../../src/cli/backup/batch-size.ts';

/** The size after each of a series of full batches. */
function sizesAfter(size: BatchSize, timesMs: readonly number[]): readonly number[] {
  return timesMs.map((elapsedMs) => {
    size.addSuccess(size.records, elapsedMs);
    return size.records;
  });
}

describe('the size of an import batch', () => {
  it('doubles while batches are quick, and halves while they are slow', () => {
    const size = new BatchSize();
    assert.deepEqual(sizesAfter(size, [9, 9, 400, 9, 9, 9]), [128, 256, 256, 512, 1_024, 1_024]);
    assert.deepEqual(sizesAfter(size, [501, 501, 501, 501, 501]), [512, 256, 128, 64, 64]);
  });

  it('changes once for concurrent batches of one size', () => {
    const size = new BatchSize();
    sizesAfter(size, [9, 9]);
    for (let batch = 0; batch < 4; batch++) size.addSuccess(256, 9);
    assert.equal(size.records, 512);
    for (let batch = 0; batch < 4; batch++) size.addSuccess(512, 900);
    assert.equal(size.records, 256);
  });

  it('returns to the minimum after a temporary failure', () => {
    const size = new BatchSize();
    sizesAfter(size, [9, 9]);
    size.addFailure(new QuorateError('INVALID_KEY'));
    assert.equal(size.records, 256);
    size.addFailure(new QuorateError('OVERLOADED'));
    assert.equal(size.records, 64);
  });
});
