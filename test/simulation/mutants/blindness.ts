import type { Edit } from './mutant.ts';

/** Edits that disable the history checkers. */
export const blindness: readonly Edit[] = [
  {
    file: 'test/simulation/simulator/run-seed.js',
    find: '...problemsOf(calls, loss)',
    replace: '...[]',
  },
  {
    file: 'test/simulation/simulator/run-seed.js',
    find: 'const isSound = problems.length === 0;',
    replace: 'const isSound = false;',
  },
  {
    file: 'test/simulation/simulator/run-seed.js',
    find: '...cluster.audit.problems()',
    replace: '...[]',
  },
];
