import type { ScenarioMutant } from './mutant.ts';

/** Bugs in restores from exports and snapshots. */
export const restoreScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'moves the version baseline during an import',
    edits: [
      {
        file: 'src/server/handlers/import-handler.js',
        find: 'const records = request.entries.map(entryFromWire);',
        replace: `const records = request.entries.map(entryFromWire);
          const baseline = batch.hybridClock.next(batch.clock.realtimeMs());
          await batch.ringChanges.decide((ring) =>
            ring.versionBaseline >= baseline ? undefined : nextEpoch(ring, {
              versionBaseline: baseline,
              places: ring.places.map((place) => ({ ...place, changedAt: ring.epoch + 1 })),
            }));`,
      },
      {
        file: 'src/server/handlers/import-handler.js',
        find: 'import { restoreRecords }',
        replace: "import { nextEpoch } from '../ring/ring-change.js';\nimport { restoreRecords }",
      },
    ],
    test: [
      'test/simulation/scenarios/backup/restored-versions.slow.test.js',
      'are unaffected by an import into the same cluster',
    ],
    isRare: true,
  },
  {
    name: 'denies a preempted CAS on a restored version without proof',
    edits: [
      {
        file: 'src/server/coordinator/cas/conditional-core.js',
        find: 'if (expectsStaleVersion(change, base.version, this.#clocks.versionBaseline))',
        replace: `if (expectsStaleVersion(change, base.version, this.#clocks.versionBaseline))
          return this.#evaluate(base);
          if (false)`,
      },
    ],
    test: [
      'test/simulation/scenarios/backup/restored-versions.slow.test.js',
      'never deny a preempted CAS',
    ],
    isRare: true,
  },
  {
    name: 'rejects the rest of a restore after a GC round',
    edits: [
      {
        file: 'src/server/handlers/import-handler.js',
        find: 'named === clusterId',
        replace: 'true',
      },
    ],
    test: [
      'test/simulation/scenarios/backup/restores-during-gc.slow.test.js',
      'keeps the order of several files',
    ],
    isRare: true,
  },
  {
    name: 'restores a snapshot with a corrupt ring file under the first ring',
    edits: [
      {
        file: 'src/server/storage/directory/snapshot.js',
        find: 'ringFormat, ringPath)?.state',
        replace: 'ringFormat, ringPath)?.state ?? noStoredRing',
      },
    ],
    test: [
      'test/unit/server/storage/directory/snapshot.test.js',
      'not restored with the first ring',
    ],
  },
  {
    name: 'serves from an empty directory after a restore',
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
    test: [
      'test/simulation/scenarios/backup/missing-snapshots.test.js',
      'serves no read from its empty directory',
    ],
    isRare: true,
  },
  {
    name: 'has no baseline on a node that is restored without a snapshot',
    edits: [
      {
        file: 'src/server/peers/identity/cluster-joining.js',
        find: 'await ring.setBaseline(identity.versionBaseline);',
        replace:
          'if (!(this.#isRestoring && ownData.origin.isRebuilding)) await ring.setBaseline(identity.versionBaseline);',
      },
    ],
    test: ['test/simulation/scenarios/backup/missing-snapshots.test.js', 'issues versions above'],
    isRare: true,
  },
];
