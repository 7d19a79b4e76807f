import type { Mutant, ScenarioMutant } from './mutant.ts';
import { clientsOnly } from './profiles.ts';

const bulkImport = 'test/simulation/scenarios/backup/bulk-import.long.test.js';

/** Bugs in operator procedures. Seeds of this mode are slow, so scenarios detect the others. */
export const procedureMutants: readonly Mutant[] = [
  {
    mode: 'procedures',
    name: 'founds a second cluster when its first node rebuilds',
    edits: [
      {
        file: 'src/server/node/open-node-storage.js',
        find: 'if (replicas.length !== 1 || through !== undefined || hasRingFile)',
        replace: 'if (true)',
      },
      {
        file: 'src/server/peers/identity/cluster-founding.js',
        find: 'if (view.hasLaterMember)',
        replace: 'if (false)',
      },
      {
        file: 'src/server/peers/identity/cluster-founding.js',
        find: 'if (isAllLost)',
        replace: 'if (false)',
      },
    ],
    profile: { ...clientsOnly, nodes: 1, clients: 1, faults: 0 },
  },
];

/** Bugs in batched imports. */
export const importMutants: readonly ScenarioMutant[] = [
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
    test: [
      'test/simulation/scenarios/backup/salvage.long.test.js',
      'keeps the changes since the export',
    ],
  },
  {
    name: 'lets an import undo a delete from before a snapshot restore',
    edits: [
      { file: 'src/server/handlers/restore-records.js', find: '< completeUntilMs', replace: '< 0' },
    ],
    test: ['test/simulation/scenarios/backup/salvage.long.test.js', 'imports a newer export whole'],
  },
];
