import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { byLength } from '../../support/long-suite.ts';
import type { Call } from '../checkers/history.ts';
import { checkSeeds, drawSeeds } from './check-seeds.ts';
import { runDenseSeed } from './dense.ts';

describe('one key with every kind of write', () => {
  it('upholds every guarantee under faults that messages trigger', (context) =>
    checkSeeds(drawSeeds(byLength({ ci: 2, release: 12, soak: 500 })), context, 'dense'));

  // A single lossy seed may fail most of its calls, so the mode itself requires no share of successes.
  it('answers a third of the calls while single messages fail', async () => {
    const calls: Call[] = [];
    for (const seed of drawSeeds(4))
      calls.push(...(await runDenseSeed({ seed, profile: { isLossy: true } })).calls);
    const succeeded = calls.filter(({ outcome }) => outcome === 'ok').length;
    assert.ok(succeeded >= calls.length / 3, `${succeeded} of ${calls.length} calls succeeded`);
  });

  it('is deterministic, and can be replayed without its faults', async () => {
    const [one, again] = [await runDenseSeed({ seed: 1 }), await runDenseSeed({ seed: 1 })];
    const calm = await runDenseSeed({ seed: 1, keptFaults: [] });
    assert.equal(again.hash, one.hash);
    assert.notEqual(calm.hash, one.hash);
    assert.deepEqual(calm.problems, []);
  });
});
