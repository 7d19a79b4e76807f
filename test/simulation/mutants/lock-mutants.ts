import type { Profile } from '../simulator/profile.ts';
import type { Mutant, ScenarioMutant } from './mutant.ts';
import { brief } from './profiles.ts';

const sharedLocks = 'test/simulation/scenarios/locks/shared-locks.slow.test.js';
const abandonedLeases = 'test/simulation/scenarios/locks/abandoned-leases.slow.test.js';
const firstTtl = 'test/simulation/scenarios/locks/lock-first-ttl.long.test.js';
const lockPauses = 'test/simulation/scenarios/locks/lock-pauses.slow.test.js';
const locking: Partial<Profile> = { lockers: 3, clients: 2, durationMs: 6_000 };

/** Bugs in leases and in the lock protocol. */
export const lockMutants: readonly Mutant[] = [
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
        file: 'test/simulation/simulator/lock-service-caller.js',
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

export const lockScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'lets a lease be taken over by the wall clock',
    edits: [
      {
        file: 'src/server/replica/key-acceptor.js',
        find: 'leases.isRunning(key, record)',
        replace: 'undefined',
      },
    ],
    test: [
      'test/simulation/scenarios/locks/leases.slow.test.js',
      'if the step comes while it is being written',
    ],
    isRare: true,
  },
  {
    name: 'times an abandoned lease from its commit',
    edits: [
      {
        file: 'src/server/replica/key-acceptor.js',
        find: 'leases.noteAccepted(key, record);',
        replace: '',
      },
    ],
    test: [abandonedLeases, 'does not make tryLock skip its job'],
  },
  {
    name: 'reports a lock as held before its late timers have been repaired',
    edits: [
      {
        file: 'src/server/coordinator/cas/takeover.js',
        find: 'waitedMs < leaseRepairMs',
        replace: 'false',
      },
    ],
    test: [abandonedLeases, 'responds 20 ms later'],
  },
  {
    name: 'times a lease from the accept of an earlier proposal',
    edits: [
      {
        file: 'src/server/replica/lease-timers.js',
        find: 'accepted?.id === idOf(record) ?',
        replace: 'accepted ?',
      },
    ],
    test: ['test/unit/server/replica/lease-timers.test.js', 'with another request'],
  },
  {
    name: 'forgets the timers of leases when it restarts',
    edits: [
      {
        file: 'src/server/replica/lease-timers.js',
        find: 'if (!isLasting(bytes))',
        replace: 'if (false)',
      },
    ],
    test: [
      'test/simulation/scenarios/locks/expired-leases.slow.test.js',
      'survives a graceful restart',
    ],
    isRare: true,
  },
  {
    name: 'collects a lease that may still have a holder',
    edits: [
      {
        file: 'src/server/replica/lease-timers.js',
        find: 'absentSince < threshold',
        replace: 'false',
      },
    ],
    test: [
      'test/simulation/scenarios/locks/leases.slow.test.js',
      'is garbage-collected only after',
    ],
    isRare: true,
  },
  {
    name: 'lets lock waiters ignore the tickets of other clients',
    edits: [
      {
        file: 'src/locks/lock-contender.js',
        find: 'queue.reservedMs(first) > 0',
        replace: 'false',
      },
    ],
    test: [
      'test/simulation/scenarios/locks/lock-service.slow.test.js',
      'are served in arrival order',
    ],
    isRare: true,
  },
  {
    name: 'derives the holder ID of a lock from the waiter ID',
    edits: [
      {
        file: 'src/locks/lock-contender.js',
        find: 'replaced, onAttempt, skipsIfHeld',
        replace: 'replaced, onAttempt, id: waiter.waiterId, skipsIfHeld',
      },
      {
        file: 'src/locks/create.js',
        find: 'drawId(random)',
        replace: 'options.id ?? drawId(random)',
      },
    ],
    test: ['test/simulation/scenarios/locks/lock-retries.test.js', 'with the same waiter ID'],
    isRare: true,
  },
  {
    name: 'has a recipe that forgets its uncertain put when it gives up',
    edits: [
      {
        file: 'src/locks/create.js',
        find: 'return lost.error;',
        replace: 'return lastError;',
      },
    ],
    test: [
      'test/simulation/scenarios/quorum/write-acknowledgements.test.js',
      'although its retries reach no node',
    ],
    isRare: true,
  },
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
      'test/simulation/scenarios/locks/lock-service.slow.test.js',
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
    name: 'reports an expired lease as held after its timers were lost',
    edits: [{ file: 'src/locks/create.js', find: 'skipsIfHeld && ', replace: 'false && ' }],
    test: [abandonedLeases, 'makes tryLock fail instead of skipping'],
  },
];
