import type { Profile } from '../simulation/profile.ts';
import type { Mutant, ScenarioMutant } from './mutant.ts';
import { brief } from './profiles.ts';

const incrementBatch = 'src/server/coordinator/cas/increment-batch.js';

const counting: Partial<Profile> = { counters: 2, conditional: 0.8, olderReleases: [] };
const sharedCounters = 'test/scenarios/cas/shared-counters.slow.test.js';
const sharedLocks = 'test/scenarios/locks/shared-locks.slow.test.js';
const firstTtl = 'test/scenarios/locks/lock-first-ttl.slow.test.js';
const lockPauses = 'test/scenarios/locks/lock-pauses.slow.test.js';
const leaseTable = 'test/server/replica/advisory-lease-table.test.js';
const locking: Partial<Profile> = { lockers: 3, clients: 2, durationMs: 6_000 };

/** Bugs that only the counter and lock workloads can expose. */
export const workloadMutants: readonly Mutant[] = [
  {
    name: 'derives the sums of a batch as if every step were 1',
    edits: [
      { file: incrementBatch, find: 'total - laterSum', replace: 'total - BigInt(laterCount)' },
    ],
    profile: counting,
  },
  {
    name: 'gives a retried member of a batch the final sum',
    edits: [
      {
        file: incrementBatch,
        find: 'isOfBatch ? resultFor(share, result) : result',
        replace: 'result',
      },
    ],
    profile: counting,
  },
  {
    name: 'renews the TTL of a counter with every increment',
    edits: [
      {
        file: 'src/server/coordinator/cas/change.js',
        find: 'found.kind), found.expireTimeMs)',
        replace: 'found.kind), expireTimeMs)',
      },
    ],
    profile: { ...counting, counterTtlMs: 2_500 },
  },
  {
    name: 'lets a lock holder trust its lease for longer than the TTL',
    edits: [
      {
        file: 'src/locks/grant.js',
        find: '* 0.9 - clockSkewMsMax',
        replace: '* 4',
      },
    ],
    profile: locking,
  },
  {
    name: 'has a caller of LockService that works on a late grant without renewing it',
    edits: [
      {
        file: 'test/simulation/lock-service-caller.js',
        find: 'const validUntilMs = sentMs + (durationToMs(response.validFor) ?? 0)',
        replace: 'const validUntilMs = time.nowMs + 1_300',
      },
    ],
    profile: {
      ...brief,
      lockers: 2,
      clients: 1,
      restMsMax: 1_000,
      durationMs: 12_000,
      clockSkewMsMax: 0,
    },
  },
];

export const workloadScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'shortens a lease that was waited for',
    edits: [
      {
        file: 'src/server/locks/local-locks.js',
        find: 'firstTtlMs ?? options.ttlMs',
        replace: 'firstTtlMs ?? Math.min(options.ttlMs, 5_000)',
      },
    ],
    test: [
      'test/scenarios/locks/lock-service.slow.test.js',
      'for its full TTL if it is granted after a wait',
    ],
  },
  {
    name: 'states the full validity of a lease that has a first TTL',
    edits: [
      {
        file: 'src/server/locks/local-locks.js',
        find: 'validityMsOf(firstTtlMs,',
        replace: 'validityMsOf(options.ttlMs,',
      },
    ],
    test: [firstTtl, 'excludes others'],
  },
  {
    name: 'counts the write of a lease as part of its wait',
    edits: [
      {
        file: 'src/server/locks/local-locks.js',
        find: 'grant.since.monotonicMs - startMs',
        replace: 'clock.monotonicMs() - startMs',
      },
    ],
    test: [firstTtl, 'slow write'],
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
    name: 'passes one ballot to two holders of the advisory lease',
    edits: [
      {
        file: 'src/server/replica/advisory-lease-table.js',
        find: 'this.#ballots.delete(mapKey);',
        replace: '',
      },
    ],
    test: [leaseTable, 'to one later holder'],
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
    test: [leaseTable, 'of another ring epoch'],
  },
  {
    name: 'passes a ballot on while a node runs 0.3.0',
    edits: [
      {
        file: 'src/server/coordinator/cas/advisory-leases.js',
        find: "!this.#context.capabilities?.allSupport('ballot-handoff')",
        replace: 'false',
      },
    ],
    test: [sharedCounters, 'keeps each ballot at its node'],
  },
  {
    name: 'revokes a forwarded grant that it has delivered',
    edits: [
      {
        file: 'src/server/locks/lock-forwarder.js',
        find: "if (reply.outcome === 'lock')\n                    return resolve(reply);",
        replace: "if (reply.outcome === 'lock') return resolve(reply), revokeGrant(reply);",
      },
    ],
    test: [sharedLocks, 'stays with the caller'],
  },
  {
    name: 'never revokes an undelivered grant',
    edits: [
      { file: 'src/server/locks/lock-forwarder.js', find: 'of revokeDelaysMs', replace: 'of []' },
    ],
    test: [sharedLocks, 'its first replica dies'],
  },
  {
    name: 'sends a grant whose offer was not accepted',
    edits: [
      {
        file: 'src/server/locks/peer-lock-calls.js',
        find: 'await offers.get(grant.holder);',
        replace: '',
      },
    ],
    test: [sharedLocks, 'whose node freezes'],
  },
  {
    name: 'keeps forwarded waiters while its writes hang',
    edits: [
      {
        file: 'src/server/locks/peer-lock-calls.js',
        find: 'return isStalled;',
        replace: 'return false;',
      },
    ],
    test: [lockPauses, 'although no release'],
  },
  {
    name: 'keeps forwarded waiters while its requests fail',
    edits: [{ file: 'src/server/locks/peer-lock-calls.js', find: 'retryForMs: 0,', replace: '' }],
    test: [lockPauses, 'whose clock is off'],
  },
  {
    name: 'reserves a lock for a peer that has just failed',
    edits: [
      {
        file: 'src/server/locks/locks.js',
        find: '!this.#router.hasJustFailed(peer)',
        replace: 'true',
      },
    ],
    test: [lockPauses, 'passes the tickets'],
  },
  {
    name: 'follows a quiet lock on its local replica alone',
    edits: [
      { file: 'src/locks/release-watch.js', find: 'this.#watching !== undefined', replace: 'true' },
    ],
    test: [lockPauses, 'notices an expiry'],
  },
  {
    name: 'closes its coordinator before its lock waiters have left',
    edits: [
      { file: 'src/server/node/engine.js', find: 'await this.parts.locks.stop();', replace: '' },
    ],
    test: [lockPauses, 'removes the tickets'],
  },
  {
    name: 'acknowledges a weak write that only a leaving replica holds',
    edits: [
      {
        file: 'src/server/coordinator/plan/replica-plan.js',
        find: "access !== 'read'",
        replace: 'false',
      },
    ],
    test: ['test/scenarios/quorum/weak-levels.slow.test.js', 'leaving replica alone'],
  },
  {
    name: 'serves a repaired record before a resuming watch can find it',
    edits: [
      {
        file: 'src/server/repair/corruption-repair.js',
        find: 'changes.expect(',
        replace: 'void (',
      },
    ],
    test: ['test/scenarios/storage/corruption.long.test.js', 'reach a resuming watch'],
  },
  {
    name: 'leaves the lease of a cancelled waiter to a peer that has failed',
    edits: [
      {
        file: 'src/server/locks/lock-forwarder.js',
        find: 'await this.#revoke(key, holders);',
        replace: '',
      },
    ],
    test: [lockPauses, 'cancels during its grant'],
  },
  {
    name: 'polls a node of 0.3.0 for a traffic sample',
    edits: [
      {
        file: 'src/server/traffic/gather-traffic.js',
        find: "links.capabilities.supports(node, 'traffic-sampling')",
        replace: 'true',
      },
    ],
    test: ['test/scenarios/monitoring/traffic-samples.test.js', 'names nodes that are down'],
  },
];
