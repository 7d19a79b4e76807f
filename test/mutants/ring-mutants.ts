import type { ScenarioPlant } from './mutants.ts';

/**
 * Bugs that show only while the ring changes, which takes a moment for each token: random histories seldom meet
 * it, so each has a test that does.
 */
export const ringMutants: readonly ScenarioPlant[] = [
  {
    name: 'answers what was planned before the token changed',
    edits: [
      {
        file: 'src/server/replica/ring-fence.js',
        find: 'if (epoch === undefined || epoch >= ring.lastMove)',
        replace: 'if (true)',
      },
    ],
    test: [
      'test/server/replica/ring-fence.test.js',
      'refuses only requests planned before their token changed',
    ],
  },
  {
    name: 'asks only the old replicas of a joint token',
    edits: [
      {
        file: 'src/server/coordinator/plan/replica-plan.js',
        find: 'if (next !== undefined && isLinearizable(level))',
        replace: 'if (false)',
      },
    ],
    test: [
      'test/server/coordinator/plan/replica-plan.test.js',
      'needs majorities of the old and of the next replicas while a token is joint',
    ],
  },
  {
    name: 'hands a token over before it is copied',
    edits: [
      {
        file: 'src/server/topology/ring-changes.js',
        find: 'return areBootstrapped.every(Boolean) ? ring.jointTokens : noTokens;',
        replace: 'return ring.jointTokens;',
      },
    ],
    test: [
      'test/scenarios/ring-changes.test.js',
      'leaves a token with its old replicas as long as the next ones cannot copy it',
    ],
  },
  {
    name: 'deletes what it has given away without asking those that hold it now',
    edits: [
      {
        file: 'src/server/topology/range-handoff.js',
        find: 'if (!(isInSync || (await this.#transferToAll(batch))) ||',
        replace: 'if (',
      },
    ],
    test: [
      'test/scenarios/ring-changes.test.js',
      'holds a change up until the operator gives it up',
    ],
  },
  {
    name: 'lets a node leave that still keeps writes for others',
    edits: [
      {
        file: 'src/server/topology/decommission.js',
        find: '&& !this.#hasRepairBacklog()',
        replace: '',
      },
    ],
    test: [
      'test/scenarios/leaving-nodes.test.js',
      'stays until others have what only it had, and those it keeps writes for have got them',
    ],
  },
  {
    name: 'refuses old values while it copies the rest',
    edits: [
      {
        file: 'src/server/replica/replica-writes.js',
        find: 'const isTrusted = isHeld && !this.#context.arrivals.isWhole(token);',
        replace: 'const isTrusted = false;',
      },
    ],
    test: [
      'test/scenarios/ring-changes.test.js',
      'is read although who enters takes nothing that old, and another replica is down',
    ],
  },
];
