import { formatHex } from '../../../src/base/bytes.ts';
import {
  isWithin,
  type KeyRange,
  rangeOfKey,
  rangeOfPrefix,
} from '../../../src/model/key-range.ts';
import { formatVersion } from '../../../src/model/version.ts';
import { type SimulatedCluster, textOf } from '../../support/simulated-cluster.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { WatchingClient } from '../../support/workloads/watching-client.ts';
import type { Call } from '../checkers/history.ts';
import { keysOf } from './clients.ts';
import type { Profile } from './profile.ts';

/** A ring change may have to wait for a rebuild, which copies nothing for 30 s. */
const catchUpMsMax = 120_000;

/** Clients that watch during the run. They must catch up unaided, and end with what a QUORUM read returns. */
export class Watchers {
  readonly #cluster: SimulatedCluster;
  readonly #watching: readonly { readonly client: WatchingClient; readonly range: KeyRange }[];
  readonly #lagging: string[] = [];

  /** @param histories the calls of the workloads, which grow during the run. */
  constructor(
    cluster: SimulatedCluster,
    seed: number,
    profile: Profile,
    ...histories: (readonly Call[])[]
  ) {
    const random = new SeededRandom(seed * 2 + 6);
    const calls = () => histories.flat();
    this.#cluster = cluster;
    this.#watching = Array.from({ length: profile.watchers }, (_, index) => {
      const range = random.pick([
        rangeOfPrefix(new Uint8Array()),
        rangeOfPrefix(new TextEncoder().encode('7')),
        rangeOfKey(random.pick(keysOf(profile))),
      ]);
      const options = { calls, restMsMax: random.pick([0, 20, 500]), moves: random.pick([0, 0.1]) };
      // Long enough for a key to expire and be collected.
      const isAway = profile.quietKeys !== undefined && index % 2 === 1;
      const away = isAway && { moves: 0.2, awayMsMax: random.pick([300, 4_000]) };
      const client = new WatchingClient(cluster, random, { range, ...options, ...away });
      void client.run();
      return { client, range };
    });
  }

  /**
   * Advances time until every watcher has every acknowledged write and expiry. Call it when the faults and
   * the load have ended, and before any read: its write-back would notify a watcher that has missed a change.
   */
  async catchUp(): Promise<void> {
    if (this.#lagging.length > 0) return;
    const missing = () =>
      this.#watching.flatMap(({ client }, index) =>
        client.missing().map((problem) => `watcher ${index}: ${problem}`),
      );
    if (missing().length === 0) return;
    await this.#cluster.time
      .until(() => missing().length === 0, catchUpMsMax, 100)
      .catch(() => this.#lagging.push(...missing()));
  }

  /** Reports incorrect and missing watch events. */
  async problems(keys: readonly Uint8Array[]): Promise<readonly string[]> {
    const { time } = this.#cluster;
    const [node = ''] = this.#cluster.names;
    const { coordinator, links, ring } = this.#cluster.engine(node).parts;
    const problems = [...this.#lagging];
    for (const [index, { client, range }] of this.#watching.entries()) {
      const complain = (problem: string) => problems.push(`watcher ${index}: ${problem}`);
      try {
        await time.until(() => client.isCurrent, 30_000, 100);
      } catch {
        complain('never became current');
      }
      client.problems.forEach(complain);
      for (const key of keys.filter((one) => isWithin(one, range))) {
        const seen = client.seen.get(formatHex(key));
        // A delayed frame can make a node appear down briefly.
        await time.until(() => ring.current.nodes.every((each) => links.isLive(each)), 30_000, 100);
        const read = { key, level: 'QUORUM', timeoutMs: 5_000, isExplained: false } as const;
        const { record } = await time.settle(coordinator.get(read));
        const text = record?.value && textOf(record.value);
        const isSame =
          seen?.text === text && (!text || seen?.version === formatVersion(record?.version));
        if (!isSame) complain(`knows ${formatHex(key)} as ${seen?.text}, and it is ${text}`);
      }
      client.stop();
    }
    return problems;
  }
}
