import { compareVersions, newerVersion, type Version } from '../../../model/version.ts';
import { recordOfFloor, type VersionedValue } from '../../../model/versioned-value.ts';
import { NodeMap, NodeSet } from '../../protocol/node-set.ts';
import { isMet, type Quorum } from '../../protocol/quorum-tally.ts';
import type { ReplicaPlan } from '../plan/replica-plan.ts';

/**
 * Decides the outcome of a get from the replicas' answers. Pure: the shell asks `step()` what to
 * do, does it, and reports the answers.
 *
 * QUORUM and ALL follow the read of Attiya, Bar-Noy and Dolev (1995): before the newest version v
 * is returned, the required number of replicas must hold it, or the next read could miss it. They
 * must hold exactly v: "at least v" would count a replica that moved on to a write of level ONE
 * which no quorum has seen, and such a read can be contradicted.
 *
 * While the token is joint all this goes for the old replicas and for the next ones. Who has just entered
 * says truthfully that it holds nothing: the old ones make up for that.
 *
 * A replica that fails no longer counts. The answers of the others remain valid, since all of them
 * were given during this read.
 */
export type ReadStep =
  | { readonly kind: 'wait' }
  | { readonly kind: 'ask'; readonly node: string }
  | { readonly kind: 'fetch'; readonly node: string }
  | {
      readonly kind: 'write-back';
      readonly record: VersionedValue;
      readonly nodes: readonly string[];
      /** Whether a majority of the old replicas of a joint token holds it. */
      readonly isHeld: boolean;
    }
  | { readonly kind: 'answer'; readonly record: VersionedValue | undefined }
  | { readonly kind: 'unreachable' };

export class ReadCore {
  readonly #plan: ReplicaPlan;
  readonly #asked: NodeSet;
  readonly #failed: NodeSet;
  readonly #held: NodeMap<Version | undefined>;
  readonly #writtenBack: NodeMap<Version>;
  /** The newest version seen in the answers. */
  #newest: Version | undefined;
  #newestRecord: VersionedValue | undefined;
  #fetchingFrom: string | undefined;
  #fetchingVersion: Version | undefined;

  constructor(plan: ReplicaPlan) {
    this.#plan = plan;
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
   * A replica holds a version: its answer to a read or to a write-back. Answers may come in any
   * order; a replica never lowers a version, so the newest counts.
   */
  addHeld(node: string, version: Version | undefined, record?: VersionedValue): void {
    if (this.#failed.has(node)) return;
    this.#held.set(node, newerVersion(this.#held.get(node), version));
    this.#newest = newerVersion(this.#newest, version);
    if (compareVersions(record?.version, this.#newestRecord?.version) > 0) {
      this.#newestRecord = record;
    }
  }

  /** The replica whose value was being fetched answers. */
  addFetched(node: string, version: Version | undefined, record?: VersionedValue): void {
    if (this.#fetchingFrom !== node) return this.addHeld(node, version, record);
    this.#fetchingFrom = undefined;
    // It no longer holds the version it reported: an in-memory replica that was restarted.
    if (compareVersions(version, this.#fetchingVersion) < 0) this.addFailure(node);
    else this.addHeld(node, version, record);
  }

  /** A replica did not answer, or no longer has the value whose version it reported. */
  addFailure(node: string): void {
    if (this.#fetchingFrom === node) this.#fetchingFrom = undefined;
    this.#failed.add(node);
    this.#held.delete(node);
    this.#newest = undefined;
    for (const other of this.#plan.replicas) {
      this.#newest = newerVersion(this.#newest, this.#held.get(other));
    }
    // No replica holds that record any more: the value of an older one has to be fetched.
    if (this.newestRecord() === undefined) this.#newestRecord = undefined;
  }

  /** Notes that the value is being fetched from a replica. */
  markFetching(node: string): void {
    this.#fetchingFrom = node;
    this.#fetchingVersion = this.#held.get(node);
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

  hasFailed(node: string): boolean {
    return this.#failed.has(node);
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

  /** The newest version that any replica answered. */
  newest(): Version | undefined {
    return this.#newest;
  }

  /** The newest record, if its value has been received. */
  newestRecord(): VersionedValue | undefined {
    const newest = this.newest();
    const floor = recordOfFloor(newest);
    if (floor !== undefined) return floor;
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

  /** What to do next. */
  step(): ReadStep {
    if (!isMet(this.#plan.quorums, (node) => this.#held.has(node))) return this.#gather();
    const newest = this.newest();
    if (newest === undefined) return { kind: 'answer', record: undefined };
    const record = this.newestRecord();
    if (record === undefined) return this.#fetch();
    if (!this.#plan.isLinearizable || this.#isHeldBy(this.#plan.quorums, newest)) {
      return { kind: 'answer', record };
    }
    return this.#spread(record);
  }

  #gather(): ReadStep {
    const { quorums, readable } = this.#plan;
    const mayAnswer = (node: string) => readable.includes(node) && !this.#failed.has(node);
    if (!isMet(quorums, mayAnswer)) return { kind: 'unreachable' };
    const node = this.nextToAsk();
    if (node === undefined || isMet(quorums, (asked) => this.#isOnTheWay(asked))) {
      return { kind: 'wait' };
    }
    return { kind: 'ask', node };
  }

  #isOnTheWay(node: string): boolean {
    return this.#asked.has(node) && !this.#failed.has(node);
  }

  #fetch(): ReadStep {
    if (this.#fetchingFrom !== undefined) return { kind: 'wait' };
    const node = this.holderOfNewest();
    return node === undefined ? { kind: 'wait' } : { kind: 'fetch', node };
  }

  #spread(record: VersionedValue): ReadStep {
    const behind = this.#plan.readable.filter(
      (node) => !this.#failed.has(node) && this.#isBehind(node, record.version),
    );
    const unsent = behind.filter((node) => !this.#isSent(node, record.version));
    // Who enters a joint token takes old records only once the old replicas have them for certain.
    const [old, next] = this.#plan.quorums;
    const isHeld = next !== undefined && old !== undefined && this.#isHeldBy([old], record.version);
    const isFirst = (node: string) => next === undefined || isHeld || old?.nodes.includes(node);
    const nodes = unsent.filter(isFirst);
    return nodes.length === 0 ? { kind: 'wait' } : { kind: 'write-back', record, nodes, isHeld };
  }

  #isHeldBy(quorums: readonly Quorum[], version: Version): boolean {
    const holds = (node: string) => compareVersions(this.#held.get(node), version) === 0;
    return isMet(quorums, holds);
  }

  #isBehind(node: string, version: Version): boolean {
    return compareVersions(this.#held.get(node), version) < 0;
  }

  #isSent(node: string, version: Version): boolean {
    return compareVersions(this.#writtenBack.get(node), version) >= 0;
  }
}
