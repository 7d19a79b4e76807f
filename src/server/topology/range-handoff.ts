import { assert } from '../../base/assert.ts';
import { keyAfter } from '../../base/bytes.ts';
import { reached } from '../../base/rare-paths.ts';
import type { KeyRange } from '../../model/key-range.ts';
import type { Token } from '../../model/partitioner.ts';
import type { Ring } from '../../model/ring.ts';
import { TokenSet } from '../../model/token-set.ts';
import { compareVersions } from '../../model/version.ts';
import type { Pause } from '../process/background-task.ts';
import { throttleAfter, throttleFactor } from '../process/throttle.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { KeyedVersion } from '../protocol/data-messages.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import { RangeComparison } from '../repair/range-comparison.ts';
import { areTokensSettled, isDeparting } from '../ring/ring-change.ts';
import type { Storage } from '../storage/records/storage.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import type { BootstrapStates } from './bootstrap-states.ts';

/** Dependencies of {@link RangeHandoff}. */
export interface RangeHandoffContext extends NodeContext {
  readonly replicas: ReplicaDirectory;
  readonly storage: Storage;
  readonly bootstrapStates: BootstrapStates;
  readonly gcThresholds: Pick<GcThresholdStore, 'flushBarrier' | 'gcThresholdOf'>;
  /** Stopped on shutdown. */
  readonly pause: Pause;
}

const sliceKeys = 512;
const compareBatchSize = 256;

/**
 * Transfers and then deletes the data of tokens that this node no longer replicates.
 *
 * Handoff waits until token placement is final, because an abort would need the records again. It
 * then compares them with **all** current replicas and sends each the records that it is missing. A
 * write at ONE may exist only here, especially if this node was down during the change, so handoff
 * does not rely on what the new replicas have streamed.
 *
 * Accepted Paxos proposals are deleted immediately and not transferred, because the current
 * replicas decide their outcome.
 */
export class RangeHandoff {
  readonly #context: RangeHandoffContext;

  constructor(context: RangeHandoffContext) {
    this.#context = context;
  }

  /** Whether data of a released token remains. */
  get isPending(): boolean {
    return this.#tokens().length > 0;
  }

  #tokens(): readonly Token[] {
    const { node, ring, bootstrapStates } = this.#context;
    return bootstrapStates.tokens.filter((token) => !ring.current.holds(node, token));
  }

  /** Hands off and deletes as much as currently possible. The caller retries while data remains. */
  async delete(): Promise<void> {
    const { gcThresholds, logger, node, pause, storage, bootstrapStates } = this.#context;
    const ring = this.#context.ring.current;
    const tokens = this.#tokens();
    if (tokens.length === 0) return;
    const released = TokenSet.of(tokens);
    const isReleased = (key: Uint8Array) => released.has(ring.partitioner.tokenOf(key));
    const isPlacementFinal = areTokensSettled(ring);
    // A write that was admitted before the token moved is invisible until it is durable.
    if (isPlacementFinal) await gcThresholds.flushBarrier();
    await removeProposals(storage, isReleased);
    if (!isPlacementFinal) return;
    await abandonCorruptKeys(storage, isReleased);
    const comparisons = this.#comparisons(ring, released);
    let deleted = 0;
    // Handoff is urgent if a decommission is waiting for it.
    const times = isDeparting(ring, node) ? 1 : throttleFactor;
    for await (const { keys, range } of keySlices(this.#context, times)) {
      const found = keys.filter(isReleased);
      const isInSync = found.length > 0 && (await this.#areSame(comparisons, range));
      for (let from = 0; from < found.length; from += compareBatchSize) {
        const batch = found.slice(from, from + compareBatchSize);
        if (
          !(isInSync || (await this.#transferToAll(ring, batch))) ||
          this.#context.ring.current !== ring
        )
          return;
        const held = this.#context.ring.current.tokensHeld(node);
        assert(released.common(held).isEmpty, 'handoff never deletes a token that the node holds');
        await removeKeys(storage, batch);
        deleted += batch.length;
      }
    }
    if (pause.isStopped) return;
    await bootstrapStates.set(tokens, () => undefined);
    logger.info('handoff complete: local copies deleted', { tokens: tokens.length, keys: deleted });
  }

  /** One comparison per current replica, covering its share of the tokens. */
  #comparisons(ring: Ring, released: TokenSet): readonly RangeComparison[] {
    const holders = new Set(released.tokens().flatMap((token) => this.#holdersOf(ring, token)));
    return [...holders].map((source) => {
      const tokens = released.common(ring.tokensHeld(source));
      return new RangeComparison(this.#context, { source, tokens, epoch: ring.epoch });
    });
  }

  /** The recipients of a token's data. A leaving node skips those declared lost. */
  #holdersOf(ring: Ring, token: Token): readonly string[] {
    const gone = isDeparting(ring, this.#context.node) ? ring.change?.without : undefined;
    return ring.holdersOf(token).filter((holder) => !gone?.includes(holder));
  }

  /** Whether all replicas' digests of a range match, which avoids a key-by-key comparison. */
  async #areSame(comparisons: readonly RangeComparison[], range: KeyRange): Promise<boolean> {
    return (await Promise.all(comparisons.map((each) => each.holdsSame(range)))).every(Boolean);
  }

  /**
   * Brings every replica up to the local versions of the keys. @returns whether that succeeded.
   *
   * @param ring the ring that released the keys. A later one may have returned them to this node.
   */
  async #transferToAll(ring: Ring, keys: readonly Uint8Array[]): Promise<boolean> {
    const { storage } = this.#context;
    if (this.#context.ring.current !== ring) return false;
    const byNode = new Map<string, KeyedVersion[]>();
    for (const key of keys) {
      const version = versionOf(storage, key);
      if (version === undefined) continue;
      for (const node of this.#holdersOf(ring, ring.partitioner.tokenOf(key))) {
        const compared = byNode.get(node) ?? [];
        compared.push({ key, version });
        byNode.set(node, compared);
      }
    }
    const transfers = [...byNode].map(([node, compared]) =>
      this.#transferTo(node, ring.epoch, compared),
    );
    return (await Promise.all(transfers)).every(Boolean);
  }

  async #transferTo(
    node: string,
    epoch: number,
    compared: readonly KeyedVersion[],
  ): Promise<boolean> {
    const { storage } = this.#context;
    const reply = await askReplica(this.#context, node, { operation: 'compare', epoch, compared });
    if (reply.outcome !== 'compared') return false;
    const sent = reply.differences.map(async ({ index, version }) => {
      const { key, version: own } = compared[index] ?? {};
      if (key === undefined || compareVersions(version, own) >= 0) return true;
      const record = storage.get(key);
      if (record === undefined) return true;
      reached('ring: handoff sends a record');
      const replicate = { operation: 'replicate', key, record } as const;
      const response = await askReplica(this.#context, node, replicate);
      // A record rejected as below the GC threshold is obsolete, and no replica may store it again.
      const isCollected =
        response.outcome === 'refused' && response.reason === 'below-gc-threshold';
      return response.outcome === 'ok' || isCollected;
    });
    return (await Promise.all(sent)).every(Boolean);
  }
}

/** The version of a record; `undefined` if it is absent or corrupt, and so cannot be sent. */
function versionOf(storage: Pick<Storage, 'versionOf'>, key: Uint8Array) {
  try {
    return storage.versionOf(key);
  } catch {
    return undefined;
  }
}

/**
 * Yields all keys in slices, each with the range that it covers. The caller may delete them while
 * iterating. Sleeps for `times` the duration of each slice, and returns early if `pause` is stopped.
 */
export async function* keySlices(
  { clock, pause, storage }: Pick<RangeHandoffContext, 'clock' | 'pause' | 'storage'>,
  times: number,
): AsyncIterable<{ readonly keys: readonly Uint8Array[]; readonly range: KeyRange }> {
  for (let start: Uint8Array = new Uint8Array(); !pause.isStopped;) {
    const beganMs = clock.monotonicMs();
    const keys = storage.keys({ start, end: undefined }, sliceKeys);
    const last = keys.at(-1);
    if (last === undefined) return;
    const end = keyAfter(last);
    yield { keys, range: { start, end } };
    await throttleAfter(clock, beganMs, times);
    start = end;
  }
}

/**
 * Abandons the repair of corrupt keys. A record written over a corrupt one is kept and becomes
 * readable, so that it can be compared and deleted.
 */
export async function abandonCorruptKeys(
  storage: Pick<Storage, 'corrupt' | 'repair'>,
  isAbandoned: (key: Uint8Array) => boolean,
): Promise<void> {
  for (const key of storage.corrupt.keys())
    if (isAbandoned(key)) await storage.repair(key, undefined);
}

/** Deletes records, including corrupt ones. */
export async function removeKeys(
  storage: Pick<Storage, 'repair' | 'remove' | 'versionOf'>,
  keys: readonly Uint8Array[],
): Promise<void> {
  const intact: KeyedVersion[] = [];
  for (const key of keys) {
    const version = versionOf(storage, key);
    if (version !== undefined) intact.push({ key, version });
    else await storage.repair(key, undefined);
  }
  await storage.remove(intact);
}

/** Deletes the accepted Paxos proposals of the matching keys. */
export async function removeProposals(
  storage: Pick<Storage, 'dropProposal' | 'proposals'>,
  isRemoved: (key: Uint8Array) => boolean,
): Promise<void> {
  for (let start: Uint8Array | undefined = new Uint8Array(); start !== undefined;) {
    const { found, next } = storage.proposals.list(start, sliceKeys);
    const removed = found.filter(({ key }) => isRemoved(key));
    await Promise.all(removed.map(({ key, ...proposal }) => storage.dropProposal(key, proposal)));
    start = next;
  }
}
