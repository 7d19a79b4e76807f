import { compareVersions, newerVersion, type Version } from '../../../model/version.ts';
import { NodeMap, NodeSet } from '../../protocol/node-set.ts';
import { type QuorumOutcome, QuorumTally } from '../../protocol/quorum-tally.ts';
import type { ReplicaPlan } from '../plan/replica-plan.ts';

/**
 * Decides the outcome of a put or delete from the replicas' replies. Pure: WriteOperation does the
 * I/O.
 *
 * QUORUM and ALL follow the multi-writer register of Attiya, Bar-Noy and Dolev (1995) and Lynch and
 * Shvartsman (1997): first query a quorum for an upper bound on the versions of completed writes,
 * then store under a greater version. Weaker levels skip the query.
 */
export class WriteCore {
  readonly #plan: ReplicaPlan;
  readonly #query: QuorumTally;
  readonly #stores: QuorumTally;
  readonly #queryClocksMs: NodeMap<number>;
  readonly #held: NodeMap<Version>;
  readonly #refused: NodeSet;
  readonly #mayExist: boolean;
  #newestSeen: Version | undefined;

  /** @param mayExist whether a replica may have stored the write under an earlier plan. */
  constructor(plan: ReplicaPlan, mayExist = false) {
    this.#plan = plan;
    this.#mayExist = mayExist;
    this.#query = new QuorumTally(plan.quorums, plan.readable);
    this.#stores = new QuorumTally(plan.quorums, plan.writable);
    this.#refused = new NodeSet(plan.writable);
    this.#queryClocksMs = new NodeMap(plan.replicas);
    this.#held = new NodeMap(plan.replicas);
  }

  /** A replica reported the newest version it has seen, and its real time. */
  addVersion(node: string, version: Version | undefined, clockMs: number): void {
    this.#query.succeed(node);
    this.#queryClocksMs.set(node, clockMs);
    this.#newestSeen = newerVersion(this.#newestSeen, version);
  }

  /** A replica will not report its version. */
  addVersionFailure(node: string): void {
    this.#query.fail(node);
  }

  queryOutcome(): QuorumOutcome {
    return this.#query.outcome();
  }

  /** Whether every replica that was asked has answered or failed. */
  haveAllReplied(): boolean {
    return this.#query.received + this.#query.failed === this.#plan.readable.length;
  }

  get versionsReceived(): number {
    return this.#query.received;
  }

  hasReportedVersion(node: string): boolean {
    return this.#queryClocksMs.has(node);
  }

  /** The newest version that any replica reported. */
  get newestSeen(): Version | undefined {
    return this.#newestSeen;
  }

  /** How far `sentAtMs` was ahead of the clocks of all other nodes that answered the query. */
  aheadOfOthersMs(self: string, sentAtMs: number): number | undefined {
    let aheadMs: number | undefined;
    for (const node of this.#plan.readable) {
      const clockMs = this.#queryClocksMs.get(node);
      if (node === self || clockMs === undefined) continue;
      aheadMs = Math.min(aheadMs ?? Number.POSITIVE_INFINITY, sentAtMs - clockMs);
    }
    return aheadMs;
  }

  /** A replica acknowledged: it now holds `version`, which is this write's or a newer one. */
  addStored(node: string, version: Version): void {
    this.#stores.succeed(node);
    this.#held.set(node, version);
  }

  /** A replica certainly did not store the write. */
  addRefused(node: string): void {
    this.#stores.fail(node);
    this.#refused.add(node);
  }

  /** A replica may or may not have stored the write. */
  addUnknown(node: string): void {
    this.#stores.fail(node);
  }

  storeOutcome(): QuorumOutcome {
    return this.#stores.outcome();
  }

  get acknowledged(): number {
    return this.#stores.received;
  }

  get failed(): number {
    return this.#stores.failed;
  }

  /** The version in a replica's acknowledgement; `undefined` without one. */
  heldBy(node: string): Version | undefined {
    return this.#held.get(node);
  }

  /** Whether a replica refused the write, or may or may not have stored it. */
  hasFailed(node: string): boolean {
    return this.#stores.hasFailed(node);
  }

  /** Whether every replica refused the write, so that it exists nowhere. */
  isCertainlyNotApplied(): boolean {
    return !this.#mayExist && this.#refused.size === this.#plan.writable.length;
  }

  /** Whether every replica that acknowledged already held something newer than `version`. */
  isSuperseded(version: Version): boolean {
    const holders = this.#plan.replicas.filter((node) => this.#held.has(node));
    const isNewer = (node: string) => compareVersions(this.#held.get(node), version) > 0;
    return holders.length > 0 && holders.every(isNewer);
  }

  /** Whether no replica that acknowledged held something newer than `version`. */
  isNewest(version: Version): boolean {
    return this.#plan.replicas.every((node) => compareVersions(this.#held.get(node), version) <= 0);
  }

  /** The replicas without the write, in preference order; none if it exists nowhere. */
  missing(): readonly string[] {
    if (this.isCertainlyNotApplied()) return [];
    return this.#plan.replicas.filter((node) => !this.#held.has(node));
  }
}
