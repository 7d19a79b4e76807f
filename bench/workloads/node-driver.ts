import { loadStatsOf } from '../../src/cli/bench/cluster-bench.ts';
import { Load, type LoadClient } from '../../src/cli/bench/load.ts';
import { drawId, type Random } from '../../src/runtime/random.ts';
import type { RunScope } from '../support/run-scope.ts';
import { type Contender, type Driver, fillCallers, type StoreClient } from './driver.ts';
import { prefixOf, type WorkloadName, workloads } from './workload.ts';

/** Generates load as a Node.js service does: all callers share one client on one thread. */
export function nodeDriver({ clock, random, signal }: RunScope): Driver {
  return {
    async fill({ client }, firstKey, count) {
      const load = new Load(clock, { signal });
      await load.callEach([workloadClient(random, client, 'put')], fillCallers, firstKey, count);
      // Throws if a key could not be written.
      load.outcome();
    },
    async run(contender, { workload, callers, seconds, nextKey }) {
      const load = new Load(clock, { signal });
      await load.callFor(
        [loadClientOf(random, contender, workload)],
        callers,
        seconds * 1_000,
        nextKey,
      );
      return loadStatsOf(load.outcome());
    },
  };
}

/** Performs one operation of the workload per call, and checks its result. */
function loadClientOf(random: Random, contender: Contender, name: WorkloadName): LoadClient {
  const { client, compareAndSet, operations } = contender;
  const { operation, value, ownKeys, fanOut = 1 } = workloads[name];
  const calling = (call: (keyNumber: number) => Promise<boolean>): LoadClient => ({
    call: (rawKey) => call(numberOf(rawKey)),
  });
  switch (operation) {
    case 'cas':
      return calling((keyNumber) => compareAndSet(keyOf(name, keyNumber)).then(() => true));
    case 'list':
      return calling(async (keyNumber) => {
        const group = keyNumber % ((ownKeys ?? fanOut) / fanOut);
        const values = await operations.list(`${prefixOf(name)}${group}/`);
        return values.length === fanOut && values.every((listed) => listed === value);
      });
    case 'touch':
      return calling(async (keyNumber) => {
        const key = keyOf(name, keyNumber);
        return (await client.get(key)) === value && operations.expire(key, keyNumber);
      });
    case 'transact':
      return calling((keyNumber) => {
        const keys = Array.from({ length: fanOut }, (_none, step) =>
          ownKeys ? keyOf(name, (keyNumber + step) % ownKeys) : `transact/${drawId(random)}`,
        );
        return operations.transact(keys, value, ownKeys !== undefined);
      });
    default:
      return workloadClient(random, client, name);
  }
}

/** Makes the workload's mix of gets and puts, and checks the value of each read. */
export function workloadClient(
  random: Pick<Random, 'fraction'>,
  client: StoreClient,
  name: WorkloadName,
): LoadClient {
  const { value, readShare, readBeforeWrite } = workloads[name];
  return {
    async call(rawKey) {
      const key = keyOf(name, numberOf(rawKey));
      const isRead = random.fraction() < readShare;
      if ((isRead || readBeforeWrite) && (await client.get(key)) !== value) return false;
      if (!isRead) await client.put(key, value);
      return true;
    },
  };
}

/** The inverse of `benchKey`. */
function numberOf(rawKey: Buffer): number {
  return Number(rawKey.toString('latin1', rawKey.lastIndexOf(':') + 1));
}

/** A key such as `bench:000123`, as in the Go generator. */
function keyOf(name: WorkloadName, keyNumber: number): string {
  return prefixOf(name) + String(keyNumber).padStart(6, '0');
}
