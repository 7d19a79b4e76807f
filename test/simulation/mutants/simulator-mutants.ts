import type { ScenarioMutant } from './mutant.ts';

/** Bugs in the simulator itself, which would report false failures. */
export const simulatorScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'suffers an injected I/O error after the faults have ended',
    edits: [
      {
        file: 'test/support/disk/simulated-file-system.js',
        find: 'this.onCommit = undefined;\n        this.#failingAt.clear();',
        replace: 'this.onCommit = undefined;',
      },
    ],
    test: ['test/simulation/simulator/faults.test.js', 'is cancelled when the faults end'],
  },
  {
    name: 'is asked for the status of a node that has exited',
    edits: [
      {
        file: 'test/simulation/simulator/status-checks.js',
        find: '!cluster.isUp(node) && mayExit',
        replace: 'false',
      },
    ],
    test: ['test/simulation/simulator/faults.test.js', 'during the check of its status'],
  },
];
