/** Mutants of the Paxos protocol behind conditional writes. */
import type { Mutant, ScenarioMutant } from './mutant.ts';
import { voting, votingWithCuts } from './profiles.ts';

const conditional = 'src/server/coordinator/cas/conditional-operation.js';
const conditionalCore = 'src/server/coordinator/cas/conditional-core.js';
const acceptance = 'src/server/coordinator/cas/acceptance.js';
const conditionalTest = 'test/unit/server/coordinator/cas/conditional-operation.test.js';
const shortcutsTest = 'test/simulation/scenarios/cas/paxos-shortcuts.test.js';
const prepare = 'src/server/coordinator/cas/prepare-core.js';
const acceptor = 'src/server/replica/key-acceptor.js';
const sharedCounters = 'test/simulation/scenarios/cas/shared-counters.long.test.js';
const queuedConditions = 'test/simulation/scenarios/cas/queued-conditions.slow.test.js';
const forgetfulReplicas = 'test/simulation/scenarios/quorum/forgetful-replicas.slow.test.js';
const advisoryLeaseTable = 'test/unit/server/replica/advisory-lease-table.test.js';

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
        find: 'const { record, hasFullValue } = base;',
        replace: 'const { record, hasFullValue } = base; sequence = 0;',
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

export const paxosScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'skips the prepare after a cached result that a put has superseded',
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
    name: 'trusts a confirming read that has lost the newest record',
    edits: [
      {
        file: 'src/server/coordinator/cas/conditional-core.js',
        find: 'compareVersions(record?.version, version) < 0',
        replace: "'unmet' in phase && compareVersions(record?.version, version) < 0",
      },
    ],
    test: [
      'test/simulation/scenarios/quorum/keys-in-doubt.slow.test.js',
      'is visible at QUORUM once',
    ],
    isRare: true,
  },
  {
    name: 'fails a condition on a read that has lost the newest record',
    edits: [
      {
        file: conditionalCore,
        find: 'compareVersions(record?.version, version) < 0',
        replace: "'applied' in phase && compareVersions(record?.version, version) < 0",
      },
    ],
    test: [
      'test/simulation/scenarios/quorum/keys-in-doubt.slow.test.js',
      'reports no stale record for a failed condition',
    ],
    isRare: true,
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
    test: [
      'test/simulation/scenarios/locks/lock-service.slow.test.js',
      'expires unless its holder renews it',
    ],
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
    name: 'assumes an earlier attempt failed while its votes are in flight',
    edits: [{ file: prepare, find: 'isLost(soleBallot)', replace: 'soleBallot !== undefined' }],
    test: [
      'test/unit/server/coordinator/cas/prepare-core.test.js',
      'reevaluates if it was accepted only under lost ballots',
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
    name: 'finishes any proposal, not the one with the greatest ballot',
    edits: [
      {
        file: 'src/server/paxos/proposer.js',
        find: 'isSucceededBy(this.#latest, accepted, this.#order)',
        replace: 'true',
      },
    ],
    test: ['test/unit/server/paxos/paxos.test.js', 'inherits the value with the greatest ballot'],
  },
  {
    name: 'counts a failed-condition response as a promise',
    edits: [{ file: acceptor, find: 'isPromised: false,', replace: 'isPromised: true,' }],
    test: ['test/unit/server/replica/key-acceptor.test.js', 'returns its record without a promise'],
  },
  {
    name: 'rejects a conditional write from a result that was visible before it arrived',
    edits: [
      {
        file: 'src/server/coordinator/cas/cas-scheduler.js',
        find: 'if (!isStored)',
        replace: 'beforeAccept = this.#sequence; if (!isStored)',
      },
    ],
    test: [conditionalTest, 'after the last write became visible'],
  },
  {
    name: 'fails a queued write because no acknowledgement of a commit named a newer version',
    edits: [
      {
        file: 'src/server/coordinator/cas/cas-scheduler.js',
        find: 'beforeDecisive = 0;',
        replace: '[beforeAccept, beforeDecisive] = [this.#sequence, 0];',
      },
    ],
    test: [queuedConditions, 'a replica in doubt acknowledges a late commit'],
    isRare: true,
  },
  {
    name: 'fails a queued write after a decisive accept without reading the local replica',
    edits: [
      {
        file: 'src/server/coordinator/cas/reject-from-last-write.js',
        find: 'sequence > beforeAccept &&',
        replace: 'false &&',
      },
    ],
    test: [queuedConditions, 'after a late decisive accept, beside a replica that is in doubt'],
    isRare: true,
  },
  {
    name: 'lets an older proposal replace one that is in doubt',
    edits: [{ file: acceptor, find: 'if (!isOwn &&', replace: 'if (false &&' }],
    test: [forgetfulReplicas, 'an older proposal that arrives late'],
  },
  {
    name: 'acknowledges a commit from memory while it rebuilds',
    edits: [
      {
        file: 'src/server/replica/replica-writes.js',
        find: 'isImport || !this.#status().servesReads',
        replace: 'isImport',
      },
    ],
    test: [forgetfulReplicas, 'only once the record is on its disk'],
  },
  {
    name: 'copies an older proposal over one that is in doubt',
    edits: [
      {
        file: 'src/server/repair/range-streamer.js',
        find: 'if (isBootstrap &&',
        replace: 'if (false &&',
      },
    ],
    test: [forgetfulReplicas, 'only after the doubt has ended'],
  },
  {
    name: 'refuses an older proposal of its own Paxos repair',
    edits: [{ file: acceptor, find: 'if (!isOwn &&', replace: 'if (' }],
    test: [forgetfulReplicas, 'completes the older proposal itself'],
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
    test: [
      'test/simulation/scenarios/cas/cas-races.slow.test.js',
      'that their coordinator has missed',
    ],
  },
  {
    name: 'reports a lease as held after its timer has ended',
    edits: [
      {
        file: 'src/server/coordinator/cas/loses-to.js',
        find: 'leases?.isRunning(key, record) === true',
        replace: 'true',
      },
    ],
    test: [
      'test/simulation/scenarios/locks/leases.slow.test.js',
      'goes to the first queued caller',
    ],
  },
  {
    name: 'runs a Paxos round for every attempt on a held lock',
    edits: [
      {
        file: 'src/server/coordinator/cas/loses-to.js',
        find: 'leases?.isRunning(key, record) === true',
        replace: 'false',
      },
    ],
    test: ['test/simulation/scenarios/locks/leases.slow.test.js', 'a burst of tryLock calls'],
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
    test: ['test/simulation/scenarios/cas/hot-keys.slow.test.js', 'applied exactly once'],
  },
  {
    name: 'treats a vote as decisive long after it was requested',
    edits: [{ file: acceptor, find: '&& !isLate', replace: '' }],
    test: ['test/unit/server/replica/key-acceptor.test.js', 'unless the request is too old'],
  },
  {
    name: 'accepts a proposal older than its stored record',
    edits: [
      {
        file: 'src/server/replica/key-acceptor.js',
        find: 'if (compareVersions(newest, record.version) >= 0)',
        replace: 'if (newest === record)',
      },
    ],
    test: [
      'test/simulation/scenarios/quorum/write-acknowledgements.test.js',
      'accepting another value for its version',
    ],
    isRare: true,
  },
  {
    name: 'keeps a ballot that it passes to the next coordinator',
    edits: [
      {
        file: 'src/server/coordinator/cas/advisory-leases.js',
        find: 'this.#lastWrites.delete(mapKey);',
        replace: '',
      },
    ],
    test: [sharedCounters, 'never has two proposers'],
  },
  {
    name: 'keeps preempting the holder of the advisory lease',
    edits: [
      {
        file: 'src/server/coordinator/cas/advisory-leases.js',
        find: 'compareVersions(promised, ballot) <= 0',
        replace: 'true',
      },
    ],
    test: [sharedCounters, 'starves neither of two back-to-back callers'],
  },
  {
    name: 'takes the evicted promise of another key for a competing ballot',
    edits: [
      {
        file: 'src/server/node/engine-parts.js',
        find: 'promises.recentOf(',
        replace: 'promises.of(',
      },
    ],
    test: [sharedCounters, 'takes no advisory lease when the ballots of other keys'],
  },
  {
    name: 'passes one ballot to two holders of the advisory lease',
    edits: [
      {
        file: 'src/server/replica/advisory-lease-table.js',
        find: 'this.#ballots.delete(mapKey);',
        replace: '',
      },
    ],
    test: [advisoryLeaseTable, 'to one later holder'],
  },
  {
    name: 'passes a ballot into another ring epoch',
    edits: [
      {
        file: 'src/server/replica/advisory-lease-table.js',
        find: 'epoch === first.epoch',
        replace: 'true',
      },
    ],
    test: [advisoryLeaseTable, 'of another ring epoch'],
  },
];
