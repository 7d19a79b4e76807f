import type { Edit, Mutant, ScenarioPlant } from './mutants.ts';

const acceptor = 'src/server/replica/key-acceptor.js';
const leaseTimers = 'src/server/replica/lease-timers.js';
const clockMonitor = 'src/server/protocol/clock-monitor.js';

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
    name: 'trusts a clock only if a majority of the other nodes agrees',
    firstSeed: 1,
    mode: 'liveness',
    edits: [
      {
        file: clockMonitor,
        find: 'countNear(all, aheadMs) > this.#nodeCount / 2',
        replace: 'countNear(all, aheadMs) - 1 > (this.#nodeCount - 1) / 2',
      },
      { file: clockMonitor, find: 'hasReplicaQuorum && hasSampledAll', replace: 'false' },
    ],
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
    name: 'lets a lease be taken over by the wall clock',
    mode: 'liveness',
    firstSeed: 43,
    edits: [{ file: acceptor, find: 'leases.isRunning(key, record)', replace: 'undefined' }],
    profile: {},
  },
  {
    name: 'forgets the timers of leases when it restarts',
    mode: 'liveness',
    firstSeed: 12,
    edits: [{ file: leaseTimers, find: 'if (!isLasting(bytes))', replace: 'if (false)' }],
    profile: {},
  },
  {
    name: 'collects a lease that may still have a holder',
    mode: 'liveness',
    firstSeed: 17,
    edits: [{ file: leaseTimers, find: 'absentSince < threshold', replace: 'false' }],
    profile: {},
  },
];

const longLivedKeys = 'test/scenarios/long-lived-keys.test.js';

export const livenessScenarioMutants: readonly ScenarioPlant[] = [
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
    test: ['test/scenarios/gc-recovery.slow.test.js', 'while replica1 stays down'],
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
    test: ['test/scenarios/resumed-watches.test.js', 'restarts once GC'],
  },
];
