/** Mutants of exports of one instant. */
import type { Profile } from '../simulator/profile.ts';
import type { Edit, Mutant, ScenarioMutant } from './mutant.ts';
import { brief, lossy, withCuts } from './profiles.ts';

const replica = 'src/server/replica/replica-views.js';
const coordinator = 'src/server/coordinator/list/export-views.js';
const faultsTest = 'test/simulation/scenarios/backup/export-faults.test.js';
const instantTest = 'test/simulation/scenarios/backup/export-instant.test.js';

/** Ordered writes to many keys, which different nodes hold. */
const exporting: Partial<Profile> = {
  ...brief,
  nodes: 6,
  keys: [7, 8, 70, 130, 200, 255, 0],
  exporters: 2,
  durationMs: 3_000,
  clients: 6,
  writes: 0.8,
  deletes: 0,
  delayMsMax: 3,
  flushMsMax: 1,
};

const noHold: Edit = { file: replica, find: 'hold === undefined ||', replace: 'true ||' };

export const exportMutants: readonly Mutant[] = [
  {
    name: 'exports without holding back replies',
    // Without the audit of the hold, only the clients' history can show the bug.
    edits: [
      noHold,
      { file: 'test/support/audits/protocol-audit.js', find: 'new ViewAudit(),', replace: '' },
    ],
    profile: exporting,
  },
  {
    name: 'holds back only the replies to writes for an export',
    edits: [{ ...noHold, replace: 'hold === undefined || reply.record !== undefined ||' }],
    profile: exporting,
  },
  {
    name: 'exports without saving earlier records',
    edits: [{ file: replica, find: 'view.saved.set(mapKey, row);', replace: '' }],
    profile: exporting,
  },
  {
    name: 'exports from a minority of the views',
    edits: [
      {
        file: coordinator,
        find: "level: 'QUORUM'",
        replace: "level: 'ONE'",
      },
    ],
    profile: { ...withCuts, keys: [7, 8, 70, 130, 200], clients: 4, mode: 'NONE', exporters: 3 },
  },
  {
    name: 'opens a view with a key in doubt',
    mode: 'dense',
    edits: [{ file: replica, find: 'storage.proposals.doubtedCount > 0', replace: 'false' }],
    profile: { ...lossy, exporters: 3 },
  },
];

const purgeTest = [instantTest, 'keeps a tombstone that GC purges during the scan'] as const;

export const exportScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'keeps a view whose hold has expired',
    edits: [
      {
        file: replica,
        find: "holdMsMax, () => this.#drop(id, 'slow')",
        replace: 'holdMsMax, () => this.#release(id)',
      },
    ],
    test: [faultsTest, 'the pause at the start of the export took too long'],
  },
  {
    name: 'exports from a view that opened after the instant',
    edits: [{ file: coordinator, find: "this.#drop(node, 'slow');", replace: ';' }],
    test: [faultsTest, 'does not read a view that opened after the instant'],
  },
  {
    name: 'purges a tombstone without saving it for an export',
    edits: [
      {
        file: 'src/server/storage/records/durable-storage.js',
        find: 'for (const { key } of keyed)\n            this.beforeChange?.(key);',
        replace: '',
      },
    ],
    test: purgeTest,
  },
  {
    name: 'exports with the current GC thresholds',
    edits: [
      {
        file: 'src/server/replica/replica-slices.js',
        find: 'view?.thresholds.of(token) ?? ',
        replace: '',
      },
    ],
    test: purgeTest,
  },
  {
    name: 'keeps its views when tokens move',
    edits: [{ file: replica, find: "this.#dropAll('moved');", replace: ';' }],
    test: [faultsTest, 'the ring changed'],
  },
  {
    name: 'sends held replies with their old clock readings',
    edits: [{ file: replica, find: '{ ...reply, clockMs }', replace: 'reply' }],
    test: [instantTest, 'does not make other writes fail with CLOCK_SKEW'],
  },
  {
    name: 'pauses for one export right after another',
    edits: [{ file: 'src/server/protocol/view-messages.js', find: '9 * ', replace: '0 * ' }],
    test: [instantTest, 'takes under a tenth of the time'],
  },
  {
    name: 'keeps the saved records that an export has passed',
    edits: [{ file: replica, find: "editRange('', start,", replace: "editRange('', ''," }],
    test: [instantTest, 'frees the saved records that its scan has passed'],
  },
];
