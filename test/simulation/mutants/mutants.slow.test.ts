import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { describe, it } from 'node:test';
import { isLong, skipUnlessLong } from '../../support/long-suite.ts';
import { representatives, scenarioMutants, simulatorMutants } from './all-mutants.ts';
import { blindness } from './blindness.ts';
import type { Mutant } from './mutant.ts';
import { quorumMutants } from './quorum-mutants.ts';
import { runInSimulator, runScenario, type Verdict } from './run-mutant.ts';

function itCatches<T extends { readonly name: string }>(
  all: readonly T[],
  run: (mutant: T) => Promise<Verdict>,
): void {
  const selected = all.filter(({ name }) => isLong || representatives.includes(name));
  for (const mutant of selected) {
    it(mutant.name, async (context) => {
      const { outcome, detail } = await run(mutant);
      assert.equal(outcome, 'caught', `${outcome}: ${detail}`);
      context.diagnostic(detail.replace(/\n.*/s, '').slice(0, 130));
    });
  }
  const omitted = all.length - selected.length;
  if (omitted > 0) it(`has one of ${omitted} other bugs`, { skip: skipUnlessLong });
}

describe('the simulator finds a cluster that', { concurrency: availableParallelism() }, () => {
  itCatches(simulatorMutants, runInSimulator);
});

describe('a scenario finds a cluster that', { concurrency: availableParallelism() }, () => {
  itCatches(scenarioMutants, runScenario);
});

describe('as a control, the simulator', () => {
  const [{ edits, profile }] = quorumMutants as readonly [Mutant];
  const operationsMax = isLong ? 8_000 : 1_000;

  it('misses a quorum of one when its checkers are disabled', async () => {
    // Lists, watches and locks have checks of their own.
    const quiet = { ...profile, listers: 0, watchers: 0, lockers: 0 };
    const blind = { name: 'blind', edits: [...edits, ...blindness], profile: quiet };
    const { outcome, detail } = await runInSimulator(blind, operationsMax);
    assert.equal(outcome, 'survived', detail);
  });

  it('reports nothing for unmutated code', async () => {
    const sound = { name: 'sound', edits: [], profile };
    const { outcome, detail } = await runInSimulator(sound, operationsMax);
    assert.equal(outcome, 'survived', detail);
  });
});
