import type { Profile } from '../simulator/profile.ts';
import type { Mutant, ScenarioMutant } from './mutant.ts';
import { clientsOnly } from './profiles.ts';

const journal = 'src/server/storage/tables/journal.js';
const journaledTables = 'src/server/storage/tables/journaled-tables.js';
const replay = 'changes.push(...frame.changes);';
const checksumTest = 'if (recordChecksum(owner, frame, 4) !== frame.readUInt32LE(0))';
const checkpointWrite =
  'await this.#base.write([...changes, ...others, ...checkpointChanges(newest)]);';

/** A single node has no replica to make up for what its storage loses. */
const alone: Partial<Profile> = {
  nodes: 1,
  keys: [7, 8, 70],
  isMixed: false,
  clients: 6,
  durationMs: 6_000,
  restMsMax: 100,
  writes: 0.5,
  conditional: 0,
  counters: 0,
  expiring: 0,
  listers: 0,
  watchers: 0,
  flushMsMax: 25,
  faults: 6,
  faultKinds: ['kill'],
  faultMsMax: 300,
};

/** Bugs in the journal, the memtable and checkpoints. They also prove that seeds reach those paths. */
export const storageMutants: readonly Mutant[] = [
  {
    name: 'acknowledges a write before its journal frame is durable',
    edits: [
      {
        file: journal,
        find: 'await this.#file.write(frame',
        replace: 'void this.#file.write(frame',
      },
    ],
    profile: alone,
  },
  {
    name: 'does not replay its journal',
    edits: [{ file: journal, find: replay, replace: '' }],
    profile: alone,
  },
  {
    name: 'replays only the first lap of its journal',
    edits: [{ file: journal, find: replay, replace: `if (frame.page < pages) ${replay}` }],
    profile: { ...alone, flushMsMax: 1, restMsMax: 20 },
  },
  {
    name: 'discards its whole journal if the last frame is torn',
    edits: [
      {
        file: journal,
        find: checksumTest,
        replace: `${checksumTest} return { page, pages: 1, skipped: 0, isTorn: true }; if (false)`,
      },
      {
        file: journal,
        find: replay,
        replace: `if (frame.isTorn) changes.length = 0; else ${replay}`,
      },
    ],
    profile: { ...alone, faultKinds: ['stall'] },
  },
  {
    name: 'empties its memtable before the checkpoint commits',
    edits: [
      {
        file: journaledTables,
        find: checkpointWrite,
        replace: `for (const memtable of this.#memtables.values()) memtable.dropFrozen(); ${checkpointWrite}`,
      },
    ],
    profile: alone,
  },
  {
    name: 'lets the memtable overwrite a commit that bypasses the journal',
    edits: [
      { file: journaledTables, find: '...changes, ...others,', replace: '...others, ...changes,' },
    ],
    profile: { ...alone, ...clientsOnly, faults: 16, faultKinds: ['low-space'], faultMsMax: 1_000 },
  },
];

export const storageScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'releases journal frames before the checkpoint commits',
    edits: [
      {
        file: journaledTables,
        find: checkpointWrite,
        replace: `this.#journal.release(newest); ${checkpointWrite}`,
      },
    ],
    test: ['test/unit/server/storage/tables/journaled-tables.test.js', 'during a slow checkpoint'],
  },
  {
    name: 'shows part of a commit that bypasses the journal',
    edits: [{ file: journaledTables, find: 'this.#maskUntilCommitted(others);', replace: '' }],
    test: [
      'test/unit/server/storage/tables/journaled-tables.test.js',
      'never hides both a proposal',
    ],
  },
  {
    name: 'reports a failed journal write as a full disk',
    edits: [
      {
        file: 'src/server/storage/tables/group-commit.js',
        find: ' && thrown === this.#error',
        replace: '',
      },
    ],
    test: ['test/unit/server/storage/tables/journaled-tables.test.js', 'the disk filled meanwhile'],
  },
  {
    name: 'does not make the removal of its creation marker durable',
    edits: [
      {
        file: 'src/server/storage/directory/files.js',
        find: 'files.remove(join(directory, creatingFileName));',
        replace: 'return files.remove(join(directory, creatingFileName));',
      },
    ],
    test: ['test/simulation/scenarios/membership/interrupted-starts.slow.test.js', 'a first start'],
  },
  {
    name: 'changes a record whose transaction has begun',
    edits: [
      {
        file: 'src/server/storage/records/record-writer.js',
        find: 'flight.waiting = undefined;',
        replace: ';',
      },
    ],
    test: [
      'test/unit/server/storage/records/in-flight.test.js',
      'coalesces queued writes of one key',
    ],
    isRare: true,
  },
  {
    name: 'reports the timestamp of the last write instead of the highest',
    edits: [
      {
        file: 'src/server/storage/records/newest-clock.js',
        find: 'this.#clock = laterClock(this.#clock, clock);',
        replace: 'this.#clock = laterClock(clock, 0n);',
      },
    ],
    test: [
      'test/simulation/scenarios/quorum/write-acknowledgements.test.js',
      'replaces a put from a fast clock',
    ],
    isRare: true,
  },
  {
    name: 'treats a corrupt record as absent',
    edits: [
      {
        file: 'src/server/storage/records/corrupt-keys.js',
        find: "if (this.has(key))\n            throw new QuorateError('RECORD_DAMAGED');",
        replace: '',
      },
      {
        file: 'src/server/storage/records/durable-storage.js',
        find: 'return decodeVersion(key, bytes) ?? this.#throwCorrupt(key);',
        replace: 'return decodeVersion(key, bytes);',
      },
      {
        file: 'src/server/storage/records/durable-storage.js',
        find: 'return decodeRecord(key, bytes) ?? this.#throwCorrupt(key);',
        replace: 'return decodeRecord(key, bytes);',
      },
    ],
    test: [
      'test/simulation/scenarios/storage/corruption.long.test.js',
      'are never served or treated as absent',
    ],
    isRare: true,
  },
];
