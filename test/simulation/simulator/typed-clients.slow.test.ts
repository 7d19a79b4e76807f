import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { isSoak } from '../../support/long-suite.ts';
import { checkSeeds, drawSeeds } from './check-seeds.ts';
import { profileOf, withTypedCallers } from './profile.ts';
import { runSeed } from './run-seed.ts';
import type { TypedCall } from './typed-operation.ts';

describe('typed clients in the simulator', () => {
  it('see only true outcomes under random faults', (context) =>
    checkSeeds(drawSeeds(isSoak ? 300 : 3), context, 'typed'));

  it('take part in about a quarter of the seeds', () => {
    const seeds = drawSeeds(10_000);
    const { length } = seeds.filter((seed) => withTypedCallers(seed, profileOf(seed)).typedCallers);
    assert.ok(length > 2_000 && length < 3_000, `${length} of 10,000`);
  });

  it('succeed with every method during faults, and also see both kinds of failure', async () => {
    const profile = {
      nodes: 3,
      clients: 0,
      listers: 0,
      watchers: 0,
      typedCallers: 8,
      durationMs: 1_500,
      timeoutsMs: [2_000],
      faults: 2,
    };
    const calls: TypedCall[] = [];
    // Each seed omits some methods, so four seeds that change with the test seed could miss one.
    for (let seed = 0; seed < 4; seed++) {
      const { problems, typedCalls = [] } = await runSeed({ seed, profile });
      assert.deepEqual(problems, [], `seed ${seed}`);
      calls.push(...typedCalls);
    }
    const succeeded = calls.filter(({ outcome }) => outcome === 'ok');
    assert.ok(succeeded.length > calls.length / 2, `${succeeded.length} of ${calls.length}`);
    assert.equal(new Set(calls.map(({ outcome }) => outcome)).size, 3);
    assert.deepEqual([...new Set(succeeded.map(({ method }) => method))].sort(), [
      ...[
        'claim',
        'conditional delete',
        'conditional put',
        'delete',
        'deleteMany',
        'expire',
        'get',
      ],
      ...['increment', 'lead', 'list', 'lock', 'put', 'putMany', 'register', 'runOnce'],
      ...['tryLock', 'update', 'watch'],
    ]);
  });
});
