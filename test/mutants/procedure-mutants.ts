import type { Mutant, ScenarioPlant } from './mutants.ts';

const procedures = { mode: 'procedures', profile: {} } as const;
const bulkImport = 'test/scenarios/bulk-import.long.test.js';

/** Bugs in operator procedures. Each `firstSeed` is a default seed that exposes the bug. */
export const procedureMutants: readonly Mutant[] = [
  {
    ...procedures,
    name: 'moves the version baseline during an import',
    firstSeed: 2,
    edits: [
      {
        file: 'src/server/handlers/import-handler.js',
        find: 'const records = request.entries.map(entryFromWire);',
        replace: `const records = request.entries.map(entryFromWire);
          const baseline = batch.hybridClock.next(batch.clock.realtimeMs());
          await batch.ringChanges.decide((ring) =>
            ring.versionBaseline >= baseline ? undefined : withBaseline(ring, baseline));`,
      },
      {
        file: 'src/server/handlers/import-handler.js',
        find: 'import { restoreRecords }',
        replace:
          "import { withBaseline } from '../ring/ring-change.js';\nimport { restoreRecords }",
      },
    ],
  },
  {
    ...procedures,
    name: 'rejects the rest of a restore after a GC round',
    firstSeed: 50,
    edits: [
      {
        file: 'src/server/handlers/import-handler.js',
        find: 'named === clusterId',
        replace: 'true',
      },
    ],
  },
  {
    ...procedures,
    name: 'founds a second cluster when its first node rebuilds',
    firstSeed: 1,
    edits: [
      {
        file: 'src/server/node/open-node-storage.js',
        find: 'if (replicas.length !== 1 || through !== undefined || hasRingFile)',
        replace: 'if (true)',
      },
      {
        file: 'src/server/peers/cluster-founding.js',
        find: 'if (view.hasLaterMember)',
        replace: 'if (false)',
      },
      {
        file: 'src/server/peers/cluster-founding.js',
        find: 'if (isAllLost)',
        replace: 'if (false)',
      },
    ],
  },
  {
    ...procedures,
    name: 'shrinks a preference list without streaming',
    firstSeed: 79,
    edits: [
      {
        file: 'src/server/ring/ring-change.js',
        find: 'next.length < replicas.length ? next :',
        replace: '',
      },
    ],
  },
  {
    ...procedures,
    name: 'serves from an empty directory after a restore',
    firstSeed: 145,
    edits: [
      {
        file: 'src/server/repair/rebuild.js',
        find: 'this.#tokens = new Map(',
        replace: 'this.#tokens = this.#context.isRestored ? new Map() : new Map(',
      },
      {
        file: 'src/server/repair/rebuild.js',
        find: 'replica.setStatus({ servesReads: false });',
        replace: 'replica.setStatus({ servesReads: context.isRestored });',
      },
      {
        file: 'src/server/node/engine-parts.js',
        find: 'progress: disk.rebuild,',
        replace: 'progress: disk.rebuild, isRestored: disk.restoreMarker.isSet,',
      },
    ],
  },
  {
    ...procedures,
    name: 'has no baseline on a node that is restored without a snapshot',
    firstSeed: 145,
    edits: [
      {
        file: 'src/server/peers/cluster-joining.js',
        find: 'await ring.setBaseline(identity.versionBaseline);',
        replace:
          'if (!(this.#isRestoring && ownData.origin.isRebuilding)) await ring.setBaseline(identity.versionBaseline);',
      },
    ],
  },
];

/** Bugs in batched imports. */
export const importMutants: readonly ScenarioPlant[] = [
  {
    name: 'promises a batch ballot for a key that has a record',
    edits: [
      {
        file: 'src/server/replica/key-acceptor.js',
        find: 'storage.newestVersionOf(key) !== undefined ||',
        replace: '',
      },
    ],
    test: [bulkImport, 'keeps a value that one replica has missed'],
  },
  {
    name: 'commits a batch proposal that a replica has refused',
    edits: [
      {
        file: 'src/server/coordinator/batch/batch-writer.js',
        find: 'this.#replicate(chosen)',
        replace: 'this.#replicate(proposals)',
      },
    ],
    test: [bulkImport, 'creates a key once if a client also creates it before accept-batch'],
  },
  {
    name: 'retries a batch proposal as an if_absent write',
    edits: [
      {
        file: 'src/server/handlers/import-handler.js',
        find: "kind: 'older'",
        replace: "kind: 'absent'",
      },
    ],
    test: [bulkImport, 'does not recreate a key that is deleted while replicate-batch stalls'],
  },
  {
    name: 'mistakes a raised GC threshold for a delete of an imported key',
    edits: [
      {
        file: 'src/server/handlers/import-handler.js',
        find: 'isThresholdVersion(version)',
        replace: 'false',
      },
    ],
    test: [bulkImport, 'stores every key if the GC threshold rises'],
  },
  {
    name: 'salvages keys whose tombstones were purged',
    edits: [{ file: 'src/cli/backup/salvage-core.js', find: '< deletedBeforeMs', replace: '< 0' }],
    test: ['test/scenarios/salvage.slow.test.js', 'keeps the changes since the export'],
  },
  {
    name: 'lets an import undo a delete from before a snapshot restore',
    edits: [
      { file: 'src/server/handlers/restore-records.js', find: '< completeUntilMs', replace: '< 0' },
    ],
    test: ['test/scenarios/salvage.slow.test.js', 'imports a newer export whole'],
  },
];
