/** Mutants of transactions that the directed scenarios must detect: one for each rule of the protocol. */
import type { Edit, ScenarioMutant } from './mutant.ts';

const coordinator = 'src/server/transactions/transaction.js';
const decision = 'src/server/transactions/decision.js';
const recovery = 'src/server/transactions/intent-recovery.js';
const replica = 'src/server/replica/replica-intents.js';
const table = 'src/server/storage/records/intents.js';
const acceptor = 'src/server/replica/key-acceptor.js';
const streamer = 'src/server/repair/range-streamer.js';
const gc = 'src/server/gc/gc-participant.js';
const snapshot = 'src/server/storage/directory/snapshot.js';
const enabling = 'src/server/handlers/enable-transactions.js';
const receipts = 'src/client/keys/transact.js';
const links = 'src/server/peers/link-set.js';

function edit(file: string, find: string, replace: string): Edit {
  return { file, find, replace };
}

/** The mutants of one scenario file. Each has a name, the words of its finder's name, and its edits. */
function foundBy(
  topic: string,
  mutants: readonly (readonly [name: string, words: string, ...edits: Edit[]])[],
): readonly ScenarioMutant[] {
  const file = `test/simulation/scenarios/transactions/${topic}.test.js`;
  return mutants.map(([name, words, ...edits]) => ({ name, edits, test: [file, words] }));
}

const votesWait = `if (request.operation === 'prepare' || request.operation === 'accept')`;
const batchWaits = edit(acceptor, 'if (storage.intents.of(key).length > 0)', 'if (false)');
const bothRounds = '!(await this.#intend(placing)) || !(await this.#intend(requests))';
const otherIntent = 'if (others.length > 0)';
const awaitsStores = 'await Promise.all(writes.map((write) => this.#store(write)));';
const deletesCommit = 'deleteCommit(this.#host, decision.key, result.record.version)';
const repliesEarly = [
  edit(coordinator, awaitsStores, awaitsStores.replace('await', 'const stored =')),
  edit(coordinator, deletesCommit, `stored.then(() => ${deletesCommit})`),
];
const closesOverIntents = edit(gc, 'intentsIn(this.#context, round.tokens).length > 0', 'false');
const neverDrains = edit(
  'src/server/gc/gc-round.js',
  '!this.#context.ring.current.hasTransactions ||',
  'true ||',
);
const confirmsStore = 'compareVersions(held?.version, record.version) < 0';
const copiesNoIntents = edit(
  streamer,
  'await copyIntents(this.#context, source, { tokens, epoch })',
  'true',
);
const streamWaits = [
  edit(streamer, 'passesIntents: true, includesDecisions', 'includesDecisions'),
  edit(streamer, 'key, passesIntents: true', 'key'),
];
const shedsInnerCalls = edit(decision, 'isAdmitted: true', 'isAdmitted: false');

const recoveryMutants = foundBy('recovery', [
  [
    'lets a get pass an intent',
    'after one store is all or nothing',
    edit(
      replica,
      `request.operation === 'read-value' || request.operation === 'read-version'`,
      'false',
    ),
  ],
  [
    'never deletes the decision of a dead coordinator',
    'after all stores is all or nothing',
    edit(recovery, 'this.#sweeps.start();', ''),
  ],
  [
    'forgets its stored decisions at a restart',
    'leftover decision deleted after all replicas restart',
    edit(recovery, 'await this.#indexCommits();', ';'),
  ],
  [
    'recovers only the intents that block a request',
    'is aborted even if no request needs its keys',
    edit(recovery, 'nowMs - pending.seenAtMs >= requestLifeMsMax', 'false'),
  ],
  [
    'recovers a transaction once for each of its intents',
    'stored at most once by each replica',
    edit(
      recovery,
      '({ decision }) => bytesToMapKey(decision.key)',
      '({ key, decision }) => bytesToMapKey(key) + bytesToMapKey(decision.key)',
    ),
  ],
  [
    'limits a decision to the size of a value',
    'is exported and recovered from its decision alone',
    edit('src/base/limits.js', ' + transactionKeysMax * 256', ''),
  ],
  [
    'acknowledges an intent before its flush',
    'are durable before it is validated',
    edit(
      replica,
      'storage.intents.add(intent).then(',
      '(storage.intents.add(intent), Promise.resolve()).then(',
    ),
  ],
  [
    'keeps intents only in memory',
    'hide a half-stored commit after a power cut',
    edit(table, 'this.#index(intent, Promise.resolve());', ';'),
  ],
  [
    'withdraws its intents after a decision of unknown outcome',
    'stay while the outcome of its decision is unknown',
    edit(coordinator, 'if (this.#mayHaveApplied)', 'if (false)'),
  ],
  [
    'leaves the intents of a failed attempt to recovery',
    'are withdrawn at once after a conflict',
    edit(coordinator, 'if (this.#mayHaveApplied)', 'if (true)'),
  ],
  [
    'waits for a silent replica to break the tie of an intent',
    'if one replica fails and another is silent',
    edit(coordinator, 'limitSplit(index);', ';'),
  ],
  [
    'gives up a committed record after one failed store',
    'repeats a failed store',
    edit(coordinator, 'clock.monotonicMs() + postponedRetryMs >= this.#deadlineMs', 'true'),
  ],
  [
    'takes an absent decision for an abort',
    'aborts a slow coordinator for good',
    edit(
      recovery,
      'const abort = await decide(',
      'const abort = await (async () => ({ current: { record: await readPastIntents(coordinator, decision.key, 5000) } }))(',
    ),
  ],
  [
    'deletes a recovered decision although a store has failed',
    'keeps a decision until every record is on a majority',
    edit(recovery, 'await allOrFirstFailure(records.map(', 'await Promise.allSettled(records.map('),
  ],
  [
    'removes an intent without catching up with its key',
    'catches up with a key before',
    edit(recovery, 'await this.#catchUp(intent);', ';'),
  ],
  [
    'keeps an intent for as long as it cannot catch up',
    'whose intent and whose doubt await each other',
    edit(recovery, '!haveReadsEnded && ', ''),
  ],
  [
    'deletes a malformed decision silently',
    'reports a malformed decision',
    edit(recovery, 'decodeCommit(commit);', 'decodeCommit(commit) ?? [];'),
  ],
  [
    'does not say that an intent has blocked a request',
    'with an error that names the cause',
    edit(replica, `: refused('blocked')`, `: refused('not-now')`),
  ],
  [
    'does not report blocked keys',
    'appears in status by its token',
    edit(recovery, 'pending.cause = QuorateError.from(error);', ''),
  ],
  [
    'keeps an intent that a put has superseded',
    'is freed by a put',
    edit(
      'src/server/replica/replica-writes.js',
      'this.#context.storage.intents.settle(key, versions[index]);',
      '',
    ),
  ],
]);

const isolationMutants = foundBy('isolation', [
  [
    'lets a QUORUM list pass an intent',
    'makes a QUORUM list wait',
    edit(replica, `request.operation !== 'read-slice'`, 'true'),
  ],
  [
    'lets a prepare pass an intent',
    'wait before its condition fails',
    edit(replica, votesWait, `if (request.operation === 'accept')`),
  ],
  [
    'lets an accept pass an intent',
    'makes an accept wait',
    edit(replica, votesWait, `if (request.operation === 'prepare')`),
    batchWaits,
  ],
  [
    'makes weak reads wait for intents',
    'lets weak gets and lists pass',
    edit('src/server/coordinator/quorum/read-operation.js', '?? !plan.isLinearizable', '?? false'),
  ],
  [
    'makes weak lists wait for intents',
    'lets weak gets and lists pass',
    edit(
      replica,
      `('passesIntents' in request && request.passesIntents)`,
      `(request.passesIntents && !request.range)`,
    ),
  ],
  [
    'lets the prepare of an import pass an intent',
    'fails the batches of an import',
    edit(acceptor, ' || storage.intents.of(key).length > 0', ''),
  ],
  ['lets the accept of an import pass an intent', 'fails the batches of an import', batchWaits],
  [
    'validates only the keys that a transaction does not write',
    'only after all its intents are in place',
    edit(
      coordinator,
      'this.#intend(requests))',
      'this.#intend(requests.filter(({ intent }) => !intent)))',
    ),
  ],
  [
    'validates each key as soon as its own intent is in place',
    'only after all its intents are in place',
    edit(
      coordinator,
      bothRounds,
      '(await Promise.all(requests.map(async (it) => (await this.#intend([it])) && this.#intend([it])))).includes(false)',
    ),
  ],
  [
    'validates only the keys that a transaction writes',
    'notices a put of a key that it only checks',
    edit(coordinator, 'this.#intend(requests))', 'this.#intend(placing))'),
  ],
  [
    'gives the records of a transaction new versions, as puts have',
    'does not overwrite an earlier put',
    edit(
      'src/server/transactions/transaction-core.js',
      'version: versionAfter(version),',
      `version: { clock: madeAt, node: 'fresh', number: 1 },`,
    ),
  ],
  [
    'builds a transaction on a base that it has not written back',
    'writes back a failed put that it has checked',
    edit(coordinator, '{ ...call, key, asked', `{ ...call, level: 'ONE', key, asked`),
  ],
  [
    'places an intent over a version above its base',
    'surfaces before its validate step',
    edit(replica, 'compareVersions(newest, base) > 0', 'false'),
  ],
  [
    'places an intent over a Paxos proposal',
    'completes a proposal that a majority has accepted',
    edit(replica, 'compareVersions(storage.proposalOf(key)?.record.version, base) > 0', 'false'),
  ],
  [
    'leaves the proposal that refuses its intents to Paxos repair',
    'completes a proposal that a majority has accepted',
    edit(coordinator, 'this.#proposed.add(key);', ';'),
  ],
  [
    'skips the fsync of a record whose version another request has proposed',
    'minority proposal from before its store step',
    edit(
      'src/server/storage/records/proposals.js',
      '?.requestId === origin?.requestId',
      ' !== undefined',
    ),
  ],
  [
    'validates a checked key despite the intent of another transaction',
    'if each writes the key that the other checks',
    edit(replica, otherIntent, 'if (intent !== undefined && others.length > 0)'),
  ],
  [
    'lets two transactions hold intents on one key',
    'if both write the same keys',
    edit(replica, otherIntent, 'if (intent === undefined && others.length > 0)'),
  ],
  [
    'lets an expired value meet the version condition of a transaction',
    'expired before the transaction',
    edit('src/server/transactions/transaction-core.js', '!needsLiveValue ||', 'true ||'),
  ],
  [
    'evaluates expiry only when a transaction reads',
    'expires before validation ends',
    edit(coordinator, 'bases[index], nowMs)', 'bases[index], 0)'),
  ],
]);

const lostReplicaMutants = foundBy('lost-replicas', [
  ['rebuilds a disk without copying intents', 'through a rebuild', copiesNoIntents],
  ['moves a token without copying intents', 'through a move', copiesNoIntents],
  [
    'repairs a corrupt key without copying intents',
    'through the repair of a corrupt row',
    edit('src/server/repair/corruption-repair.js', 'await copyIntents(', 'await Boolean('),
  ],
  [
    'sends intents without a ring epoch',
    'fences off an intent',
    edit(coordinator, 'epoch: plan.ringEpoch, ', ''),
  ],
  [
    'copies only the first page of intents',
    'spans several pages',
    edit('src/server/repair/copy-intents.js', 'key = reply.next;', 'key = undefined;'),
  ],
  [
    'copies intents that a local record supersedes',
    'spans several pages',
    edit('src/server/repair/copy-intents.js', 'versionUnlessCorrupt(storage, key)', 'undefined'),
  ],
  [
    'ignores a corrupt intent',
    'makes its key corrupt on that replica',
    edit('src/server/storage/records/durable-storage.js', ', ...this.intents.corruptKeys()', ''),
  ],
  [
    'keeps a corrupt intent after the repair of its key',
    'is deleted by the repair of its key',
    edit(
      'src/server/storage/records/durable-storage.js',
      'this.intents.removeCorrupt(key)',
      'undefined',
    ),
  ],
  [
    'counts a failed store of a transaction as done',
    'does not make a failed store count',
    edit(decision, confirmsStore, 'false'),
  ],
  [
    'lets a rebuilding replica confirm a base',
    'confirms no base',
    edit(
      'src/server/replica/request-router.js',
      'servedWhileRebuilding.has(operation)',
      `(servedWhileRebuilding.has(operation) || operation === 'intend')`,
    ),
  ],
  [
    'rebuilds a disk without copying decisions',
    'copies the decision that it has lost',
    edit(streamer, 'includesDecisions: true', 'includesDecisions: false'),
  ],
  [
    'makes a rebuild wait for intents',
    'can be rebuilt',
    ...streamWaits,
    edit(replica, 'request.epoch === undefined || ', ''),
  ],
  ['makes a ring change wait for intents', 'can be removed', ...streamWaits],
]);

const gcMutants = foundBy('gc', [
  ['closes a GC round without draining intents', 'never without an intent', neverDrains],
  [
    'admits new intents while a GC round drains',
    'never without an intent',
    edit(gc, ' || this.#rounds.values().some(isDraining)', ''),
  ],
  [
    'collects a token that has intents',
    'waits for a committed create',
    neverDrains,
    closesOverIntents,
  ],
  [
    'checks for intents only when a GC round drains',
    'got an intent after the drain',
    closesOverIntents,
  ],
  [
    'places an intent while GC has closed the token',
    'admits no intent while it has closed',
    edit(replica, 'isAdmitted && !gcRounds.isClosing(token)', 'true'),
  ],
  [
    'commits a transaction if its decision key is absent',
    'cannot commit after GC has collected the abort',
    edit(
      decision,
      `const change = { kind: 'write', condition, value };`,
      `const change = { kind: 'write', condition: value ? { kind: 'absent' } : condition, value };`,
    ),
  ],
  [
    'accepts a replayed intent over a newer version',
    'does not revive a key, before or after GC',
    edit(replica, 'compareVersions(newest, base) > 0', 'false'),
  ],
  [
    'merges a decision into an export although GC has collected its key',
    'does not revive the key in an export',
    edit('src/server/transactions/with-commits.js', ' ?? absentVersionOf(record.key)', ''),
  ],
  [
    'keeps a decision whose record GC refuses',
    'is deleted although the replicas refuse its record',
    edit(decision, confirmsStore, 'true'),
  ],
]);

const loadMutants = foundBy('load', [
  [
    'holds any number of intents',
    'as many intents as they may',
    edit(replica, 'capacityOf(this.#context).intentsMax', 'Infinity'),
  ],
  [
    'stores no committed record on a full disk',
    'is stored in the reserve',
    edit(decision, 'usesReserve: true', 'usesReserve: false'),
  ],
  [
    'decides no delete-only transaction on a full disk',
    'may delete, but not put',
    edit(coordinator, 'usesReserve: this.#isDeleteOnly', 'usesReserve: false'),
  ],
  [
    'places the intent of a put on a full disk',
    'refuses the intent of a put',
    edit(
      'src/server/replica/request-router.js',
      `request.isDeleteOnly ? 'delete' : 'new'`,
      `'delete'`,
    ),
  ],
  [
    'aborts a slow transaction that blocks no request',
    'round trips of 150 ms',
    edit(recovery, '!isWanted || ', ''),
  ],
  ['sheds the inner calls of a transaction', 'commits if it was admitted', shedsInnerCalls],
  [
    'refuses the inner calls of a transaction while it stops',
    'stop begins at its validate step',
    shedsInnerCalls,
  ],
  [
    'stops before it has deleted its decisions',
    'stop begins at its store step',
    edit(
      'src/server/coordinator/coordinator.js',
      'awaitOnStop(work) {',
      'awaitOnStop(work) { return void work.catch(rethrowIfBug);',
    ),
  ],
]);

const visibilityMutants = foundBy('visibility', [
  [
    'acknowledges a transaction before watches can see it',
    'reaches a watch that resumes',
    ...repliesEarly,
  ],
  ['acknowledges a transaction before snapshots hold it', 'is in the snapshots', ...repliesEarly],
  [
    'exports without the decisions of transactions',
    'is whole in an export',
    edit('src/server/coordinator/list/read-instant.js', 'if (!hasTransactions)', 'if (true)'),
  ],
  [
    'restores the intents in a snapshot',
    'is discarded by a snapshot restore',
    edit(snapshot, `rewrite('intents', () => 'delete');`, ''),
  ],
  [
    'restores the decisions in a snapshot',
    'is discarded by a snapshot restore',
    edit(snapshot, 'if (isDecision(key))', 'if (false)'),
  ],
  [
    'restores the hinted decisions in a snapshot',
    'is discarded by a snapshot restore',
    edit(snapshot, 'record !== undefined && isDecision(key)', 'false'),
  ],
  [
    'lists decisions',
    'sees a decision in a list',
    edit(
      'src/server/replica/replica-slices.js',
      'ring.hasTransactions && !request.includesDecisions',
      'false',
    ),
  ],
  [
    'shows decisions to watches',
    'sees a decision in a list',
    edit('src/server/replica/recent-changes.js', 'if (isDecisionKey(key))', 'if (false)'),
  ],
  [
    'shows decisions among the entries of a node',
    'among the entries of a node',
    edit('src/server/handlers/list-entries-handler.js', '!ring.current.hasTransactions', 'true'),
  ],
  [
    'serves requests for a decision key',
    'reads or writes a decision by its key',
    edit('src/server/handlers/key-handlers.js', 'isReservedKey(key) &&', 'false &&'),
  ],
  [
    'imports a decision key',
    'imports a decision',
    edit('src/server/handlers/import-handler.js', '=> isReservedKey(key)', '=> false'),
  ],
]);

const enablingMutants = foundBy('enabling', [
  [
    'runs a transaction before they are enabled',
    'names the command that enables them',
    edit(
      'src/server/coordinator/coordinator.js',
      '!this.#context.ring.current.hasTransactions',
      'false',
    ),
  ],
  [
    'asks an earlier release to drain intents',
    'sends no new request',
    { ...neverDrains, replace: '' },
  ],
  [
    'asks an earlier release for its intents',
    'sends no new request',
    edit('src/server/repair/copy-intents.js', '!ring.current.hasTransactions', 'false'),
  ],
  [
    'enables transactions without raising the data format',
    'has raised the data format of every node',
    edit(
      'src/server/storage/directory/data-directory.js',
      'this.tables.writeNow(metaChanges(metaKeys.identity, encodeIdentity(identity)));',
      '',
    ),
  ],
  [
    'enables transactions while a node is down',
    'is refused while a node is down',
    edit(enabling, 'for (const node of ring.current.nodes)', 'for (const node of [])'),
  ],
  [
    'enables transactions beside an earlier release',
    'is refused while a node runs an earlier release',
    edit(enabling, '!supportsTransactions(release)', 'false'),
  ],
  [
    'enables transactions over keys with the reserved prefix',
    'under the reserved prefix are deleted',
    edit(
      enabling,
      '.length === 0)\n        return;\n    const message = String',
      '.length >= 0)\n        return;\n    const message = String',
    ),
  ],
  [
    'does not tell a returning node that transactions are enabled',
    'reaches a node that died meanwhile',
    edit(
      'src/server/peers/peer-link.js',
      'hasTransactions: false',
      'hasTransactions: this.#context.ring.current.hasTransactions',
    ),
    edit(
      'src/server/peers/peer-session.js',
      'hello.epoch, hasTransactions: false',
      'hello.epoch, hasTransactions: this.#options.ring.current.hasTransactions',
    ),
  ],
  [
    'stays connected to an earlier release when transactions are enabled',
    'disconnects a node that rolled back',
    edit(links, 'this.#dropEarlierReleases();', ';'),
  ],
  [
    'founds a cluster without transactions',
    'is what new nodes found',
    edit('src/server/peers/identity/cluster-joining.js', 'ring.enableTransactions();', ';'),
  ],
  [
    'accepts the handshake of a release without transactions',
    'refuses the handshake of an earlier release',
    edit(links, 'own, ring.hasTransactions)', 'own, false)'),
  ],
  [
    'admits a release without transactions to the ring',
    'refuses the join of an earlier release',
    edit('src/server/node/joining/join-admission.js', '!supportsTransactions(request)', 'false'),
  ],
]);

export const transactionRuleMutants: readonly ScenarioMutant[] = [
  ...foundBy('transactions', [
    [
      'retries a transaction on a skewed clock until its deadline',
      'is refused with CLOCK_SKEW',
      edit(coordinator, 'requireTrustedClock(this.#context,', 'Boolean(this.#context,'),
    ],
  ]),
  ...foundBy('progress', [
    [
      'lets a bootstrapping replica refuse intents for GC',
      'while its token bootstraps',
      edit(replica, '!bootstrap.isBootstrapped(token)', 'false'),
    ],
    [
      'aborts every attempt of a slow transaction equally soon',
      'through a distant coordinator',
      edit(coordinator, 'Math.min(this.#aborts, abortsMax)', '0'),
    ],
    [
      'never reads the replica that refuses its intent',
      'alone has a failed put',
      edit(coordinator, 'this.#ahead.get(key)', 'undefined'),
    ],
    [
      'hedges a read past the replica that refuses its intent',
      'alone has a failed put',
      edit(
        'src/server/coordinator/quorum/read-operation.js',
        'this.#awaitsAsked(nowMs) ?',
        'false ?',
      ),
    ],
    [
      'lets every list wait for a stuck intent',
      'does not queue behind the lists',
      edit(replica, '=> isStuck', '=> false'),
    ],
    [
      'keeps a token with a stuck intent in its GC round',
      'collects the other tokens',
      edit(gc, '=> isStuck', '=> false'),
    ],
    [
      'makes a list wait for intents beyond its page',
      'ends before the key',
      edit(replica, 'isWithin(key, covered)', 'true'),
    ],
    [
      'sends the value to every waiting get at once',
      'do not all copy the value',
      edit(replica, 'waitingValuesMax = 8', 'waitingValuesMax = Infinity'),
    ],
  ]),
  ...foundBy('receipts.slow', [
    [
      'retries an uncertain transaction without cancelling its receipt',
      'whenever its coordinator is killed',
      edit(
        receipts,
        'throw error;\n    const { value',
        'throw error;\n    return false;\n    const { value',
      ),
    ],
    [
      'lets a transaction overwrite its cancelled receipt',
      'reaches its coordinator after the retry',
      edit(receipts, '{ key, ifAbsent: true, write', '{ key, write'),
    ],
    [
      'trusts a receipt that may have expired',
      'may have expired before the check',
      edit(receipts, `'cancelled' && isFresh`, `'cancelled'`),
    ],
  ]),
  ...recoveryMutants,
  ...isolationMutants,
  ...lostReplicaMutants,
  ...gcMutants,
  ...loadMutants,
  ...visibilityMutants,
  ...enablingMutants,
];
