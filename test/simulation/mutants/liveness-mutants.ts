import type { Edit, Mutant, ScenarioMutant } from './mutant.ts';

const acceptor = 'src/server/replica/key-acceptor.js';

const thresholdHidesLiveKeys: Edit = {
  file: acceptor,
  find: 'visibleVersion(storage, key, threshold)',
  replace: "{ clock: threshold, node: '!' }",
};

/** Outages that the liveness and aged modes must find with their default, random profiles. */
export const livenessMutants: readonly Mutant[] = [
  {
    name: 'rejects conditional writes on live keys below the GC threshold',
    mode: 'liveness',
    edits: [thresholdHidesLiveKeys],
    profile: {},
  },
  {
    name: 'loses its long-lived counters and leases after the first GC round',
    mode: 'aged',
    edits: [thresholdHidesLiveKeys],
    profile: {},
  },
  {
    name: 'ignores the request id under a cached ballot',
    mode: 'aged',
    edits: [
      {
        file: 'src/server/coordinator/cas/conditional-core.js',
        find: 'this.isOwn(newest.record)',
        replace: 'false',
      },
    ],
    profile: {},
  },
  {
    name: 'fails a get at once if a copying replica is in doubt',
    mode: 'liveness',
    edits: [
      {
        file: 'src/server/coordinator/quorum/read-operation.js',
        find: 'this.#retriesEndMs = (this.#startMs + this.#deadlineMs) / 2;',
        replace: '',
      },
    ],
    profile: {},
  },
  {
    name: 'queues writes for a slow disk without limit',
    mode: 'liveness',
    edits: [
      {
        file: 'src/server/replica/replica.js',
        find: '!this.#context.diskQueue.isFull',
        replace: 'true',
      },
    ],
    profile: {},
  },
];

const slowDisks = 'test/simulation/scenarios/storage/slow-disks.slow.test.js';
const longLivedKeys = 'test/simulation/scenarios/gc/long-lived-keys.test.js';

export const livenessScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'requires a bootstrapping acceptor to hold the base record',
    edits: [{ file: acceptor, find: '!bootstrap.isBootstrapped(token)', replace: 'false' }],
    test: [longLivedKeys, 'during a ring change'],
  },
  {
    name: 'leaves a pending proposal below the GC threshold',
    edits: [{ file: acceptor, find: 'proposal: pending', replace: 'proposal' }],
    test: [longLivedKeys, 'completes a proposal'],
  },
  {
    name: 'aborts a GC round that may have committed',
    edits: [{ file: 'src/server/gc/gc-consensus.js', find: 'latest.isCommit', replace: 'false' }],
    test: ['test/simulation/scenarios/gc/gc-recovery.slow.test.js', 'while replica1 stays down'],
  },
  {
    name: 'resumes a watch across expiries that GC has removed',
    edits: [
      {
        file: 'src/server/watch/missed-keys.js',
        find: 'follower.retainsExpiriesSince(timeMs)',
        replace: 'true',
      },
    ],
    test: ['test/simulation/scenarios/watches/resumed-watches.test.js', 'restarts once GC'],
  },
  {
    name: 'ends a doubt while its own record is still behind',
    edits: [
      {
        file: 'src/server/repair/paxos-repair.js',
        find: 'this.#mayMisleadRead(current, held)',
        replace: 'false',
      },
    ],
    test: ['test/simulation/scenarios/quorum/keys-in-doubt.slow.test.js', 'while its full disk'],
    isRare: true,
  },
  {
    name: 'keeps a key in doubt while it has space only for deletes',
    edits: [
      {
        file: 'src/server/repair/paxos-repair.js',
        find: 'nowMs - resolvedAtMs < requestLifeMsMax',
        replace: 'true',
      },
    ],
    test: ['test/simulation/scenarios/quorum/keys-in-doubt.slow.test.js', 'so that GC continues'],
  },
  {
    name: 'drops a write for a slow disk without marking its token',
    edits: [
      {
        file: 'src/server/replica/queue-for-disk.js',
        find: 'void dirty.mark(node, TokenSet.of(tokens));',
        replace: '',
      },
    ],
    test: [slowDisks, 'with no hints'],
  },
  {
    name: 'keeps hints on an overloaded disk',
    edits: [
      {
        file: 'src/server/hinted-handoff/hint-store.js',
        find: '!this.#context.diskQueue.admitsHints',
        replace: 'false',
      },
    ],
    test: [slowDisks, 'keeps no hints once'],
  },
];
