import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { brokenJobsIn, type JobCall } from './one-time-jobs.ts';

const skipped: JobCall = {
  client: 'a',
  startMs: 0,
  endMs: 10,
  outcome: 'ok',
  produced: undefined,
  returned: undefined,
};
const ran: JobCall = { ...skipped, produced: '1', ranAtMs: 5, returned: '1' };
const interrupted: JobCall = { ...ran, outcome: 'uncertain', produced: '2', returned: undefined };

describe('the checker of one-time jobs', () => {
  it('accepts a skipped job that another caller ran or may have taken', () => {
    assert.deepEqual(brokenJobsIn('runOnce', [ran, skipped]), []);
    assert.deepEqual(brokenJobsIn('runOnce', [{ ...skipped, outcome: 'uncertain' }, skipped]), []);
  });

  for (const recipe of ['claim', 'tryLock'] as const) {
    it(`accepts a skipped ${recipe} only while another caller's lease may last`, () => {
      const failed = { ...skipped, outcome: 'uncertain' } as const;
      const problemsAt = (startMs: number) =>
        brokenJobsIn(recipe, [failed, { ...skipped, startMs, endMs: startMs + 10 }], () => 2_000);
      assert.deepEqual(problemsAt(2_000), []);
      assert.match(problemsAt(2_001).join(), /none had/);
    });

    it(`reports a ${recipe} that is skipped because of its own late lease`, () => {
      assert.match(brokenJobsIn(recipe, [{ ...skipped, endMs: 4_000 }]).join(), /none had/);
    });
  }

  it('accepts a lock that runs one job after another', () => {
    const locked = { ...ran, returned: undefined };
    assert.deepEqual(brokenJobsIn('tryLock', [locked, { ...locked, produced: '2' }]), []);
  });

  it('accepts a second run only of a claim', () => {
    assert.deepEqual(brokenJobsIn('claim', [interrupted, ran]), []);
    assert.deepEqual(brokenJobsIn('runOnce', [interrupted, ran]), ['the job ran 2 times']);
  });

  const violations: readonly (readonly [string, readonly JobCall[]])[] = [
    [
      'none had',
      [
        { ...skipped, outcome: 'failed' },
        { ...skipped, startMs: 11, endMs: 20 },
      ],
    ],
    ['nothing was applied', [{ ...interrupted, outcome: 'failed' }]],
    ['a job that was complete', [ran, { ...interrupted, ranAtMs: 11, endMs: 20 }]],
    ['no job produced', [{ ...skipped, returned: '1' }]],
    ['different results', [ran, { ...ran, produced: '2', returned: '2' }]],
  ];
  for (const [words, calls] of violations) {
    it(`reports "${words}"`, () =>
      assert.match(brokenJobsIn('claim', calls).join(), RegExp(words)));
  }
});
