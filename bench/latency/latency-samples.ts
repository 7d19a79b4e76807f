/** Times single sequential calls for `npm run bench -- latency`. */

import { sleep } from '../../src/runtime/clock.ts';
import { drawId } from '../../src/runtime/random.ts';
import type { RunScope } from '../support/run-scope.ts';
import { nodeIndexes, type Store } from '../support/stores/store.ts';

export const operations = [
  'get',
  'put',
  'create with TTL',
  'CAS',
  'increment',
  'lock acquire',
  'lock release',
  'lock handoff',
] as const;
export type Operation = (typeof operations)[number];

/**
 * Stands in for a random choice of nodes. A call's cost depends on which node served the previous
 * call, and this cycle contains every pair of consecutive nodes once, so few samples are unbiased.
 */
export const randomNodes: readonly number[] = [0, 0, 1, 0, 2, 1, 1, 2, 2];

interface SampleOptions {
  /** The calls cycle through these nodes. */
  readonly nodes: readonly number[];
  readonly samples: number;
  readonly roundTripMs: number;
}

/** The first calls on a key are not recorded, because they can need extra round trips. */
const discardedSamples = 2;
const warmUpCallers = 16;
const warmUpKeysPerCaller = 100;

/** Returns the milliseconds of each call. All operations but create reuse one key. */
export async function sampleLatencies(
  { clock, random, signal }: RunScope,
  store: Store,
  operation: Operation,
  { nodes, samples, roundTripMs }: SampleOptions,
): Promise<readonly number[]> {
  let calls = 0;
  const node = (): number => nodes[calls++ % nodes.length] ?? 0;
  const timesMs: number[] = [];
  const time = async (action: () => Promise<unknown>): Promise<void> => {
    const startMs = clock.monotonicMs();
    await action();
    timesMs.push(clock.monotonicMs() - startMs);
  };
  const key = drawId(random);
  let version = await store.put(node(), key);
  let [holder, waiter] = await Promise.all([store.locker(key), store.locker(key)]);
  if (operation === 'lock handoff') await holder.acquire(node());
  const steps: Record<Operation, () => Promise<void>> = {
    get: () => time(() => store.get(node(), key)),
    put: () => time(() => store.put(node(), key)),
    'create with TTL': () => time(() => store.create(node(), `${key}:${calls}`)),
    CAS: () =>
      time(async () => {
        version = await store.compareAndSet(node(), key, version);
      }),
    increment: () => time(() => store.increment(node(), `${key}:counter`)),
    'lock acquire': () => time(() => holder.acquire(node())).then(() => holder.release(node())),
    'lock release': () => holder.acquire(node()).then(() => time(() => holder.release(node()))),
    async 'lock handoff'() {
      const granted = waiter.acquire(node());
      // The waiter needs several round trips to join the queue.
      await Promise.race([granted, sleep(clock, 50 + 12 * roundTripMs)]);
      await Promise.all([time(() => granted), holder.release(node())]);
      [holder, waiter] = [waiter, holder];
    },
  };
  while (timesMs.length < discardedSamples + samples) {
    signal.throwIfAborted();
    await steps[operation]();
  }
  return timesMs.slice(discardedSamples);
}

/**
 * Brings the nodes to the state of a busy cluster: the JIT has compiled their code, and they have
 * written to nearly all tokens. A Quorate node needs an extra fsync for its first write to a token.
 */
export async function warmUp(scope: RunScope, store: Store): Promise<void> {
  const write = async (_none: unknown, caller: number): Promise<void> => {
    for (let index = 0; index < warmUpKeysPerCaller && !scope.signal.aborted; index++) {
      await Promise.all(nodeIndexes.map((node) => store.put(node, `warm:${caller}:${index}`)));
    }
  };
  await Promise.all(Array.from({ length: warmUpCallers }, write));
  const options = { nodes: randomNodes, samples: 50, roundTripMs: 0 };
  await Promise.all(operations.map((each) => sampleLatencies(scope, store, each, options)));
}
