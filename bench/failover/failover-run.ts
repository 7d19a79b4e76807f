/** Runs the workloads of `npm run bench -- failover` together, and fails the store's primary node. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { QuorateError } from '../../src/base/quorate-error.ts';
import { sleep } from '../../src/runtime/clock.ts';
import type { RunScope } from '../support/run-scope.ts';
import { nodeIndexes, type Store } from '../support/stores/store.ts';
import { type Outage, outageOf, type RetriedOperation, windowMs } from './outage.ts';

export const faults = ['freeze', 'kill'] as const;
export type Fault = (typeof faults)[number];

export const failoverWorkloads = ['put', 'shared counter', 'shared lock'] as const;
export type FailoverWorkload = (typeof failoverWorkloads)[number];

interface Caller {
  readonly workload: FailoverWorkload;
  readonly node: number;
  readonly operate: (node: number) => Promise<unknown>;
}

const warmUpMs = 3_000;
const retryDelayMs = 20;
const thinkMsMin = 40;

/** Returns each workload's outage at the healthy nodes. The store is unusable afterwards. */
export async function runFailover(
  scope: RunScope,
  store: Store,
  fault: Fault,
): Promise<ReadonlyMap<FailoverWorkload, Outage>> {
  const { clock, signal } = scope;
  const callers = await callersOf(store);
  let faultMs = Number.POSITIVE_INFINITY;
  const isRunning = (): boolean => !signal.aborted && clock.monotonicMs() < faultMs + windowMs;
  const injectFault = async (): Promise<void> => {
    await sleep(clock, warmUpMs);
    faultMs = clock.monotonicMs();
    if (!signal.aborted) failPrimary(scope, store, fault);
  };
  const [histories] = await Promise.all([
    Promise.all(callers.map((caller) => callRepeatedly(scope, store, caller, isRunning))),
    injectFault(),
  ]);
  signal.throwIfAborted();
  const outages = failoverWorkloads.map((name) => {
    const operations = callers.flatMap(({ workload, node }, index) =>
      workload === name && node !== store.primary ? (histories[index] ?? []) : [],
    );
    if (!operations.some(({ endMs }) => endMs < faultMs)) {
      throw new QuorateError(
        'INTERNAL',
        {},
        `${store.name}: no ${name} succeeded before the fault`,
      );
    }
    return [name, outageOf(operations, faultMs)] as const;
  });
  return new Map(outages);
}

async function callersOf(store: Store): Promise<readonly Caller[]> {
  const counter = await store.keyOfPrimary('counter');
  // Quorate stores a lock under the key "lock:NAME".
  const lockName = (await store.keyOfPrimary('lock:shared')).slice('lock:'.length);
  const callers: Caller[] = [];
  for (const node of nodeIndexes) {
    const locker = await store.locker(lockName);
    let isHeld = false;
    const lock = async (target: number): Promise<void> => {
      if (!isHeld) await locker.acquire(target);
      isHeld = true;
      await locker.release(target);
      isHeld = false;
    };
    callers.push({ workload: 'shared lock', node, operate: lock });
    if (node === store.primary) continue;
    const key = await store.keyOfPrimary(`put${node}:`);
    callers.push(
      { workload: 'put', node, operate: (target) => store.put(target, key) },
      { workload: 'shared counter', node, operate: (target) => store.increment(target, counter) },
    );
  }
  return callers;
}

async function callRepeatedly(
  { clock, random }: RunScope,
  { primary }: Store,
  { node, operate }: Caller,
  isRunning: () => boolean,
): Promise<readonly RetriedOperation[]> {
  const operations: RetriedOperation[] = [];
  let target = node;
  while (isRunning()) {
    const startMs = clock.monotonicMs();
    const failedAtMs: number[] = [];
    while (isRunning()) {
      try {
        await operate(target);
        break;
      } catch {
        failedAtMs.push(clock.monotonicMs());
        if (target === primary) target = (primary + 1) % nodeIndexes.length;
        await sleep(clock, retryDelayMs);
      }
    }
    operations.push({ startMs, endMs: clock.monotonicMs(), failedAtMs });
    await sleep(clock, thinkMsMin * (1 + random.fraction()));
  }
  return operations;
}

function failPrimary({ defer }: RunScope, { name, primaryPid }: Store, fault: Fault): void {
  if (primaryPid === undefined) throw new QuorateError('INTERNAL', {}, `${name} is not running`);
  if (fault === 'freeze') {
    // A frozen node cannot notice that the benchmark has exited. This shell kills the node when its
    // stdin closes, which also happens if the benchmark crashes or is killed.
    const guard = spawn('sh', ['-c', `read -r line; kill -s KILL ${primaryPid}`], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
    });
    const exited = once(guard, 'exit');
    defer(() => Promise.all([exited, guard.stdin.end()]));
  }
  process.kill(primaryPid, fault === 'freeze' ? 'SIGSTOP' : 'SIGKILL');
}
