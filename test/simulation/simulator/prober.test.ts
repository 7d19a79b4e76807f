import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { SimulatedTime } from '../../support/simulated-time.ts';
import { Prober } from './prober.ts';

/** The problems of retryable work that throws once and then succeeds. */
async function problemsAfter(error: Error): Promise<readonly string[]> {
  const time = new SimulatedTime();
  const prober = new Prober(time);
  const work = async () => {
    if (prober.runs === 1) throw error;
  };
  await time.settle(prober.expect('work', work, true));
  return prober.problems;
}

describe('the prober', () => {
  it('retries a failed request', async () => {
    assert.deepEqual(await problemsAfter(new QuorateError('WRITE_TIMEOUT')), []);
  });

  it('never retries a failed assertion', async () => {
    const [problem = ''] = await problemsAfter(new assert.AssertionError({ message: 'wrong' }));
    assert.match(problem, /wrong/);
  });
});
