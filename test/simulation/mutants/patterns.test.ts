import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { representatives, scenarioMutants, simulatorMutants } from './all-mutants.ts';
import { blindness } from './blindness.ts';
import { nemesisMutants } from './nemesis-mutants.ts';

function readCompiled(file: string): string {
  return readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8');
}

describe('every mutant', () => {
  it('has patterns that match the compiled code exactly once', () => {
    const mismatches: string[] = [];
    const control = { name: 'disabled checkers', edits: blindness };
    for (const { name, edits } of [
      ...simulatorMutants,
      ...scenarioMutants,
      ...nemesisMutants,
      control,
    ]) {
      const edited = new Map<string, string>();
      for (const { file, find, replace } of edits) {
        const parts = (edited.get(file) ?? readCompiled(file)).split(find);
        if (parts.length !== 2)
          mismatches.push(`${name}: ${parts.length - 1} matches in ${file}: ${find}`);
        edited.set(file, parts.join(replace));
      }
    }
    assert.equal(mismatches.length, 0, mismatches.join('\n'));
  });

  it('names a test file that exists', () => {
    for (const { test } of scenarioMutants) assert.doesNotThrow(() => readCompiled(test[0]));
  });
});

it('lists only existing mutants as representatives', () => {
  const names = [...simulatorMutants, ...scenarioMutants].map(({ name }) => name);
  assert.deepEqual(
    representatives.filter((name) => !names.includes(name)),
    [],
  );
});
