/** Mutants that act on state before it is durable. */
import type { Mutant, ScenarioMutant } from './mutant.ts';
import { brief, busy, withKills } from './profiles.ts';

const shortcutsTest = 'test/simulation/scenarios/cas/paxos-shortcuts.test.js';
const acceptor = 'src/server/replica/key-acceptor.js';

export const durabilityMutants: readonly Mutant[] = [
  {
    name: 'acknowledges before the flush',
    edits: [
      {
        file: 'src/server/storage/records/record-writer.js',
        find: 'await (flushes.size === 1 ? first : Promise.all(flushes));',
        replace: 'Promise.all(flushes).catch(() => undefined);',
      },
    ],
    profile: { ...withKills, faultKinds: ['kill-all'] },
  },
  {
    name: 'acknowledges a superseded write before the newer version is durable',
    edits: [
      {
        file: 'src/server/storage/records/record-writer.js',
        find: 'flushes.add(flight.flushed);',
        replace: ';',
      },
    ],
    profile: { ...brief, flushMsMax: 25, clients: 24 },
  },
  {
    name: 'ignores unflushed writes when comparing versions',
    edits: [
      {
        file: 'src/server/storage/records/record-writer.js',
        find: 'known.flight?.version ?? this.#versionToExceed(key, known, record.version)',
        replace: 'this.#versionToExceed(key, known, record.version)',
      },
      {
        // The assertion would otherwise reject the older write.
        file: 'src/server/storage/records/record-writer.js',
        find: 'compareVersions(known.flight?.version, record.version) < 0',
        replace: 'true',
      },
    ],
    profile: { ...busy, flushMsMax: 25, clients: 24 },
  },
];

export const durabilityScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'acknowledges a repeated accept before the fsync of the first',
    edits: [
      { file: acceptor, find: 'return storage.accepting(key, record.version);', replace: '' },
    ],
    test: [shortcutsTest, 'votes only once its proposal is durable'],
  },
  {
    name: 'skips the fsync of a decisive accept under a new ballot',
    edits: [
      { file: acceptor, find: 'compareVersions(before?.ballot, ballot) === 0', replace: 'true' },
    ],
    test: [shortcutsTest, 'persists the new ballot'],
  },
  {
    name: 'acknowledges a proposal before it is durable',
    edits: [
      {
        file: acceptor,
        find: 'this.#persist(request),',
        replace: '(this.#persist(request), undefined),',
      },
    ],
    test: [
      'test/unit/server/replica/key-acceptor.test.js',
      'acknowledges a proposal only when it is durable',
    ],
  },
  {
    name: 'forgets what it has promised when it restarts',
    edits: [
      {
        file: 'src/server/storage/records/promised-ballots.js',
        find: "this.#all = { clock: this.#durable, node: '' };",
        replace: "this.#all = { clock: 0n, node: '' };",
      },
    ],
    test: ['test/unit/server/storage/records/votes.test.js', 'are acknowledged only once durable'],
  },
  {
    name: 'ignores a failed flush',
    edits: [
      {
        file: 'src/server/storage/tables/group-commit.js',
        find: 'for (const { reject } of group)\n                    reject(error);',
        replace: 'for (const { resolve } of group)\n                    resolve();',
      },
    ],
    test: ['test/unit/server/storage/tables/group-commit.test.js', 'are rejected on a full disk'],
    isRare: true,
  },
  {
    name: 'serves reads after a restart that may have lost a visible write',
    edits: [
      {
        file: 'src/server/replica/request-router.js',
        find: 'if (isCounted && this.#context.storage.proposals.isDoubted(request.key))',
        replace: 'if (false)',
      },
    ],
    test: ['test/unit/server/replica/key-acceptor.test.js', 'may be stale after a restart'],
    isRare: true,
  },
  {
    name: 'evaluates conditions after a restart that may have lost a visible write',
    edits: [
      {
        file: 'src/server/replica/key-acceptor.js',
        find: 'if (condition && storage.proposals.isDoubted(key))',
        replace: 'if (false)',
      },
    ],
    test: ['test/unit/server/replica/key-acceptor.test.js', 'may be stale after a restart'],
    isRare: true,
  },
  {
    name: 'trusts its records after a restart without Paxos repair',
    edits: [
      {
        file: 'src/server/repair/paxos-repair.js',
        find: 'const newest = await finish(key);',
        replace: 'const newest = undefined;',
      },
    ],
    test: [
      'test/simulation/scenarios/cas/conditional-writes.slow.test.js',
      'survives a crash of all replicas',
    ],
    isRare: true,
  },
  {
    name: 'relies on a journal frame that the previous process has not flushed',
    edits: [
      {
        file: 'src/server/storage/directory/open-directory.js',
        find: 'await found.tables.flushRecovered();',
        replace: '',
      },
    ],
    test: ['test/unit/server/storage/directory/open-directory.test.js', 'process has recovered it'],
  },
  {
    name: "leaves a commit of LMDB in the drive's cache on macOS",
    edits: [
      {
        file: 'src/server/storage/tables/lmdb-tables.js',
        find: 'await this.#fileToFlush?.flush();',
        replace: '',
      },
    ],
    test: [
      'test/unit/server/storage/tables/lmdb-tables.test.js',
      'flushes the drive after a commit',
    ],
  },
  {
    name: 'relies on a state file that the previous process has not flushed',
    edits: [
      {
        file: 'src/server/storage/directory/open-directory.js',
        find: 'await found.stateFile.flush();',
        replace: '',
      },
    ],
    test: [
      'test/unit/server/storage/directory/open-directory.test.js',
      'once the next process has read it',
    ],
    isRare: true,
  },
];
