/** At-most-once jobs with concurrent callers and lost responses. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { runOnce } from '../../../../src/client/recipes/run-once.ts';
import { MemoryKeys } from '../../../support/client/memory-keys.ts';

describe('runOnce', () => {
  it('runs the job in exactly one process and returns its result there', async () => {
    const keys = new MemoryKeys();
    const processes = ['p', 'q', 'r'].map((name) => keys.process(name));
    const runs = await keys.time.settle(
      Promise.all(processes.map((each) => runOnce(each, 'a', {}, () => each.process))),
    );
    const [ran, ...others] = runs.filter(({ ran }) => ran);
    assert.ok(ran?.value !== undefined);
    assert.deepEqual(others, []);
    const later = runOnce(keys.process('s'), 'a', {}, () => 's');
    assert.deepEqual(await keys.time.settle(later), { ran: false });
  });

  it('does not rerun a failed job', async () => {
    const keys = new MemoryKeys();
    const failing = runOnce(keys.process('p'), 'a', {}, () => Promise.reject(new RangeError('no')));
    await assert.rejects(keys.time.settle(failing), RangeError);
    const again = runOnce(keys.process('q'), 'a', {}, () => 1);
    assert.deepEqual(await keys.time.settle(again), { ran: false });
  });

  it('runs the job if only the response was lost', async () => {
    const keys = new MemoryKeys();
    keys.fates.push('unheard');
    const run = runOnce(keys.process('p'), 'a', {}, () => 1);
    assert.deepEqual(await keys.time.settle(run), { ran: true, value: 1 });
  });

  it('runs each job once or reports an unknown outcome', async () => {
    const keys = new MemoryKeys(7);
    keys.faults = 0.5;
    let unknown = 0;
    for (let job = 0; job < 500; job++) {
      let runs = 0;
      const attempts = ['p', 'q', 'r'].map((name) =>
        runOnce(keys.process(name), `job ${job}`, {}, () => ++runs).then(
          () => 0,
          (thrown: unknown) => Number(QuorateError.from(thrown).mayHaveApplied),
        ),
      );
      const told = await keys.time.settle(Promise.all(attempts));
      const isTold = told.includes(1);
      assert.ok(runs === 1 || (runs === 0 && isTold), `job ${job} ran ${runs} times`);
      unknown += 1 - runs;
    }
    assert.ok(unknown < 25, `${unknown} of 500 remained unknown`);
  });
});
