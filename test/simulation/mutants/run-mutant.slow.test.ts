import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { skipUnlessLong } from '../../support/long-suite.ts';
import type { Edit, Mutant } from './mutant.ts';
import { quorumMutants } from './quorum-mutants.ts';
import { runInSimulator, runScenario } from './run-mutant.ts';

/** Inserts a statement at the start of `compareBytes`. */
function editOf(statement: string): Edit {
  const find = 'function compareBytes(left, right) {';
  return { file: 'src/base/bytes.js', find, replace: `${find} ${statement}` };
}

describe('a scenario mutant', { skip: skipUnlessLong }, () => {
  const test = ['test/unit/base/bytes.test.js', 'sort by the first differing'] as const;

  for (const [expected, name, statement] of [
    ['caught', 'fails an assertion', 'return 0;'],
    ['survived', 'changes nothing', ''],
    ['crashed', 'does not parse', 'return (;'],
    ['crashed', 'imports a missing file', "} import './missing.js'; function rest(left, right) {"],
    ['crashed', 'throws a ReferenceError', 'return missing;'],
    ['crashed', 'throws a TypeError', 'return left.missing();'],
    ['crashed', 'hides a TypeError', 'try { left.missing(); } catch { return 0; }'],
  ] as const) {
    it(`counts as ${expected} if it ${name}`, async () => {
      const { outcome, detail } = await runScenario({ name, edits: [editOf(statement)], test });
      assert.equal(outcome, expected, detail);
    });
  }
});

describe('a simulator mutant that also violates a guarantee', { skip: skipUnlessLong }, () => {
  const [mutant] = quorumMutants as readonly [Mutant];

  for (const [name, statement, crash] of [
    ['fails to load', 'return (;', /SyntaxError/],
    [
      'catches its own crash',
      'if (!globalThis.done) try { globalThis.done = true; missing(); } catch {}',
      /ReferenceError/,
    ],
  ] as const) {
    it(`counts as crashed if it ${name}`, async () => {
      const edits = [...mutant.edits, editOf(statement)];
      const { outcome, detail } = await runInSimulator({ ...mutant, name, edits }, 1);
      assert.equal(outcome, 'crashed', detail);
      assert.match(detail, crash);
    });
  }
});
