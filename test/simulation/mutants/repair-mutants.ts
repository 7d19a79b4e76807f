/** Mutants that leave a replica stale. */
import type { Mutant, ScenarioMutant } from './mutant.ts';
import { beyondTheLimit } from './profiles.ts';

const conditionalTest = 'test/unit/server/coordinator/cas/conditional-operation.test.js';

export const repairMutants: readonly Mutant[] = [
  {
    name: 'drops hints over the limit without marking tokens dirty',
    edits: [
      {
        file: 'src/server/hinted-handoff/hint-store.js',
        find: 'const marked = this.#dirty.mark(target, TokenSet.of(tokens));',
        replace: 'const marked = Promise.resolve(tokens);',
      },
    ],
    profile: beyondTheLimit,
  },
  {
    name: 'clears dirty tokens without repairing them',
    edits: [
      {
        file: 'src/server/hinted-handoff/repair-scheduler.js',
        find: 'const reply = await askReplica(this.#context, target, request);',
        replace: "const reply = { outcome: 'copying', isDone: true, request };",
      },
    ],
    profile: beyondTheLimit,
  },
];

export const repairScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'skips the second differing subrange',
    edits: [
      {
        file: 'src/server/repair/range-comparison.js',
        find: 'if (!this.#isSame(part, digest))',
        replace: 'if (differing.length === 0 && !this.#isSame(part, digest))',
      },
    ],
    test: [
      'test/unit/server/repair/range-comparison.test.js',
      'finds every missing or stale key on either side',
    ],
  },
  {
    name: 'uses digests computed before the repair started',
    edits: [
      {
        file: 'src/server/storage/records/shared-digests.js',
        find: 'cached.number >= firstNumber',
        replace: 'cached.number > 0',
      },
    ],
    test: [
      'test/unit/server/repair/copy-rounds.test.js',
      'deliver all earlier writes to every node',
    ],
  },
  {
    name: 'treats a repair as complete after it joined another scan halfway',
    edits: [
      {
        file: 'src/server/repair/copy-rounds.js',
        find: 'round.start = start;',
        replace: 'round.start = new Uint8Array();',
      },
    ],
    test: [
      'test/unit/server/repair/copy-rounds.test.js',
      'covers the keys that the scan passed before a round joined',
    ],
  },
  {
    name: 'read-repairs only the replicas that the read queried',
    edits: [
      {
        file: 'src/server/coordinator/read-repair/read-repair.js',
        find: 'this.#compare(node, comparison);',
        replace: ';',
      },
    ],
    test: [
      'test/simulation/scenarios/repair/replica-repair.test.js',
      'repairs a restarted node on the first read',
    ],
  },
  {
    name: 'ignores a newer version found during read repair',
    edits: [
      {
        file: 'src/server/coordinator/read-repair/read-repair.js',
        find: 'this.#compare(other, followUp);',
        replace: ';',
      },
    ],
    test: [
      'test/simulation/scenarios/repair/replica-repair.test.js',
      'repairs the stale replica that served',
    ],
  },
  {
    name: 'marks no token dirty when a decisive reply is lost',
    edits: [
      {
        file: 'src/server/coordinator/cas/cas-scheduler.js',
        find: 'if (doubts > 0)',
        replace: 'if (false)',
      },
    ],
    test: [conditionalTest, 'if the decisive reply is lost'],
  },
  {
    name: 'streams no tombstones',
    edits: [
      {
        file: 'src/server/repair/range-streamer.js',
        find: 'if (found.record === undefined)',
        replace: 'if (found.record?.value === undefined)',
      },
      {
        file: 'src/server/repair/range-streamer.js',
        find: 'if (!this.#isNewerThanLocal(entry))',
        replace: 'if (entry.record.value === undefined || !this.#isNewerThanLocal(entry))',
      },
    ],
    test: [
      'test/unit/server/repair/range-streamer.test.js',
      'copies the newest values and tombstones',
    ],
    isRare: true,
  },
  {
    name: 'ignores versions in anti-entropy digests',
    edits: [
      {
        file: 'src/server/storage/records/version-sums.js',
        find: 'this.#hash(record, clockOffset,',
        replace: 'this.#hash(record, record.length,',
      },
    ],
    test: ['test/unit/server/storage/records/range-digests.test.js', 'differ where only the'],
    isRare: true,
  },
  {
    name: 'marks only the compared replica dirty when it drops a comparison',
    edits: [
      {
        file: 'src/server/coordinator/read-repair/read-repair.js',
        find: 'new Set(items.flatMap(({ readable = [node] }) => readable))',
        replace: '[node]',
      },
    ],
    test: [
      'test/simulation/scenarios/repair/repair-triggers.test.js',
      'more reads than read repair can compare',
    ],
  },
  {
    name: 'leaves a copied proposal in doubt until the next scan',
    edits: [
      {
        file: 'src/server/repair/paxos-repair.js',
        find: 'if (this.#isWaitingForScan)',
        replace: 'if (false)',
      },
    ],
    test: ['test/simulation/scenarios/faults/degraded-replicas.test.js', 'has copied a proposal'],
  },
];
