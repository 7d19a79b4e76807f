/** Probes of the limits on LockService. */
import {
  AcquireRequest,
  AcquireResponse,
  ReleaseRequest,
} from '../../../generated/quorate/v1/lock.ts';
import { sleep } from '../../../src/runtime/clock.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import { grpc, openSession, openSessions, send } from './clients.ts';
import { times } from './dataset.ts';
import type { Probe, ProbeScope } from './probe.ts';

/** The length of a gRPC message's prefix. */
const prefixBytes = 5;

/** Holds some locks while waiters arrive, then lets every waiter acquire and release its lock. */
async function contend(scope: ProbeScope, locks: number, waiters: number): Promise<void> {
  const run = scope.clock.realtimeMs();
  const [sessionAt, control] = [await openSessions(scope, waiters), await openSession(scope)];
  const acquire = async (index: number): Promise<string> => {
    const request = { name: `${run}:${index % locks}`, ttl: { seconds: 120n } };
    const raw = grpc(methods.acquire, AcquireRequest, AcquireRequest.fromPartial(request));
    const headers = { ...raw.headers, 'grpc-timeout': '150S' };
    const body = await send(sessionAt(index), { ...raw, headers });
    return AcquireResponse.decode(body.subarray(prefixBytes)).lease;
  };
  const release = (lease: string) =>
    send(control, grpc(methods.release, ReleaseRequest, { lease }));
  const leases = await Promise.all(times(locks, acquire));
  const acquisitions = scope.attempt(waiters, (index) => acquire(index).then(release));
  await sleep(scope.clock, 3_000);
  await Promise.all([acquisitions, ...leases.map(release)]);
}

export const lockProbes: readonly Probe[] = [
  {
    name: 'lock-waiters',
    load: '4,096 waiters for one lock',
    run: (scope) => contend(scope, 1, 4_096),
  },
  {
    name: 'lock-names',
    load: '4,000 waiters for 500 locks',
    run: (scope) => contend(scope, 500, 4_000),
  },
  {
    name: 'lock-names-over',
    load: 'one waiter each for 1,000 locks',
    isOverLimit: true,
    run: (scope) => contend(scope, 1_000, 1_000),
  },
];
