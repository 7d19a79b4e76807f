import { bytesToMapKey } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { reached } from '../../base/rare-paths.ts';
import type { KeyRange } from '../../model/key-range.ts';
import { compareVersions } from '../../model/version.ts';
import type { ComparedKey } from '../coordinator/list/list-core.ts';
import type { FeedPartContext } from './feed-context.ts';
import type { ReplicaFollower } from './replica-follower.ts';
import type { WatchPosition } from './watch-position.ts';

/** Heap bytes per key, apart from the key's own. */
const keyBytes = 80;

/**
 * Finds the keys that changed or expired since a watcher's position, which holds an offset in each
 * replica's change log and a time for expiries.
 *
 * Every completed write is in the change log of some replica of each majority, so the logs of a
 * majority suffice. If fewer logs reach back to the position, one replica's log per key is enough, at
 * the cost of comparing the range: a write that this replica has not logged leaves it behind a majority
 * on that key.
 *
 * Call {@link find} once, and {@link release} afterwards whatever its outcome.
 */
export class MissedKeys {
  readonly keys = new Set<string>();
  readonly #context: FeedPartContext;
  readonly #position: WatchPosition;
  #bytes = 0;
  #isFinished = false;

  constructor(context: FeedPartContext, position: WatchPosition) {
    this.#context = context;
    this.#position = position;
  }

  /** Returns the memory of {@link keys} to the quota. */
  release(): void {
    this.#context.release(this.#bytes);
  }

  /**
   * @returns whether {@link keys} is complete; not if too little history or memory remains.
   * @throws QuorateError if a majority is unavailable, in which case the position may still be valid.
   */
  async find(followers: readonly ReplicaFollower[]): Promise<boolean> {
    try {
      return await this.#find(followers);
    } finally {
      this.#isFinished = true;
    }
  }

  async #find(followers: readonly ReplicaFollower[]): Promise<boolean> {
    const { expiries, hasMajorities, node: own, replicas } = this.#context;
    const expired = expiries.since(this.#position.timeMs);
    if (!expired?.every((mapKey) => this.#add(mapKey))) return false;
    const logged = await this.#readLogs(followers, (nodes) => this.#cover(nodes));
    if (this.#cover(logged)) return true;
    if (!hasMajorities((node) => replicas.servesReads(node))) throw unreadable(own, noMajority);
    if (!this.#cover(logged, 1)) return false;
    reached('watch: resumes from a minority of the logs');
    const compared = await this.#compare(logged);
    // A write may have reached those replicas between the first read and the comparison.
    const again = followers.filter(({ node }) => compared.includes(node));
    const isAll = (nodes: readonly string[]) => nodes.length === logged.length;
    return isAll(await this.#readLogs(again, isAll));
  }

  #cover(nodes: readonly string[], required?: number): boolean {
    return this.#context.hasMajorities((node) => nodes.includes(node), required);
  }

  /** @returns the replicas whose logs reach back to the position, as soon as they are enough. */
  async #readLogs(
    followers: readonly ReplicaFollower[],
    isEnough: (nodes: readonly string[]) => boolean,
  ): Promise<readonly string[]> {
    const { places, timeMs } = this.#position;
    const nodes: string[] = [];
    await new Promise<unknown>((resolve) => {
      const reads = followers.map(async (follower) => {
        const since = places.get(follower.node);
        if (since === undefined) return;
        const results = await Promise.all([
          follower.keysSince(since, (mapKey) => this.#add(mapKey)),
          follower.retainsExpiriesSince(timeMs),
        ]);
        if (results.every(Boolean)) nodes.push(follower.node);
        if (isEnough(nodes)) resolve(undefined);
      });
      void Promise.all(reads).then(resolve);
    });
    return [...nodes];
  }

  /** Adds the keys on which the nodes are behind. @returns the nodes that were compared in full. */
  async #compare(nodes: readonly string[]): Promise<readonly string[]> {
    const { coordinator, hasEnded, range, resyncs } = this.#context;
    const reader = coordinator.compare(nodes);
    for (let remaining: KeyRange | undefined = range; remaining !== undefined;) {
      const from: KeyRange = remaining;
      const page = await resyncs.run(() => reader.read(from));
      if (page instanceof QuorateError) throw page;
      const behind = page.differing.filter((key) => !holdsNewest(nodes, key));
      if (hasEnded() || !behind.every(({ key }) => this.#add(bytesToMapKey(key)))) return [];
      ({ remaining } = page);
    }
    return reader.compared;
  }

  /** @returns whether the search may continue. */
  #add(mapKey: string): boolean {
    if (this.#isFinished) return false;
    if (this.keys.has(mapKey)) return true;
    if (!this.#context.reserve(keyBytes + mapKey.length)) return false;
    this.keys.add(mapKey);
    this.#bytes += keyBytes + mapKey.length;
    return true;
  }
}

function holdsNewest(nodes: readonly string[], { versions }: ComparedKey): boolean {
  const all = [...versions.values()];
  return nodes.some((node) => {
    const own = versions.get(node);
    return own !== undefined && all.every((other) => compareVersions(own, other) >= 0);
  });
}

export const noMajority = 'too few replicas are reachable';

/** The error that sends a watch to another node. */
export function unreadable(node: string, reason: string): QuorateError {
  const message = `${node} cannot read the watched keys (${reason}): resume the watch at another node`;
  return new QuorateError('NOT_ENOUGH_REPLICAS', { mayHaveApplied: false }, message);
}
