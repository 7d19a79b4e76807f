import type { Mode } from '../simulation/modes.ts';
import type { Profile } from '../simulation/profile.ts';

/**
 * Bugs that could be in the product, each as a change of a line or two of the compiled code. The
 * simulator has to find every one; a bug that it does not find would be a hole in its checks.
 */
export interface Mutant {
  /** What the broken cluster does. */
  readonly name: string;
  readonly edits: readonly Edit[];
  /** `safety` by default. */
  readonly mode?: Mode | undefined;
  /** The scenario in which it shows. */
  readonly profile: Partial<Profile>;
  /** Where the search begins: the seed that showed it last, for those that few seeds show. */
  readonly firstSeed?: number | undefined;
}

export interface Edit {
  /** Below the compiled folder. */
  readonly file: string;
  /** Occurs exactly once in the file. */
  readonly find: string;
  readonly replace: string;
}

const busy: Partial<Profile> = {
  nodes: 4,
  replicationFactor: 3,
  keys: [7],
  isMixed: false,
  clients: 12,
  durationMs: 3_000,
  restMsMax: 20,
  deletes: 0.2,
  expiring: 0,
  delayMsMax: 8,
  faults: 0,
};

const withKills: Partial<Profile> = {
  ...busy,
  flushMsMax: 25,
  faults: 6,
  faultKinds: ['kill', 'kill-all'],
  faultMsMax: 1_500,
};

export const withCuts: Partial<Profile> = {
  ...busy,
  faults: 6,
  faultKinds: ['isolate', 'cut', 'reset', 'pause'],
  faultMsMax: 1_500,
};

const withHints: Partial<Profile> = { ...withCuts, mode: 'HINTED-HANDOFF' };

/** The last write of a key is missed by a node, and nobody reads or writes it any more. */
const missedWrites: Partial<Profile> = {
  ...busy,
  mode: 'HINTED-HANDOFF',
  keys: [7, 8, 9, 10, 11, 12, 13],
  clients: 6,
  restMsMax: 200,
  durationMs: 2_000,
  faults: 4,
  faultKinds: ['isolate'],
  faultMsMax: 6_000,
};

const beyondTheLimit: Partial<Profile> = { ...missedWrites, hintLimits: { hintsPerTargetMax: 1 } };

/** So many keys that a stale replica is seldom healed by a read. */
const withLostDisk: Partial<Profile> = {
  ...missedWrites,
  mode: 'NONE',
  nodes: 3,
  keys: Array.from({ length: 60 }, (_, index) => index),
  restMsMax: 60,
  durationMs: 6_000,
  writes: 0.3,
  faults: 5,
  faultKinds: ['lose-disk', 'kill'],
  faultMsMax: 1_800,
};

const read = 'src/server/coordinator/quorum/read-core.js';
const write = 'src/server/coordinator/quorum/write-operation.js';
const storage = 'src/server/storage/records/durable-storage.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'takes one answer for a quorum',
    edits: [
      {
        file: 'src/model/consistency-level.js',
        find: 'return Math.floor(replicas / 2) + 1;',
        replace: 'return 1;',
      },
    ],
    profile: busy,
  },
  {
    name: 'answers a read with a version that one replica holds: no write-back',
    edits: [
      {
        file: read,
        find: 'if (!this.#plan.isLinearizable || this.#isHeldBy(this.#plan.quorums, newest)) {',
        replace: 'if (true) {',
      },
    ],
    profile: withCuts,
  },
  {
    name: 'is content with replicas that hold at least the version',
    edits: [
      {
        file: read,
        find: 'const holds = (node) => compareVersions(this.#held.get(node), version) === 0;',
        replace: 'const holds = (node) => this.#held.has(node);',
      },
    ],
    profile: withCuts,
  },
  {
    name: 'writes at QUORUM without asking for versions first',
    edits: [
      {
        file: write,
        find: 'if (!this.#plan.isLinearizable || this.#request.version !== undefined) {',
        replace: 'if (true) {',
      },
    ],
    profile: { ...busy, clockSkewMsMax: 240 },
  },
  {
    name: 'does not let its clock follow the versions that it was told',
    edits: [
      {
        file: write,
        find: '!hybridClock.observe(newestSeen.clock, realtimeMs)',
        replace: 'newestSeen.clock === 0n',
      },
      {
        file: 'src/server/replica/replica-writes.js',
        find: 'this.#context.hybridClock.observe(record.version.clock, realtimeMs);',
        replace: '',
      },
    ],
    profile: { ...busy, clockSkewMsMax: 240 },
  },
  {
    name: 'counts a hint as an acknowledgement',
    edits: [
      {
        file: write,
        find: 'this.#context.hints.keep(node, this.#plan.key, this.#record);',
        replace:
          'this.#context.hints.keep(node, this.#plan.key, this.#record);\n            this.#core.addStored(node, this.#record.version);',
      },
      {
        file: write,
        find: "this.#phase = 'store';",
        replace:
          "this.#phase = 'store'; this.#hintMissing((node) => !this.#plan.writable.includes(node));",
      },
      {
        file: 'src/server/coordinator/quorum/write-core.js',
        find: 'new QuorumTally(plan.quorums, plan.writable)',
        replace: 'new QuorumTally(plan.quorums, plan.replicas)',
      },
    ],
    profile: { ...withHints, nodes: 3, faults: 12, faultKinds: ['isolate', 'kill'] },
  },
  {
    name: 'counts one acknowledgement twice',
    edits: [
      {
        file: 'src/server/protocol/quorum-tally.js',
        find: 'if (count < required)',
        replace: 'if (count * 2 < required)',
      },
    ],
    profile: withCuts,
  },
  {
    name: 'counts a refusal as an acknowledgement',
    edits: [
      {
        file: write,
        find: 'this.#core.addRefused(node);',
        replace: 'this.#core.addStored(node, this.#record.version);',
      },
    ],
    profile: { ...busy, faults: 8, faultKinds: ['full', 'kill'], faultMsMax: 2_000 },
  },
  {
    name: 'says that a write was not applied when its link broke',
    edits: [
      {
        file: 'src/server/peers/open-requests.js',
        find: "this.end(id, isUnderWay ? { outcome: 'unknown', reason: 'link-broken' } : notSent);",
        replace: 'this.end(id, notSent);',
      },
    ],
    // With one replica a broken link is all that the coordinator learns.
    profile: { ...withCuts, replicationFactor: 1, nodes: 3, faultKinds: ['reset'], faults: 40 },
  },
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
    name: 'says "already newer" before that is on the disk',
    edits: [
      {
        file: 'src/server/storage/records/record-writer.js',
        find: 'flushes.add(flight.flushed);',
        replace: ';',
      },
    ],
    profile: { ...withKills, faultKinds: ['kill-all'], clients: 40 },
  },
  {
    name: 'compares with what is on the disk alone, and lowers versions in flight',
    edits: [
      {
        file: 'src/server/storage/records/record-writer.js',
        find: 'known.flight?.version ?? this.#versionToExceed(key, known, record.version)',
        replace: 'this.#versionToExceed(key, known, record.version)',
      },
    ],
    profile: { ...busy, flushMsMax: 25, clients: 24 },
  },
  {
    name: 'takes an older version in place of a newer one',
    edits: [
      {
        file: 'src/server/storage/records/record-writer.js',
        find: 'current !== undefined && compareVersions(current, record.version) >= 0',
        replace: 'current !== undefined && compareVersions(current, record.version) === 0',
      },
    ],
    profile: busy,
  },
  {
    name: 'takes part in a question for the newest clock that has left before',
    firstSeed: 420,
    edits: [
      {
        file: 'src/server/peers/open-requests.js',
        find: 'takeFrame(nowMs) {\n        this.#clockQuery = undefined;',
        replace: 'takeFrame(nowMs) {',
      },
    ],
    profile: { ...busy, clockSkewMsMax: 240, delayMsMax: 30 },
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
    profile: { ...withKills, faultKinds: ['kill-all'], clients: 40 },
  },
  {
    name: 'names the clock of the latest store, not the newest',
    edits: [
      {
        file: 'src/server/storage/records/newest-clock.js',
        find: 'this.#clock = laterClock(this.#clock, clock);',
        replace: 'this.#clock = laterClock(clock, 0n);',
      },
    ],
    profile: { ...busy, clockSkewMsMax: 240, keys: [7, 8] },
  },
  {
    name: 'deletes physically',
    edits: [
      {
        file: 'src/server/storage/records/record-writer.js',
        find: 'const value = encodeRecord(key, record);',
        replace: 'const value = record.value && encodeRecord(key, record);',
      },
    ],
    profile: withCuts,
  },
  {
    name: 'does not break ties between versions of two nodes',
    firstSeed: 4,
    edits: [
      {
        file: 'src/model/version.js',
        find: 'return left.node < right.node ? -1 : 1;',
        replace: 'return 0;',
      },
    ],
    profile: { ...busy, clients: 16, restMsMax: 5, durationMs: 1_000 },
  },
  {
    name: 'goes on after a flush that failed',
    edits: [
      {
        file: 'src/server/storage/tables/group-commit.js',
        find: 'for (const { reject } of group)\n                    reject(error);',
        replace: 'for (const { resolve } of group)\n                    resolve();',
      },
    ],
    profile: {
      ...busy,
      faults: 8,
      faultKinds: ['full', 'full', 'kill-all'],
      faultMsMax: 1_000,
      flushMsMax: 5,
    },
  },
  {
    name: 'forgets hints before they are delivered',
    firstSeed: 12,
    edits: [
      {
        file: 'src/server/hinted-handoff/hint-dispatcher.js',
        find: 'const reply = await askReplica(this.#context, this.#target, request);',
        replace:
          'backlog.hints.removeHint(this.#target, key, record.version);\n        const reply = await askReplica(this.#context, this.#target, request);',
      },
      {
        file: 'src/server/hinted-handoff/hint-dispatcher.js',
        find: 'return !this.#pause.isEnded && this.#context.replicas.takesWrites(this.#target);',
        replace: 'return !this.#pause.isEnded;',
      },
    ],
    profile: { ...missedWrites, faultKinds: ['isolate', 'kill'] },
  },
  {
    name: 'drops hints over the limit without a mark',
    firstSeed: 56,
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
    name: 'keeps no hint for a replica that did not answer in time',
    firstSeed: 14,
    edits: [
      {
        file: write,
        find: 'this.#hintMissing(() => true);\n        if (!this.#isAnswered) {',
        replace: 'if (!this.#isAnswered) {',
      },
    ],
    profile: {
      ...missedWrites,
      nodes: 3,
      timeoutsMs: [150],
      durationMs: 500,
      lingerMs: 8_000,
      faults: 2,
      faultMsMax: 12_000,
    },
  },
  {
    name: 'leaves no mark after an unclean stop',
    firstSeed: 48,
    edits: [
      {
        file: 'src/server/hinted-handoff/dirty-tokens.js',
        find: 'return this.mark(node, tokens);',
        replace: 'return tokens;',
      },
    ],
    profile: { ...withKills, mode: 'HINTED-HANDOFF', faultKinds: ['kill-all'] },
  },
  {
    name: 'ends DIRTY marks before anything was copied',
    firstSeed: 12,
    edits: [
      {
        file: 'src/server/hinted-handoff/repair-scheduler.js',
        find: 'const reply = await askReplica(this.#context, target, request);',
        replace: "const reply = { outcome: 'copying', isDone: true, request };",
      },
    ],
    profile: beyondTheLimit,
  },
  {
    name: 'copies no tombstones',
    firstSeed: 225,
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
    profile: { ...beyondTheLimit, deletes: 0.8, faults: 6 },
  },
  {
    name: 'compares replicas by their keys, whatever the versions',
    firstSeed: 530,
    edits: [
      {
        file: 'src/server/storage/records/version-sums.js',
        find: 'this.#hash(record, clockOffset,',
        replace: 'this.#hash(record, record.length,',
      },
    ],
    profile: beyondTheLimit,
  },
  {
    name: 'lets a node vote that has lost its disk',
    firstSeed: 6,
    edits: [
      {
        file: 'src/server/repair/rebuild.js',
        find: 'replica.setStatus({ servesReads: false });',
        replace: '',
      },
    ],
    profile: withLostDisk,
  },
  {
    name: 'answers for a damaged record as if there were none',
    firstSeed: 76,
    edits: [
      {
        file: 'src/server/storage/records/corrupt-keys.js',
        find: "if (this.has(key))\n            throw new QuorateError('RECORD_DAMAGED');",
        replace: '',
      },
      {
        file: storage,
        find: 'return decodeVersion(key, bytes) ?? this.#throwCorrupt(key);',
        replace: 'return decodeVersion(key, bytes);',
      },
      {
        file: storage,
        find: 'return decodeRecord(key, bytes) ?? this.#throwCorrupt(key);',
        replace: 'return decodeRecord(key, bytes);',
      },
    ],
    profile: { ...busy, faults: 30, faultKinds: ['damage', 'kill'], writes: 0.3, restMsMax: 100 },
  },
  {
    name: 'serves values that have expired',
    edits: [
      {
        file: 'src/server/coordinator/plan/expiry.js',
        find: 'return expireTimeMs <= realtimeMs - ',
        replace: 'return expireTimeMs < 0 * ',
      },
    ],
    profile: { ...busy, expiring: 0.5, ttlMsMax: 300, writes: 0.1 },
  },
  {
    name: 'forgets the deadline of a call',
    edits: [
      {
        file: write,
        find: 'deadlines.add(this, atMs)',
        replace: 'deadlines.add(this, atMs + 2 * this.#request.timeoutMs)',
      },
    ],
    profile: { ...withCuts, timeoutsMs: [500] },
  },
];

/** Conditional writes of few keys, by clients that often meet. */
const voting: Partial<Profile> = {
  ...busy,
  nodes: 3,
  conditional: 0.9,
  counters: 0,
  clients: 12,
  restMsMax: 60,
  deletes: 0.2,
  timeoutsMs: [150, 500],
  delayMsMax: 8,
  slowFrames: 0.02,
};

const votingWithCuts: Partial<Profile> = {
  ...voting,
  faults: 8,
  faultKinds: ['isolate', 'cut', 'reset', 'pause', 'kill'],
  faultMsMax: 600,
};

const votingWithKills: Partial<Profile> = {
  ...voting,
  conditional: 0.6,
  flushMsMax: 25,
  faults: 6,
  faultKinds: ['kill', 'kill-all'],
  faultMsMax: 600,
  watchers: 0,
};

const conditional = 'src/server/coordinator/cas/conditional-operation.js';
const prepare = 'src/server/coordinator/cas/prepare-core.js';
const voter = 'src/server/replica/key-acceptor.js';

/** Mistakes in the protocol of conditional writes. */
export const paxosMutants: readonly Mutant[] = [
  {
    name: 'gives every increment of a batch the final sum',
    edits: [
      {
        file: 'src/server/coordinator/cas/increment-batch.js',
        find: 'total - laterSum',
        replace: 'total',
      },
    ],
    profile: { ...voting, counters: 1, clients: 24, restMsMax: 5, timeoutsMs: [500] },
  },
  {
    name: 'gives a repeated request a new base although the first try may take effect',
    edits: [
      {
        file: conditional,
        find: 'core.step(this.#own?.version, ',
        replace: 'core.step(undefined, ',
      },
    ],
    profile: votingWithCuts,
  },
  {
    name: 'gives a conditional write a fresh version in place of the next',
    edits: [
      {
        file: conditional,
        find: 'version: versionAfter(base.version),',
        replace: 'version: { clock: made, node: this.#context.node, number: 1 },',
      },
    ],
    profile: voting,
  },
  {
    name: 'answers a conditional write from the last one though it came after that',
    edits: [
      {
        file: 'src/server/coordinator/cas/reject-from-last-write.js',
        find: 'arrival > shownAt ||',
        replace: 'false ||',
      },
    ],
    profile: voting,
  },
  {
    name: 'answers a conditional write from the last one though a put has overtaken that',
    edits: [{ file: conditional, find: 'if (isNewest)', replace: 'if (true)' }],
    firstSeed: 304,
    profile: voting,
  },
  {
    name: 'does not finish first what another one has begun',
    edits: [
      {
        file: prepare,
        find: 'if (inherited && compareVersions(inherited.record.version, base.version) > 0) {',
        replace: 'if (false) {',
      },
    ],
    profile: votingWithCuts,
  },
  {
    name: 'says "applied" before a majority has stored it',
    firstSeed: 221,
    edits: [
      {
        file: conditional,
        find: 'store.start(stored);',
        replace:
          'store.start(stored); if (this.#isOwn(record) && isOpen()) this.#succeed(record, undefined);',
      },
    ],
    profile: votingWithCuts,
  },
  {
    name: 'tells a replica that its vote decides although this node has not accepted',
    edits: [
      {
        file: 'src/server/coordinator/cas/acceptance.js',
        find: 'this.#hasOwn && this.#decides(node);',
        replace: 'this.#decides(node);',
      },
    ],
    firstSeed: 250,
    profile: { ...votingWithCuts, conditional: 0.5 },
  },
  {
    name: 'accepts under a ballot below the one it has promised',
    firstSeed: 5,
    edits: [{ file: voter, find: 'if (!mayAccept(promised, ballot))', replace: 'if (false)' }],
    profile: votingWithCuts,
  },
  {
    name: 'lets reads see what is only accepted',
    edits: [
      {
        file: 'src/server/replica/replica-reads.js',
        find: 'const record = this.#visible(token, this.#storage.get(key));',
        replace:
          'const record = this.#storage.proposalOf(key)?.record ?? this.#visible(token, this.#storage.get(key));',
      },
    ],
    profile: votingWithCuts,
  },
  {
    name: 'accepts where it holds something newer',
    firstSeed: 155,
    edits: [
      {
        file: voter,
        find: 'if (compareVersions(newest, record.version) >= 0)',
        replace: 'if (newest === record)',
      },
    ],
    profile: { ...votingWithCuts, conditional: 0.5 },
  },
  {
    name: 'takes an earlier try for dead because something newer is there',
    edits: [
      {
        file: prepare,
        find: 'return this.#resolve(own, fate, answers) ?? ',
        replace: 'return ',
      },
    ],
    profile: votingWithCuts,
  },
  {
    name: 'answers reads after a restart although it may have shown something newer before',
    firstSeed: 18,
    edits: [
      {
        file: 'src/server/replica/request-router.js',
        find: 'if (isCounted && this.#context.storage.isDoubted(request.key))',
        replace: 'if (false)',
      },
    ],
    profile: votingWithKills,
  },
  {
    name: 'judges a condition after a restart by what may be older than it has shown',
    firstSeed: 45,
    edits: [
      { file: voter, find: 'if (condition && storage.isDoubted(key))', replace: 'if (false)' },
    ],
    profile: votingWithKills,
  },
  {
    name: 'trusts what it holds after a restart before its votes are finished',
    edits: [
      {
        file: 'src/server/repair/paxos-repair.js',
        find: 'const newest = await finish(key);',
        replace: 'const newest = undefined;',
      },
    ],
    profile: votingWithKills,
  },
];

/** Bugs of which a scenario of their own tells; a random history meets them too seldom. */
export interface ScenarioPlant {
  readonly name: string;
  readonly edits: readonly Edit[];
  /** The compiled file, and the words of the test in it that fails. */
  readonly test: readonly [file: string, words: string];
}

export const scenarioPlants: readonly ScenarioPlant[] = [
  {
    name: 'overlooks the second part of a range that differs',
    edits: [
      {
        file: 'src/server/repair/range-comparison.js',
        find: 'if (!this.#isSame(part, digest))',
        replace: 'if (differing.length === 0 && !this.#isSame(part, digest))',
      },
    ],
    test: [
      'test/server/repair/range-comparison.test.js',
      'finds every missing or stale key on either side',
    ],
  },
  {
    name: 'compares with digests from before the copy began',
    edits: [
      {
        file: 'src/server/storage/records/shared-digests.js',
        find: 'cached.number >= firstNumber',
        replace: 'cached.number > 0',
      },
    ],
    test: ['test/server/repair/copy-rounds.test.js', 'deliver all earlier writes to every node'],
  },
  {
    name: 'takes a copy for whole that has joined another one halfway',
    edits: [
      {
        file: 'src/server/repair/copy-rounds.js',
        find: 'round.start = start;',
        replace: 'round.start = new Uint8Array();',
      },
    ],
    test: [
      'test/server/repair/copy-rounds.test.js',
      'covers the keys that the scan passed before a round joined',
    ],
  },
  {
    name: 'takes an earlier try for dead while its last votes are under way',
    edits: [{ file: prepare, find: "(isLost && known === 'acc", replace: "(known === 'acc" }],
    test: [
      'test/server/coordinator/cas/prepare-core.test.js',
      'reevaluates if it was accepted only under lost ballots',
    ],
  },
  {
    name: 'acknowledges a proposal before it is on the disk',
    edits: [
      {
        file: voter,
        find: 'storage.propose(key, proposal),',
        replace: '(storage.propose(key, proposal), undefined),',
      },
    ],
    test: [
      'test/server/replica/key-acceptor.test.js',
      'acknowledges a proposal only when it is durable',
    ],
  },
  {
    name: 'says that a condition does not hold for what no majority has',
    edits: [
      {
        file: conditional,
        find: 'return this.#read((result) => this.#onRead(result));\n        this.#isInsisting = true;',
        replace:
          'return this.#end({ isApplied: false, current: { record: base.record, expireTimeMs: undefined, explanation: undefined } });\n        this.#isInsisting = true;',
      },
    ],
    test: [
      'test/server/coordinator/cas/conditional-operation.test.js',
      'completes a partial write before it reports',
    ],
  },
  {
    name: 'rebuilds a disk from one other replica',
    edits: [
      {
        file: 'src/server/repair/rebuild.js',
        find: 'if (this.#pendingSources().length > 0)',
        replace: 'if (this.#pendingSources().length === this.#sources.size)',
      },
      {
        file: 'src/server/repair/rebuild.js',
        find: 'for (const source of this.#pendingSources()) {',
        replace: 'for (const source of this.#pendingSources().slice(0, 1)) {',
      },
    ],
    test: [
      'test/scenarios/lost-disk.slow.test.js',
      'holds what only one of the other replicas has',
    ],
  },
  {
    name: 'begins to rebuild while requests may count what was lost',
    edits: [
      {
        file: 'src/server/repair/rebuild.js',
        find: 'const beginMs = clock.monotonicMs() + requestLifeMsMax;',
        replace: 'const beginMs = clock.monotonicMs();',
      },
    ],
    test: ['test/scenarios/lost-disk.slow.test.js', 'does not copy while requests may live'],
  },
  {
    name: 'lets tombstones go before all replicas have copied',
    edits: [
      {
        file: 'src/server/gc/tombstone-gc.js',
        find: 'if (!(await this.#copyAll(replicas, tokens, round)))',
        replace: 'if (replicas.length === 0)',
      },
    ],
    test: ['test/scenarios/tombstones.test.js', 'stay while a replica cannot tell what it holds'],
  },
  {
    name: 'stores after the deadline, as a coordinator that was paused',
    edits: [
      {
        file: 'src/server/coordinator/quorum/write-operation.js',
        find: 'return this.#context.clock.monotonicMs() >= this.#deadlineMs;',
        replace: 'return false;',
      },
    ],
    test: ['test/scenarios/held-up.test.js', 'answers a put at QUORUM WRITE_TIMEOUT'],
  },
  {
    name: 'sends again what was under way when its link broke',
    edits: [
      {
        file: 'src/server/peers/open-requests.js',
        find: "this.end(id, isUnderWay ? { outcome: 'unknown', reason: 'link-broken' } : notSent);",
        replace: 'if (isUnderWay) this.#queue.push(id);\n            else this.end(id, notSent);',
      },
    ],
    test: [
      'test/server/peers/peer-link-requests.test.js',
      'never resends a request after reconnecting',
    ],
  },
  {
    name: 'knows a node that came back by its name alone',
    edits: [
      {
        file: 'src/server/membership/membership.js',
        find: 'this.#known.get(node) === incarnation)',
        replace: 'this.#known.get(node) !== undefined)',
      },
    ],
    test: ['test/server/membership/membership.test.js', 'tells of each new incarnation once'],
  },
  {
    name: 'repairs only what a read has met',
    edits: [
      {
        file: 'src/server/coordinator/read-repair/read-repair.js',
        find: 'this.#compare(node, comparison);',
        replace: ';',
      },
    ],
    test: ['test/scenarios/healing.test.js', 'heals a restarted node by one read'],
  },
  {
    name: 'does not follow a replica that is ahead of what was read',
    edits: [
      {
        file: 'src/server/coordinator/read-repair/read-repair.js',
        find: 'this.#compare(other, followUp);',
        replace: ';',
      },
    ],
    test: ['test/scenarios/healing.test.js', 'heals the stale replica that answered itself'],
  },
  {
    name: 'takes a version from the future on the word of one message',
    edits: [
      {
        file: 'src/server/replica/replica-writes.js',
        find: 'isSuspect ? this.#fetchInstead(request) :',
        replace: '',
      },
    ],
    test: ['test/scenarios/false-messages.test.js', 'from a year ahead freezes no key'],
  },
  {
    name: 'ends a node on the word of one message',
    edits: [
      {
        file: 'src/server/node/engine-parts.js',
        find: 'compareFloors: () => thresholdExchange.verify(),',
        replace: 'compareFloors: async () => onOutdated(),',
      },
    ],
    test: ['test/scenarios/false-messages.test.js', 'with a floor far in the future ends no node'],
  },
  {
    name: 'serves whoever says that he is a node',
    edits: [
      { file: 'src/server/peers/link-set.js', find: 'if (isOwn)', replace: 'if (isOwn || true)' },
    ],
    test: [
      'test/server/peers/link-set.test.js',
      'serves a caller only after the named node confirms',
    ],
  },
  {
    name: 'takes an old copy of a disk for the disk, once it was started often enough',
    edits: [
      {
        file: 'src/server/peers/data-history.js',
        find: '!marks.includes(mark)',
        replace: '(marks.at(-1) ?? 0n) < mark',
      },
    ],
    test: ['test/server/peers/data-history.test.js', 'is stale without the latest mark'],
  },
  {
    name: 'founds a cluster while one that may have an identity is away',
    edits: [
      {
        file: 'src/server/peers/cluster-founding.js',
        find: 'missing.length > 0',
        replace: 'false',
      },
    ],
    test: [
      'test/server/peers/cluster-founding.test.js',
      'is not regenerated while a node that may',
    ],
  },
  {
    name: 'finishes any proposal, not the one with the greatest ballot',
    edits: [
      {
        file: 'src/server/paxos/proposer.js',
        find: 'isSucceededBy(this.#latest, accepted, this.#order)',
        replace: 'true',
      },
    ],
    test: ['test/server/paxos/paxos.test.js', 'inherits the value with the greatest ballot'],
  },
  {
    name: 'counts the answer of a replica where the condition does not hold as a promise',
    edits: [{ file: voter, find: 'isPromised: false,', replace: 'isPromised: true,' }],
    test: ['test/server/replica/key-acceptor.test.js', 'returns its record without a promise'],
  },
  {
    name: 'answers a conditional write from the last one though it came after others had seen that',
    edits: [
      {
        file: 'src/server/coordinator/cas/cas-scheduler.js',
        find: 'if (!isStored)',
        replace: 'if (true)',
      },
    ],
    test: [
      'test/server/coordinator/cas/conditional-operation.test.js',
      'after the last write became visible',
    ],
  },
  {
    name: 'leaves no mark where a replica may have stored what nobody else has heard of',
    edits: [
      {
        file: 'src/server/coordinator/cas/cas-scheduler.js',
        find: 'if (doubts > 0)',
        replace: 'if (false)',
      },
    ],
    test: [
      'test/server/coordinator/cas/conditional-operation.test.js',
      'if the decisive reply is lost',
    ],
  },
  {
    name: 'retries a member of a batch under the request id of the batch',
    edits: [
      {
        file: 'src/server/coordinator/cas/cas-scheduler.js',
        find: 'resumeMember(write)',
        replace: 'write',
      },
    ],
    test: ['test/scenarios/hot-keys.test.js', 'applied exactly once'],
  },
  {
    name: 'lets one vote decide long after it was asked for',
    edits: [{ file: voter, find: '&& !isLate', replace: '' }],
    test: ['test/server/replica/key-acceptor.test.js', 'unless the request is too old'],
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
    test: ['test/server/storage/records/votes.test.js', 'are acknowledged only once durable'],
  },
  {
    name: 'rebuilds a disk without what the others have accepted',
    edits: [
      {
        file: 'src/server/repair/rebuild.js',
        find: 'await streamer.copyProposals(source, tokens)',
        replace: '0n',
      },
    ],
    test: ['test/server/repair/rebuild.test.js', 'copies accepted proposals before records'],
  },
  {
    name: 'forgets values that have expired by the clock of one replica',
    edits: [
      {
        file: 'src/server/replica/replica-reads.js',
        find: 'return isAbsentBefore(record, this.#floors.gcThresholdOf(token));',
        replace: 'return (record.value?.expireTimeMs ?? Infinity) < this.#clock.realtimeMs();',
      },
    ],
    test: ['test/server/replica/replica.test.js', 'expired below the threshold as absent'],
  },
  {
    name: 'raises floors before all have what was stored until the last seal',
    edits: [
      {
        file: 'src/server/gc/tombstone-gc.js',
        find: 'if (isSealed && (await this.#broadcast(replicas, settle)) !== undefined)',
        replace: 'if (isSealed)',
      },
    ],
    test: ['test/scenarios/reclaim-rounds.test.js', 'loses none of them'],
  },
  {
    name: 'does not note what is stored while it copies',
    edits: [
      {
        file: 'src/server/gc/gc-participant.js',
        find: 'round.trackedKeys.push(bytesToMapKey(key));',
        replace: '',
      },
    ],
    test: ['test/scenarios/reclaim-rounds.test.js', 'loses none of them'],
  },
  {
    name: 'names what is not on the disk yet',
    edits: [
      {
        file: 'src/server/gc/gc-participant.js',
        find: 'await floors.flushBarrier();',
        replace: '',
      },
    ],
    test: ['test/server/gc/gc-participant.test.js', 'lists only durable writes'],
  },
  {
    name: 'cannot tell what became of a create that a floor has passed',
    edits: [
      {
        file: 'src/server/replica/key-acceptor.js',
        find: 'const isForgone =',
        replace: 'const isForgone = false &&',
      },
    ],
    test: ['test/scenarios/reclaim-rounds.test.js', 'no create fails'],
  },
  {
    name: 'refuses creates until a node is back that died after a seal',
    edits: [
      {
        file: 'src/server/gc/tombstone-gc.js',
        find: "const end = { operation: 'end-reclaim', round };",
        replace: "const end = { operation: 'read-floors' };",
      },
    ],
    test: ['test/scenarios/reclaim-rounds.test.js', 'when replica1 dies'],
  },
  {
    name: 'refuses creates until the leader of a round is back',
    edits: [
      {
        file: 'src/server/gc/gc-participant.js',
        find: 'if (floors.length === asked.length)',
        replace: 'if (false)',
      },
    ],
    test: ['test/scenarios/reclaim-rounds.test.js', 'when replica0 dies'],
  },
  {
    name: 'takes its seal back although another replica has raised its floor',
    edits: [
      {
        file: 'src/server/gc/gc-participant.js',
        find: 'floors.some((theirs) => theirs.of(token) >= round.clock)',
        replace: 'false',
      },
    ],
    test: ['test/server/gc/gc-participant.test.js', 'raises its threshold after a leader timeout'],
  },
  {
    name: 'drops values as soon as they expire',
    edits: [
      {
        file: 'src/server/gc/gc-scan.js',
        find: ' - requestLifeMsMax - clockDriftMsMax',
        replace: '',
      },
    ],
    test: ['test/scenarios/expired-values.test.js', 'while any request may show it'],
  },
];

/** The checks of histories, switched off. */
export const blindness: readonly Edit[] = [
  {
    file: 'test/simulation/run-seed.js',
    find: '...problemsOf(calls, { isDiskLost })',
    replace: '...[]',
  },
  {
    file: 'test/simulation/run-seed.js',
    find: 'const isSound = problems.length === 0;',
    replace: 'const isSound = false;',
  },
];
