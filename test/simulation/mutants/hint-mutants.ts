/** Bugs in hinted handoff. */
import type { Mutant, ScenarioMutant } from './mutant.ts';
import { lossy } from './profiles.ts';

export const hintMutants: readonly Mutant[] = [
  {
    name: 'removes a hint that was replaced during its replay',
    mode: 'dense',
    edits: [
      {
        file: 'src/server/hinted-handoff/hint-store.js',
        find: 'if (!this.#hasVersion(target, mapKey, version))',
        replace: 'if (false)',
      },
    ],
    profile: { ...lossy, mode: 'HINTED-HANDOFF', faultKinds: ['reset'] },
  },
];

export const hintScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'removes hints before they are delivered',
    edits: [
      {
        file: 'src/server/hinted-handoff/hint-dispatcher.js',
        find: 'const reply = await askReplica(this.#context, this.#target, request);',
        replace:
          'backlog.hints.removeHint(this.#target, key, record.version);\n        const reply = await askReplica(this.#context, this.#target, request);',
      },
      {
        file: 'src/server/hinted-handoff/hint-dispatcher.js',
        find: 'return !this.#pause.isStopped && this.#context.replicas.takesWrites(this.#target);',
        replace: 'return !this.#pause.isStopped;',
      },
    ],
    test: [
      'test/simulation/scenarios/repair/hint-limits.slow.test.js',
      'are delivered without client traffic',
    ],
    isRare: true,
  },
  {
    name: 'stores no hint for a replica that timed out',
    edits: [
      {
        file: 'src/server/coordinator/quorum/write-operation.js',
        find: "this.#hint('all');\n        if (this.#core.decide())",
        replace: 'if (this.#core.decide())',
      },
    ],
    test: [
      'test/simulation/scenarios/repair/replica-repair.test.js',
      'did not acknowledge by the deadline',
    ],
    isRare: true,
  },
  {
    name: 'marks no tokens dirty after a crash',
    edits: [
      {
        file: 'src/server/hinted-handoff/dirty-tokens.js',
        find: 'await this.markLostBacklog(ring.nodes, writing);',
        replace: '',
      },
    ],
    test: [
      'test/simulation/scenarios/repair/hint-limits.slow.test.js',
      'has its tokens repaired on all their replicas',
    ],
    isRare: true,
  },
  {
    name: 'forgets the hints of a lost node',
    edits: [
      {
        file: 'src/server/hinted-handoff/lost-backlogs.js',
        find: '!mayHaveLostBacklog(before, after)',
        replace: 'true',
      },
    ],
    test: [
      'test/simulation/scenarios/repair/dropped-repairs.slow.test.js',
      'that is replaced become dirty marks',
    ],
    isRare: true,
  },
  {
    name: 'does not replay hints on a membership notification',
    edits: [
      {
        file: 'src/server/node/engine.js',
        find: 'parts.membership.onRecovered((_node, source) => this.#wakeRepairSchedulers(source));',
        replace: '',
      },
    ],
    test: [
      'test/simulation/scenarios/repair/repair-triggers.test.js',
      'only ZooKeeper announces its return',
    ],
    isRare: true,
  },
  {
    name: 'never replays the hints for its own full disk',
    edits: [
      {
        file: 'src/server/node/engine.js',
        find: 'if (this.#repairSchedulers.has(target))',
        replace: 'if (target === this.context.node || this.#repairSchedulers.has(target))',
      },
    ],
    test: [
      'test/simulation/scenarios/storage/failing-disks.slow.test.js',
      'recovers the missed write once space',
    ],
  },
];
