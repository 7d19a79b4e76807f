import type { Mode } from '../simulation/modes.ts';
import type { Profile } from '../simulation/profile.ts';

/**
 * A plausible bug, injected by editing a line or two of compiled code. The simulator must detect
 * every mutant: a survivor reveals a gap in its checks.
 */
export interface Mutant {
  /** What the broken cluster does. */
  readonly name: string;
  readonly edits: readonly Edit[];
  /** `safety` by default. */
  readonly mode?: Mode | undefined;
  /** Settings under which at least one seed in five exposes the bug. The search starts at 0. */
  readonly profile: Partial<Profile>;
}

export interface Edit {
  /** Relative to the build output directory. */
  readonly file: string;
  /** Occurs exactly once in the file. */
  readonly find: string;
  readonly replace: string;
}

/** Disables the costly parts of a run that a seed might otherwise add. */
export const clientsOnly: Partial<Profile> = {
  lockers: 0,
  listers: 0,
  watchers: 0,
  hasZookeeper: false,
};

const busy: Partial<Profile> = {
  ...clientsOnly,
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

/** One second of unconditional calls on a healthy cluster. */
export const brief: Partial<Profile> = {
  ...busy,
  nodes: 3,
  durationMs: 1_000,
  lingerMs: 0,
  writes: 0.5,
  conditional: 0,
  counters: 0,
  slowFrames: 0,
  slowFlushes: 0,
};

/** Slow and uneven flushes leave a write on a single replica for the duration of several reads. */
const partialWrites: Partial<Profile> = {
  ...brief,
  nodes: 4,
  writes: 0.1,
  delayMsMax: 3,
  flushMsMax: 100,
};

/** A node of an otherwise idle cluster misses the only write to each of many keys. */
export const missedWrites: Partial<Profile> = { ...brief, clients: 1, missedWrites: 60 };

const beyondTheLimit: Partial<Profile> = {
  ...missedWrites,
  mode: 'HINTED-HANDOFF',
  hintLimits: { hintsPerTargetMax: 1 },
};

const read = 'src/server/coordinator/quorum/read-core.js';
const write = 'src/server/coordinator/quorum/write-operation.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'treats one response as a quorum',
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
    name: 'skips the write-back of a version that only one replica holds',
    edits: [
      {
        file: read,
        find: 'if (!this.#plan.isLinearizable || this.#isHeldBy(this.#plan.quorums, record.version)) {',
        replace: 'if (true) {',
      },
    ],
    profile: partialWrites,
  },
  {
    name: 'counts stale replicas as holding the newest version',
    edits: [
      {
        file: read,
        find: 'const holds = (node) => compareVersions(this.#held.get(node), version) === 0;',
        replace: 'const holds = (node) => this.#held.has(node);',
      },
    ],
    profile: partialWrites,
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
    profile: { ...brief, clockSkewMsMax: 100 },
  },
  {
    name: 'does not advance its hybrid clock past observed versions',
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
    name: 'reports a write as not applied when its connection broke',
    edits: [
      {
        file: 'src/server/peers/open-requests.js',
        find: "this.end(id, isUnderWay ? { outcome: 'unknown', reason: 'link-broken' } : notSent);",
        replace: 'this.end(id, notSent);',
      },
    ],
    // With one replica, the broken connection is the coordinator's only evidence.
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
  {
    name: 'overwrites a newer version with an older one',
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
    name: 'deletes without a tombstone',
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
    edits: [
      {
        file: 'src/model/version.js',
        find: 'return left.node < right.node ? -1 : 1;',
        replace: 'return 0;',
      },
    ],
    profile: {
      ...brief,
      clients: 16,
      restMsMax: 5,
      durationMs: 500,
      clockSkewMsMax: 0,
      clockDriftMax: 0,
    },
  },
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
    name: 'overruns the deadline of a write',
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

/** Contended conditional writes on few keys. */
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

const conditional = 'src/server/coordinator/cas/conditional-operation.js';
const conditionalCore = 'src/server/coordinator/cas/conditional-core.js';
const acceptance = 'src/server/coordinator/cas/acceptance.js';
const conditionalTest = 'test/server/coordinator/cas/conditional-operation.test.js';
const discardedTest = 'test/scenarios/gc/discarded-writes.long.test.js';
const shortcutsTest = 'test/scenarios/cas/paxos-shortcuts.test.js';
const prepare = 'src/server/coordinator/cas/prepare-core.js';
const acceptor = 'src/server/replica/key-acceptor.js';

/** Mutants of the Paxos protocol behind conditional writes. */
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
    name: 'rebases a retry although the first attempt may still apply',
    edits: [
      {
        file: conditionalCore,
        find: 'prepared.step(this.#own?.version, ',
        replace: 'prepared.step(undefined, ',
      },
    ],
    profile: votingWithCuts,
  },
  {
    name: 'gives a conditional write a fresh version instead of the successor of its base',
    edits: [
      {
        file: conditionalCore,
        find: 'version: versionAfter(base.version),',
        replace: 'version: { clock: made, node: this.#clocks.node, number: 1 },',
      },
    ],
    profile: voting,
  },
  {
    name: 'rejects a conditional write from a result cached before it arrived',
    edits: [
      {
        file: 'src/server/coordinator/cas/reject-from-last-write.js',
        find: 'sequence > visibleAfterSequence ||',
        replace: 'false ||',
      },
    ],
    profile: voting,
  },
  {
    name: 'does not complete an inherited proposal first',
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
    name: 'accepts under a ballot below the one it has promised',
    edits: [
      { file: acceptor, find: 'if (!mayAccept(promised, ballot))', replace: 'if (false)' },
      // An assertion would stop the node before the checkers see a wrong response.
      {
        file: 'src/server/storage/records/promised-ballots.js',
        find: 'compareVersions(ballot, this.#recent.get(mapKey)) >= 0',
        replace: 'true',
      },
    ],
    profile: votingWithCuts,
  },
  {
    name: 'exposes uncommitted proposals to reads',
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
    name: 'assumes an earlier attempt failed because a newer record exists',
    edits: [
      {
        file: prepare,
        find: 'return this.#resolve(own, fate, lost) ?? ',
        replace: 'return ',
      },
    ],
    profile: votingWithCuts,
  },
];

/** A mutant that random histories trigger too rarely, so a specific test must detect it. */
export interface ScenarioPlant {
  readonly name: string;
  readonly edits: readonly Edit[];
  /** The compiled test file, and part of the name of the test that must fail. */
  readonly test: readonly [file: string, words: string];
}

export const scenarioPlants: readonly ScenarioPlant[] = [
  {
    name: 'rejects a conditional write from a cached result that a put has superseded',
    edits: [{ file: conditional, find: 'if (isNewest &&', replace: 'if (true &&' }],
    test: [conditionalTest, 'caches no result that a put has superseded'],
  },
  {
    name: 'reports a write as applied before a majority has stored it',
    edits: [
      {
        file: conditional,
        find: 'store.start(stored);',
        replace:
          'store.start(stored); if (this.#core.isOwn(record) && isOpen()) this.#enter(this.#core.afterCommit(record));',
      },
    ],
    test: [conditionalTest, 'responds only once a majority has stored'],
  },
  {
    name: 'joins a clock query that was already sent',
    edits: [
      {
        file: 'src/server/peers/open-requests.js',
        find: 'takeFrame(nowMs) {\n        this.#clockQuery = undefined;',
        replace: 'takeFrame(nowMs) {',
      },
    ],
    test: ['test/server/peers/peer-link-requests.test.js', 'coalesces queued clock queries'],
  },
  {
    name: 'marks a vote as decisive although the coordinator has not accepted',
    edits: [
      {
        file: acceptance,
        find: 'this.#hasAcceptedLocally && this.#completesMajority(node);',
        replace: 'this.#completesMajority(node);',
      },
    ],
    test: [conditionalTest, 'marks no request as decisive'],
  },
  {
    name: 'forgets an acceptance when the repeated request is refused',
    edits: [{ file: acceptance, find: 'strengthOf(first) > strengthOf(reply)', replace: 'false' }],
    test: [conditionalTest, 'counts the acceptance of a plain request'],
  },
  {
    name: 'abandons a proposal that another coordinator may have seen',
    edits: [
      {
        file: acceptance,
        find: 'this.#isAskingLocally && isRefusal(reply)',
        replace: 'isRefusal(reply)',
      },
    ],
    test: [conditionalTest, 'stays bound to its proposal'],
  },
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
    name: 'counts a withheld promise as a promise',
    edits: [
      {
        file: prepare,
        find: 'this.addFailure(node);',
        replace: 'this.add(node, { ...reply, isPromised: true });',
      },
    ],
    test: [conditionalTest, 'waits for a second promise'],
  },
  {
    name: 'reports a key as absent because the local replica lags',
    edits: [
      {
        file: 'src/server/coordinator/cas/expire.js',
        find: 'guess?.record?.value ?',
        replace: 'guess ?',
      },
    ],
    test: [shortcutsTest, 'sets the TTL of a key that it has missed'],
  },
  {
    name: 'renews an expired lease from the local replica',
    edits: [
      {
        file: 'src/server/coordinator/cas/local-record.js',
        find: 'record = isLive ?',
        replace: 'record = true ?',
      },
    ],
    test: ['test/scenarios/locks/lock-service.slow.test.js', 'expires unless its holder renews it'],
  },
  {
    name: 'takes a free lock although the local replica shows an earlier waiter',
    edits: [
      {
        file: 'src/locks/lock-contender.js',
        find: 'queue.readLocally() && queue.ticketsBefore(first).length === 0',
        replace: 'true',
      },
    ],
    test: [shortcutsTest, 'lets an earlier waiter go first'],
  },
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
      'test/server/repair/range-comparison.test.js',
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
    test: ['test/server/repair/copy-rounds.test.js', 'deliver all earlier writes to every node'],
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
      'test/server/repair/copy-rounds.test.js',
      'covers the keys that the scan passed before a round joined',
    ],
  },
  {
    name: 'acknowledges a chosen create that a GC threshold has discarded',
    edits: [{ file: prepare, find: ' && answers.some(isInChain)', replace: '' }],
    test: [discardedTest, 'a create, if a put follows'],
  },
  {
    name: 'lets GC pass a create that a put hides from its only replica',
    edits: [
      {
        file: 'src/server/replica/write-admission.js',
        find: 'endsAbsence && !haveSameRoot',
        replace: 'false && !haveSameRoot',
      },
    ],
    test: [discardedTest, 'a create that a put hides'],
  },
  {
    name: 'lets a full replica skip the put that hides its proposal',
    edits: [
      {
        file: 'src/server/replica/write-admission.js',
        find: 'return this.#mayHoldProposal(key);',
        replace: 'return false;',
      },
    ],
    test: [discardedTest, 'a create on a majority that missed'],
  },
  {
    name: 'assumes an earlier attempt failed while its votes are in flight',
    edits: [{ file: prepare, find: 'isLost(soleBallot)', replace: 'soleBallot !== undefined' }],
    test: [
      'test/server/coordinator/cas/prepare-core.test.js',
      'reevaluates if it was accepted only under lost ballots',
    ],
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
      'test/server/replica/key-acceptor.test.js',
      'acknowledges a proposal only when it is durable',
    ],
  },
  {
    name: 'fails a condition based on a partial write',
    edits: [
      {
        file: conditionalCore,
        find: "{ kind: 'read', unmet: step.base }",
        replace:
          "{ kind: 'done', result: { isApplied: false, current: { record: step.base.record } } }",
      },
    ],
    test: [conditionalTest, 'completes a partial write before it reports'],
  },
  {
    name: 'rebuilds a disk from one other replica',
    edits: [
      {
        file: 'src/server/repair/rebuild.js',
        find: 'if (!this.#pendingSources().every((source) => this.#isRedundant(source)))',
        replace: 'if (this.#pendingSources().length === this.#sources.size)',
      },
      {
        file: 'src/server/repair/rebuild.js',
        find: 'for (const source of this.#pendingSources()) {',
        replace: 'for (const source of this.#pendingSources().slice(0, 1)) {',
      },
    ],
    test: [
      'test/scenarios/storage/lost-disk.long.test.js',
      'recovers writes that only one other replica has',
    ],
  },
  {
    name: 'starts a rebuild while requests may count lost acknowledgements',
    edits: [
      {
        file: 'src/server/repair/rebuild.js',
        find: 'this.#beginMs = this.#context.clock.monotonicMs() + requestLifeMsMax;',
        replace: '',
      },
    ],
    test: ['test/scenarios/storage/lost-disk.long.test.js', 'delays the rebuild'],
  },
  {
    name: 'purges tombstones before all replicas are repaired',
    edits: [
      {
        file: 'src/server/gc/gc-round.js',
        find: 'if (!(await this.#copyAll()))',
        replace: 'if (false)',
      },
    ],
    test: ['test/scenarios/gc/tombstones.slow.test.js', 'kept while a replica has a corrupt record'],
  },
  {
    name: 'sends stores after the deadline when the coordinator was paused',
    edits: [
      {
        file: 'src/server/coordinator/quorum/write-operation.js',
        find: 'return this.#context.clock.monotonicMs() >= this.#deadlineMs;',
        replace: 'return false;',
      },
    ],
    test: ['test/scenarios/faults/stalled-requests.slow.test.js', 'a put at QUORUM with WRITE_TIMEOUT'],
  },
  {
    name: 'resends in-flight requests after a connection breaks',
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
    name: 'ignores the incarnation of a restarted node',
    edits: [
      {
        file: 'src/server/membership/membership.js',
        find: 'this.#known.get(node) === incarnation)',
        replace: 'this.#known.get(node) !== undefined)',
      },
    ],
    test: ['test/server/membership/membership.test.js', 'each new incarnation only once'],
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
    test: ['test/scenarios/repair/replica-repair.test.js', 'repairs a restarted node on the first read'],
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
    test: ['test/scenarios/repair/replica-repair.test.js', 'repairs the stale replica that served'],
  },
  {
    name: 'accepts a future version from one unverified message',
    edits: [
      {
        file: 'src/server/replica/replica-writes.js',
        find: 'isSuspect ? this.#fetchInstead(request) :',
        replace: '',
      },
    ],
    test: ['test/scenarios/membership/forged-messages.test.js', 'dated a year ahead'],
  },
  {
    name: 'stops a node because of one unverified message',
    edits: [
      {
        file: 'src/server/node/engine-parts.js',
        find: 'compareThresholds: () => thresholdExchange.verify(),',
        replace: 'compareThresholds: async () => onOutdated(),',
      },
    ],
    test: ['test/scenarios/membership/forged-messages.test.js', 'far in the future stops no node'],
  },
  {
    name: 'serves any caller that claims to be a peer',
    edits: [
      { file: 'src/server/peers/link-set.js', find: 'if (isOwn)', replace: 'if (isOwn || true)' },
    ],
    test: [
      'test/server/peers/link-set.test.js',
      'serves a caller only after the named node confirms',
    ],
  },
  {
    name: 'accepts a rolled-back disk after enough restarts',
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
    name: 'generates a cluster id while a node that may have one is down',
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
    name: 'counts a failed-condition response as a promise',
    edits: [{ file: acceptor, find: 'isPromised: false,', replace: 'isPromised: true,' }],
    test: ['test/server/replica/key-acceptor.test.js', 'returns its record without a promise'],
  },
  {
    name: 'rejects a conditional write from a result that was visible before it arrived',
    edits: [
      {
        file: 'src/server/coordinator/cas/cas-scheduler.js',
        find: 'if (!isStored)',
        replace: 'if (true)',
      },
    ],
    test: [conditionalTest, 'after the last write became visible'],
  },
  {
    name: 'answers the loser of a race from the local replica',
    edits: [
      {
        file: 'src/server/coordinator/cas/cas-scheduler.js',
        find: 'this.#host.get({ key, level, isExplained, timeoutMs })',
        replace: 'Promise.resolve(guessLocally(this.#context, key))',
      },
    ],
    test: ['test/scenarios/cas/cas-races.slow.test.js', 'that their coordinator has missed'],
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
    name: 'retries a member of a batch under the request id of the batch',
    edits: [
      {
        file: 'src/server/coordinator/cas/cas-scheduler.js',
        find: 'resumeMember(write)',
        replace: 'write',
      },
    ],
    test: ['test/scenarios/cas/hot-keys.slow.test.js', 'applied exactly once'],
  },
  {
    name: 'treats a vote as decisive long after it was requested',
    edits: [{ file: acceptor, find: '&& !isLate', replace: '' }],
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
    name: 'rebuilds a disk without copying accepted proposals',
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
    name: 'hides expired records based on the clock of one replica',
    edits: [
      {
        file: 'src/server/replica/replica-reads.js',
        find: 'return isAbsentBefore(record, this.#gcThresholds.gcThresholdOf(token));',
        replace: 'return (record.value?.expireTimeMs ?? Infinity) < this.#clock.realtimeMs();',
      },
    ],
    test: ['test/server/replica/replica.test.js', 'expired below the threshold as absent'],
  },
  {
    name: 'raises GC thresholds before replicating all writes below the closed timestamp',
    edits: [
      {
        file: 'src/server/gc/gc-round.js',
        find: "isClosed && (await this.#step('gc-settle'))",
        replace: 'isClosed',
      },
    ],
    test: ['test/scenarios/gc/gc-rounds.slow.test.js', 'loses none of them'],
  },
  {
    name: 'does not track writes during a GC round',
    edits: [
      {
        file: 'src/server/gc/gc-participant.js',
        find: 'round.trackedKeys.push(bytesToMapKey(key));',
        replace: '',
      },
    ],
    test: ['test/scenarios/gc/gc-rounds.slow.test.js', 'loses none of them'],
  },
  {
    name: 'reports tracked writes before they are durable',
    edits: [
      {
        file: 'src/server/gc/gc-participant.js',
        find: 'await gcThresholds.flushBarrier();\n        const keys = [];',
        replace: 'const keys = [];',
      },
    ],
    test: ['test/server/gc/gc-participant.test.js', 'lists only durable writes'],
  },
  {
    name: 'cannot resolve a create that the GC threshold has passed',
    edits: [
      {
        file: 'src/server/replica/key-acceptor.js',
        find: 'const isForgone =',
        replace: 'const isForgone = false &&',
      },
    ],
    test: ['test/scenarios/gc/gc-rounds.slow.test.js', 'no create fails'],
  },
  {
    name: 'blocks creates until a crashed GC participant returns',
    edits: [
      {
        file: 'src/server/gc/gc-round.js',
        find: "const isEnded = await this.#step('gc-end');",
        replace: 'const isEnded = false;',
      },
    ],
    test: ['test/scenarios/gc/gc-rounds.slow.test.js', 'when replica1 dies'],
  },
  {
    name: 'blocks creates until a crashed GC leader returns',
    edits: [
      {
        file: 'src/server/gc/gc-participant.js',
        find: 'if (reported.length === asked.length)',
        replace: 'if (false)',
      },
    ],
    test: ['test/scenarios/gc/gc-rounds.slow.test.js', 'when replica0 dies'],
  },
  {
    name: 'revokes its closed timestamp after another replica raised its GC threshold',
    edits: [
      {
        file: 'src/server/gc/gc-participant.js',
        find: 'reported.some((theirs) => theirs.of(token) >= round.clock)',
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
    test: ['test/scenarios/clocks/expired-values.slow.test.js', 'while a request may still return it'],
  },
];

/** Edits that disable the history checkers. */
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
  { file: 'test/simulation/run-seed.js', find: '...cluster.audit.problems()', replace: '...[]' },
];
