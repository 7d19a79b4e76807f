import type { Mutant, ScenarioMutant } from './mutant.ts';
import { lossy } from './profiles.ts';

/**
 * Mutants that matter only during a ring change. Each token moves so quickly that random histories
 * rarely trigger them, so each names a specific test.
 */
export const ringScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'raises no flush barrier when a token moves',
    edits: [
      { file: 'src/server/replica/replica.js', find: 'this.#flushBarrier = barrier;', replace: '' },
    ],
    test: [
      'test/simulation/scenarios/membership/ring-changes.slow.test.js',
      'not yet flushed when the token moved',
    ],
  },
  {
    name: 'lifts the flush barrier of a full disk while a transaction is running',
    edits: [
      {
        file: 'src/server/replica/replica.js',
        find: 'this.#context.diskQueue.running',
        replace: 'undefined',
      },
    ],
    test: [
      'test/simulation/scenarios/membership/ring-changes.slow.test.js',
      'token moved, on full disks',
    ],
    isRare: true,
  },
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
      'test/unit/server/replica/ring-fence.test.js',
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
      'test/unit/server/coordinator/plan/replica-plan.test.js',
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
      'test/simulation/scenarios/membership/ring-changes.slow.test.js',
      'keeps a token on its old replicas until the new ones can stream it',
    ],
  },
  {
    name: 'hands off a record that the new replicas have yet to flush',
    edits: [
      {
        file: 'src/server/replica/replica-reads.js',
        find: 'epoch === undefined ?',
        replace: 'true ?',
      },
    ],
    test: [
      'test/simulation/scenarios/membership/leaving-nodes.slow.test.js',
      'until the new replicas have flushed it',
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
      'test/simulation/scenarios/membership/ring-changes.slow.test.js',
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
      'test/simulation/scenarios/membership/leaving-nodes.slow.test.js',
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
      'test/simulation/scenarios/membership/ring-changes.slow.test.js',
      'stays readable below the closed timestamp while another replica is unreachable',
    ],
  },
  {
    name: 'does not publish a new address in the ring',
    edits: [
      {
        file: 'src/server/node/joining/join-admission.js',
        find: 'publisher.publish(address.name);',
        replace: ';',
      },
    ],
    test: ['test/unit/server/node/joining/join-admission.test.js', 'updates the ring although'],
    isRare: true,
  },
  {
    name: 'shrinks a preference list without streaming',
    edits: [
      {
        file: 'src/server/ring/ring-change.js',
        find: 'next.length < replicas.length ? next :',
        replace: '',
      },
    ],
    test: [
      'test/simulation/scenarios/watches/shrinking-lists.slow.test.js',
      'have every write when five replicas become three',
    ],
    isRare: true,
  },
  {
    name: 'acknowledges a weak write that only a leaving replica holds',
    edits: [
      {
        file: 'src/server/coordinator/plan/replica-plan.js',
        find: "access !== 'read'",
        replace: 'false',
      },
    ],
    test: ['test/simulation/scenarios/quorum/weak-levels.slow.test.js', 'leaving replica alone'],
  },
  {
    name: 'keeps a doubt about a copied proposal after its commit',
    edits: [
      {
        file: 'src/server/storage/records/record-writer.js',
        find: 'this.#proposals.served(key, record.version);',
        replace: '',
      },
    ],
    test: ['test/simulation/scenarios/membership/copied-proposals.slow.test.js', 'after the flush'],
  },
  {
    name: 'doubts a copied proposal that was committed during its flush',
    edits: [
      {
        file: 'src/server/repair/range-streamer.js',
        find: 'in doubt.\n                if (isSuperseded())',
        replace: 'in doubt.\nif (false)',
      },
    ],
    test: [
      'test/simulation/scenarios/membership/copied-proposals.slow.test.js',
      'during the flush',
    ],
  },
  {
    name: 'raises no doubt about a copied proposal that it has already accepted',
    edits: [
      {
        file: 'src/server/repair/range-streamer.js',
        find: 'return true;\n            }\n            // The source may',
        replace: 'return true; } else return true;\n// The source may',
      },
    ],
    test: [
      'test/simulation/scenarios/quorum/forgetful-replicas.slow.test.js',
      'that the proposal has replaced',
    ],
    isRare: true,
  },
];

export const ringMutants: readonly Mutant[] = [
  {
    name: 'lists a moved token before its earlier writes are flushed',
    mode: 'dense',
    edits: [{ file: 'src/server/replica/replica.js', find: 'isList &&', replace: 'false &&' }],
    profile: { ...lossy, nodes: 5, quietKeys: 24, faultKinds: ['ring'] },
  },
  {
    name: 'hides that a rollback waits for a lost node',
    mode: 'incidents',
    edits: [
      {
        file: 'src/server/handlers/ring-handlers.js',
        find: 'without.includes(node) && canDoWithout(ring, node)',
        replace: 'without.includes(node)',
      },
    ],
    profile: { nodes: 3, replicationFactor: 3, incident: 'aborted replacement' },
  },
  {
    name: 'keeps a leaver waiting for a lost node',
    mode: 'incidents',
    edits: [
      {
        file: 'src/server/topology/decommission.js',
        find: '.some(isRepairable)',
        replace: '.length > 0',
      },
    ],
    profile: { nodes: 4, incident: 'leave beside a lost node' },
  },
];
