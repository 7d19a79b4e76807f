import { loadStatsOf } from '../../src/cli/bench/cluster-bench.ts';
import { Load, type LoadClient } from '../../src/cli/bench/load.ts';
import type { Random } from '../../src/runtime/random.ts';
import type { RunScope } from '../support/run-scope.ts';
import { type Driver, fillCallers, type StoreClient } from './driver.ts';
import { type Workload, workloads } from './workload.ts';

/** Generates load as a Node.js service does: all callers share one client on one thread. */
export function nodeDriver({ clock, random, signal }: RunScope): Driver {
  return {
    async fill({ client }, firstKey, count) {
      const load = new Load(clock, { signal });
      await load.callEach(
        [workloadClient(random, client, workloads.put)],
        fillCallers,
        firstKey,
        count,
      );
      // Throws if a key could not be written.
      load.outcome();
    },
    async run({ client, compareAndSet }, { workload: name, callers, seconds, nextKey }) {
      const workload = workloads[name];
      const load = new Load(clock, { signal });
      const loadClient: LoadClient =
        workload.operation === 'cas'
          ? { call: (key) => compareAndSet(textKey(key)).then(() => true) }
          : workloadClient(random, client, workload);
      await load.callFor([loadClient], callers, seconds * 1_000, nextKey);
      return loadStatsOf(load.outcome());
    },
  };
}

/** Performs one operation of the workload per call, and checks the value of each read. */
export function workloadClient(
  random: Pick<Random, 'fraction'>,
  client: StoreClient,
  { value, readShare, readBeforeWrite }: Workload,
): LoadClient {
  return {
    async call(rawKey) {
      const key = textKey(rawKey);
      const isRead = random.fraction() < readShare;
      if ((isRead || readBeforeWrite) && (await client.get(key)) !== value) return false;
      if (!isRead) await client.put(key, value);
      return true;
    },
  };
}

/** Removes the binary prefix, which leaves a key such as `bench:000123`, as in the Go generator. */
function textKey(rawKey: Buffer): string {
  return rawKey.toString('latin1', 2);
}
