import type { ScenarioMutant } from './mutant.ts';

/**
 * Mutants that matter only during a ring change. Each token moves so quickly that random histories
 * rarely trigger them, so each names a specific test.
 */
export const ringMutants: readonly ScenarioMutant[] = [
  {
    name: 'serves requests planned before the token moved',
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
        find: 'if (next === undefined)',
        replace: 'if (true)',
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
      'test/scenarios/membership/ring-changes.slow.test.js',
      'keeps a token on its old replicas until the new ones can stream it',
    ],
  },
  {
    name: 'deletes a moved range without handing it off',
    edits: [
      {
        file: 'src/server/topology/range-handoff.js',
        find: 'if (!(isInSync || (await this.#transferToAll(ring, batch))) ||',
        replace: 'if (',
      },
    ],
    test: [
      'test/scenarios/membership/ring-changes.slow.test.js',
      'blocks a ring change until the operator declares it lost',
    ],
  },
  {
    name: 'decommissions a node that still has a repair backlog',
    edits: [
      {
        file: 'src/server/topology/decommission.js',
        find: '&& !this.#hasRepairBacklog()',
        replace: '',
      },
    ],
    test: [
      'test/scenarios/membership/leaving-nodes.slow.test.js',
      'stays until it has handed off unreplicated writes and delivered its hints',
    ],
  },
  {
    name: 'rejects write-backs of old values during bootstrap',
    edits: [
      {
        file: 'src/server/replica/replica-writes.js',
        find: 'const isTrusted = isHeld && !this.#context.bootstrap.isBootstrapped(token);',
        replace: 'const isTrusted = false;',
      },
    ],
    test: [
      'test/scenarios/membership/ring-changes.slow.test.js',
      'stays readable below the closed timestamp while another replica is unreachable',
    ],
  },
];
