import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError, type QuorateErrorCode } from '../../../../src/base/quorate-error.ts';
import { resumeStream } from '../../../../src/client/transport/resume-stream.ts';

type Step = number | QuorateErrorCode;

/** Plays one script per opened stream. @returns the responses, followed by any error code. */
async function play(scripts: Step[][], hasMore?: () => boolean): Promise<Step[]> {
  async function* open(): AsyncIterable<number> {
    for (const step of scripts.shift() ?? []) {
      if (typeof step !== 'number') throw new QuorateError(step);
      yield step;
    }
  }
  const seen: Step[] = [];
  try {
    for await (const response of resumeStream(open, hasMore)) seen.push(response);
  } catch (thrown: unknown) {
    seen.push(QuorateError.from(thrown).code);
  }
  return seen;
}

describe('resumeStream', () => {
  it('reopens a stream for as long as it makes progress', async () => {
    assert.deepEqual(await play([[1, 'READ_TIMEOUT'], [2, 'OVERLOADED'], [3]]), [1, 2, 3]);
  });

  it('reports a silent node and a permanent error', async () => {
    assert.deepEqual(await play([[1, 'READ_TIMEOUT'], ['READ_TIMEOUT']]), [1, 'READ_TIMEOUT']);
    assert.deepEqual(await play([[1, 'PERMISSION_DENIED']]), [1, 'PERMISSION_DENIED']);
  });

  it('retries one refusal', async () => {
    assert.deepEqual(await play([['OVERLOADED'], [1]], () => false), [1]);
    assert.deepEqual(await play([['OVERLOADED'], ['OVERLOADED']]), ['OVERLOADED']);
  });

  it('does not reopen a stream that fails after its last response', async () => {
    assert.deepEqual(await play([[1, 'READ_TIMEOUT'], [1]], () => false), [1]);
  });
});
