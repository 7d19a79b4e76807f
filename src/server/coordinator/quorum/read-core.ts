/**
 * Reads a key from replicas that may disagree.
 *
 * Returning the newest response is not enough: that write may have reached only one replica, and
 * the next read could miss it. QUORUM and ALL therefore write it back first, as in Attiya, Bar-Noy
 * and Dolev (1995).
 *
 * Invariant: at these levels, a version is returned only once a quorum holds it or a newer one. See
 * docs/adr/0001-abd-for-quorum.md.
 */

import {
  compareVersions,
  isThresholdVersion,
  newerVersion,
  type Version,
} from '../../../model/version.ts';
import { thresholdTombstone, type VersionedValue } from '../../../model/versioned-value.ts';
import { NodeMap, NodeSet } from '../../protocol/node-set.ts';
import { isMet, type Quorum } from '../../protocol/quorum-tally.ts';
import type { ReplicaPlan } from '../plan/replica-plan.ts';

/** The next action of a read. */
export type ReadStep =
  | { readonly kind: 'wait' }
  | { readonly kind: 'ask'; readonly node: string }
  | { readonly kind: 'fetch'; readonly node: string }
  | {
      readonly kind: 'write-back';
      readonly record: VersionedValue;
      readonly nodes: readonly string[];
      /** Whether a majority of a joint token's old replicas holds the record. */
      readonly isHeld: boolean;
    }
  | { readonly kind: 'answer'; readonly record: VersionedValue | undefined }
  | { readonly kind: 'unreachable' };

/**
 * Decides the outcome of a get from the replicas' replies. Pure: ReadOperation performs each
 * `step()` and reports the replies.
 *
 * An ordered write (QUORUM or ALL) queried a quorum before it chose its version; a weak write did not.
 * If the newest version v comes from an ordered write, newer versions count toward its quorum, so
 * the read ends however often the key is written. A weak write may be older than an operation that
 * completed before it began, and must then never be returned. For a weak write the quorum must hold
 * exactly v, or the read moves on to the newer version.
 *
 * A token is joint while it moves to new replicas. The read then needs quorums of both the old and the
 * next replicas. A bootstrapping replica may report no record; the quorum of old replicas compensates.
 *
 * For an absent key, a replica reports its GC threshold (the clock below which it may have purged
 * tombstones) as the version. The read treats such a threshold version as a tombstone.
 *
 * A failed replica no longer counts, unless it is reinstated. The other replies stay valid, because all
 * were given during this read.
 */
export class ReadCore {
  readonly #plan: ReplicaPlan;
  readonly #asked: NodeSet;
  readonly #failed: NodeSet;
  readonly #held: NodeMap<Version | undefined>;
  readonly #writtenBack: NodeMap<Version>;
  #newest: Version | undefined;
  #newestRecord: VersionedValue | undefined;
  readonly #isOrdered: (record: VersionedValue) => boolean;
  /** An ordered record that was the newest of a quorum. The read returns it and no newer one. */
  #pinned: VersionedValue | undefined;
  #sparesFull: boolean;
  #fetchingFrom: string | undefined;
  #fetchingVersion: Version | undefined;

  /** @param isOrdered see `write-order.ts`. */
  constructor(plan: ReplicaPlan, isOrdered: (record: VersionedValue) => boolean = () => false) {
    this.#plan = plan;
    this.#isOrdered = isOrdered;
    this.#sparesFull = plan.readable.some((node) => !plan.writable.includes(node));
    this.#asked = new NodeSet(plan.replicas);
    this.#failed = new NodeSet(plan.replicas);
    this.#held = new NodeMap(plan.replicas);
    this.#writtenBack = new NodeMap(plan.replicas);
  }

  /** Notes that a replica was asked for its version or value. */
  markAsked(node: string): void {
    this.#asked.add(node);
  }

  /** Notes that a replica was sent a version to store. */
  markWrittenBack(node: string, version: Version): void {
    this.#writtenBack.set(node, version);
  }

  /**
   * Records a reply to a read or write-back. Replies may be reordered, but a replica's version
   * never decreases, so the newest one counts.
   */
  addHeld(node: string, version: Version | undefined, record?: VersionedValue): void {
    if (this.#failed.has(node)) return;
    this.#held.set(node, newerVersion(this.#held.get(node), version));
    this.#newest = newerVersion(this.#newest, version);
    // A GC threshold above the pinned record means that the record has been collected.
    if (this.#pinned && isThresholdVersion(version) && !this.#isBehind(node, this.#pinned.version))
      this.#pinned = undefined;
    if (compareVersions(record?.version, this.#newestRecord?.version) > 0) {
      this.#newestRecord = record;
    }
  }

  /** Records the reply to a value fetch. */
  addFetched(node: string, version: Version | undefined, record?: VersionedValue): void {
    if (this.#fetchingFrom !== node) return this.addHeld(node, version, record);
    this.#fetchingFrom = undefined;
    // The replica lost the version that it reported, as an in-memory replica does on restart.
    if (compareVersions(version, this.#fetchingVersion) < 0) this.addFailure(node);
    else this.addHeld(node, version, record);
  }

  /** A replica did not answer, or no longer has the value whose version it reported. */
  addFailure(node: string): void {
    if (this.#fetchingFrom === node) this.#fetchingFrom = undefined;
    this.#failed.add(node);
    this.#held.delete(node);
    this.#pinned = undefined;
    this.#newest = undefined;
    for (const other of this.#plan.replicas) {
      this.#newest = newerVersion(this.#newest, this.#held.get(other));
    }
    // If no remaining replica holds that record, an older value must be fetched.
    if (this.newestRecord() === undefined) this.#newestRecord = undefined;
  }

  /** Lets a failed replica count again, because its refusal was temporary. The caller must ask it. */
  reinstate(node: string): void {
    this.#failed.delete(node);
    this.#writtenBack.delete(node);
  }

  /** Notes that the value is being fetched from a replica. */
  markFetching(node: string): void {
    this.#fetchingFrom = node;
    this.#fetchingVersion = this.#held.get(node);
  }

  /** Whether write-backs still avoid a replica whose disk is full. */
  get sparesFull(): boolean {
    return this.#sparesFull;
  }

  /** Allows write-backs to full replicas, because the others are too slow. */
  stopSparingFull(): void {
    this.#sparesFull = false;
  }

  /** How many replicas have answered. */
  get received(): number {
    return this.#held.size;
  }

  get failed(): number {
    return this.#failed.size;
  }

  hasAnswered(node: string): boolean {
    return this.#held.has(node);
  }

  /** Whether a replica has reported `version` or a newer one. */
  isKnownToHold(node: string, version: Version | undefined): boolean {
    return this.hasAnswered(node) && !this.#isBehind(node, version);
  }

  hasFailed(node: string): boolean {
    return this.#failed.has(node);
  }

  /** Whether the other replicas that have answered form a quorum. */
  hasQuorumWithout(node: string): boolean {
    return isMet(this.#plan.quorums, (other) => other !== node && this.#held.has(other));
  }

  wasAsked(node: string): boolean {
    return this.#asked.has(node);
  }

  heldBy(node: string): Version | undefined {
    return this.#held.get(node);
  }

  /** The nearest live replica that has not been asked yet. */
  nextToAsk(): string | undefined {
    return this.#plan.readable.find((node) => !this.#asked.has(node));
  }

  /** The newest version reported by a replica that has not failed. */
  newest(): Version | undefined {
    return this.#newest;
  }

  /** The newest record, if its value has been received. */
  newestRecord(): VersionedValue | undefined {
    const newest = this.newest();
    const threshold = thresholdTombstone(newest);
    if (threshold !== undefined) return threshold;
    const isCurrent = compareVersions(this.#newestRecord?.version, newest) === 0;
    return isCurrent ? this.#newestRecord : undefined;
  }

  /** The replicas that answered with an older version and have not been sent the newest. */
  stale(): readonly string[] {
    const newest = this.newest();
    if (newest === undefined) return [];
    return this.#plan.readable.filter(
      (node) => this.#held.has(node) && this.#isBehind(node, newest) && !this.#isSent(node, newest),
    );
  }

  /** A replica that holds the newest version, to fetch its value from. */
  holderOfNewest(): string | undefined {
    const newest = this.newest();
    return this.#plan.readable.find(
      (node) => this.#held.has(node) && compareVersions(this.#held.get(node), newest) === 0,
    );
  }

  /**
   * The next action. Record an `ask`, `fetch` or `write-back` with its `mark` method, or the same step
   * is returned again. `answer` and `unreachable` end the read.
   */
  step(): ReadStep {
    if (!isMet(this.#plan.quorums, (node) => this.#held.has(node))) return this.#gather();
    const newest = this.newest();
    if (newest === undefined) return { kind: 'answer', record: undefined };
    const record = this.#pinned ?? this.newestRecord();
    if (record === undefined) return this.#fetch();
    if (!this.#plan.isLinearizable || this.#isHeldBy(this.#plan.quorums, record.version)) {
      return { kind: 'answer', record };
    }
    if (!isThresholdVersion(record.version) && this.#isOrdered(record)) this.#pinned = record;
    return this.#writeBack(record);
  }

  #gather(): ReadStep {
    const { quorums, readable } = this.#plan;
    const mayAnswer = (node: string) => readable.includes(node) && !this.#failed.has(node);
    if (!isMet(quorums, mayAnswer)) return { kind: 'unreachable' };
    const node = this.nextToAsk();
    if (node === undefined || isMet(quorums, (asked) => this.#isAskedAndLive(asked))) {
      return { kind: 'wait' };
    }
    return { kind: 'ask', node };
  }

  #isAskedAndLive(node: string): boolean {
    return this.#asked.has(node) && !this.#failed.has(node);
  }

  #fetch(): ReadStep {
    if (this.#fetchingFrom !== undefined) return { kind: 'wait' };
    const node = this.holderOfNewest();
    return node === undefined ? { kind: 'wait' } : { kind: 'fetch', node };
  }

  #writeBack(record: VersionedValue): ReadStep {
    const behind = this.#plan.readable.filter(
      (node) => !this.#failed.has(node) && this.#isBehind(node, record.version),
    );
    const unsent = behind.filter((node) => !this.#isSent(node, record.version));
    // A bootstrapping replica accepts an old record only once a quorum of old replicas holds it.
    const [old, next] = this.#plan.quorums;
    const isHeld = next !== undefined && old !== undefined && this.#isHeldBy([old], record.version);
    const isFirst = (node: string) => next === undefined || isHeld || old?.nodes.includes(node);
    const { readable, writable } = this.#plan;
    const isFull = (node: string) => !writable.includes(node);
    // A full replica has little space for write-backs, so it gets one only if no reply can replace it.
    const unasked = readable.find((node) => isFull(node) && !this.#asked.has(node));
    if (unasked !== undefined) return { kind: 'ask', node: unasked };
    const isLastResort =
      !this.#sparesFull ||
      behind.filter(isFirst).every((node) => isFull(node) && this.#held.has(node));
    const nodes = unsent.filter((node) => isFirst(node) && (isLastResort || !isFull(node)));
    return nodes.length === 0 ? { kind: 'wait' } : { kind: 'write-back', record, nodes, isHeld };
  }

  #isHeldBy(quorums: readonly Quorum[], version: Version): boolean {
    const holds = (node: string) => compareVersions(this.#held.get(node), version) === 0;
    const holdsAtLeast = (node: string) => !this.#isBehind(node, version);
    return isMet(quorums, this.#pinned === undefined ? holds : holdsAtLeast);
  }

  #isBehind(node: string, version: Version | undefined): boolean {
    return compareVersions(this.#held.get(node), version) < 0;
  }

  #isSent(node: string, version: Version): boolean {
    return compareVersions(this.#writtenBack.get(node), version) >= 0;
  }
}
