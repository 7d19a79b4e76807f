/**
 * Orders puts and deletes without a leader. Timestamps alone would lose an acknowledged write
 * whenever its coordinator's clock is behind that of the previous writer.
 *
 * QUORUM and ALL follow the multi-writer register of Attiya, Bar-Noy and Dolev (1995) and Lynch and
 * Shvartsman (1997): first query a quorum for an upper bound on the versions of completed writes,
 * then store under a greater version. Weaker levels skip the query.
 *
 * Invariant: a write at QUORUM or ALL gets a greater version than every such write of its key that
 * completed before it began. See docs/adr/0001-abd-for-quorum.md and
 * docs/adr/0008-shared-clock-query.md.
 */

import { keepsHints, type RepairMode } from '../../../model/repair-mode.ts';
import type { ReplicaState } from '../../../model/request.ts';
import { compareVersions, newerVersion, type Version } from '../../../model/version.ts';
import { clockSkewMsMax } from '../../protocol/clock-monitor.ts';
import { NodeMap, NodeSet } from '../../protocol/node-set.ts';
import { isMet, QuorumTally } from '../../protocol/quorum-tally.ts';
import type { RefusalReason, ReplicaReply } from '../../protocol/replica-messages.ts';
import type { ReplicaPlan } from '../plan/replica-plan.ts';

/** The next action in the query phase. */
export type QueryStep = 'wait' | 'choose-version' | 'fail';

/** The next action in the store phase. A write reaches `respond` or `fail` once, before `end`. */
export type StoreStep = 'wait' | 'resend' | 'respond' | 'fail' | 'end';

/** Why replicas refused a version: the `reason` in the details of the error. */
export const refusalDetails = {
  'below-gc-threshold': 'below the tombstone GC threshold',
  'clock-ahead': 'ahead of the clocks of the replicas',
} as const;

/** The coordinator of a write. */
interface Writer {
  readonly node: string;
  readonly mode: RepairMode;
}

/** What a write carries over from its previous plan. */
interface EarlierPlan {
  /** Whether a replica may have stored the write. */
  readonly mayExist: boolean;
  readonly isDecided: boolean;
  readonly refusal: string | undefined;
}

/**
 * Decides the steps and the outcome of a put or delete from the replicas' replies. Pure:
 * WriteOperation does the I/O.
 */
export class WriteCore {
  readonly plan: ReplicaPlan;
  readonly #writer: Writer;
  readonly #query: QuorumTally;
  readonly #stores: QuorumTally;
  readonly #queryClocksMs: NodeMap<number>;
  readonly #held: NodeMap<Version>;
  readonly #refused: NodeSet;
  readonly #hinted: NodeSet;
  /** Bootstrapping replicas that refused the record as too old and await a resend. */
  readonly #awaitingResend: string[] = [];
  readonly #resent: string[] = [];
  readonly #mayExist: boolean;
  #isDecided: boolean;
  #refusal: string | undefined;
  #newestSeen: Version | undefined;

  constructor(plan: ReplicaPlan, writer: Writer, earlier?: EarlierPlan) {
    this.plan = plan;
    this.#writer = writer;
    this.#mayExist = earlier?.mayExist ?? false;
    this.#isDecided = earlier?.isDecided ?? false;
    this.#refusal = earlier?.refusal;
    this.#query = new QuorumTally(plan.quorums, plan.readable);
    this.#stores = new QuorumTally(plan.quorums, plan.writable);
    this.#refused = new NodeSet(plan.writable);
    this.#hinted = new NodeSet(plan.replicas);
    this.#queryClocksMs = new NodeMap(plan.replicas);
    this.#held = new NodeMap(plan.replicas);
  }

  /**
   * The core that continues this write under a newer plan. No earlier reply counts toward its quorums.
   *
   * @param isSent whether the record has been sent to any replica.
   */
  replanned(plan: ReplicaPlan, isSent: boolean): WriteCore {
    return new WriteCore(plan, this.#writer, {
      mayExist: isSent && !this.isCertainlyNotApplied(),
      isDecided: this.#isDecided,
      refusal: this.#refusal,
    });
  }

  addQueryReply(node: string, reply: ReplicaReply): void {
    if (reply.outcome !== 'ok') return this.#query.fail(node);
    this.#query.succeed(node);
    this.#queryClocksMs.set(node, reply.clockMs);
    this.#newestSeen = newerVersion(this.#newestSeen, reply.version);
  }

  /** @param sentAtMs the local wall time at which the query was sent. */
  queryStep(sentAtMs: number): QueryStep {
    const outcome = this.#query.outcome();
    if (outcome !== 'reached') return outcome === 'pending' ? 'wait' : 'fail';
    const haveAllReplied = this.#query.received + this.#query.failed === this.plan.readable.length;
    // A single peer with a slow clock must not block writes by replying first.
    return haveAllReplied || !this.isClockAhead(sentAtMs) ? 'choose-version' : 'wait';
  }

  /** Whether only the local clock keeps the write from leaving the query phase. */
  isBlockedByClock(sentAtMs: number): boolean {
    return this.#query.outcome() === 'reached' && this.isClockAhead(sentAtMs) === true;
  }

  /** Whether the local clock is too far ahead of every peer that replied; `undefined` if none did. */
  isClockAhead(sentAtMs: number): boolean | undefined {
    let isAhead: true | undefined;
    for (const node of this.plan.readable) {
      const clockMs = this.#queryClocksMs.get(node);
      if (node === this.#writer.node || clockMs === undefined) continue;
      if (sentAtMs - clockMs <= clockSkewMsMax) return false;
      isAhead = true;
    }
    return isAhead;
  }

  get versionsReceived(): number {
    return this.#query.received;
  }

  /** The newest version that any replica reported. */
  get newestSeen(): Version | undefined {
    return this.#newestSeen;
  }

  /** An acknowledgement carries the version that the replica now holds: this write's or a newer one. */
  addStoreReply(node: string, reply: ReplicaReply): void {
    if (reply.outcome === 'ok' && reply.version !== undefined) {
      this.#stores.succeed(node);
      this.#held.set(node, reply.version);
    } else if (reply.outcome !== 'refused') this.#stores.fail(node);
    else if (this.#deservesResend(node, reply.reason)) this.#awaitingResend.push(node);
    else {
      this.#stores.fail(node);
      this.#refused.add(node);
      if (reply.reason === 'below-gc-threshold' || reply.reason === 'clock-ahead')
        this.#refusal = refusalDetails[reply.reason];
    }
  }

  /**
   * A bootstrapping replica refuses a record below its closed timestamp unless a quorum of the old
   * replicas holds it. It gets one resend, once that quorum is reached.
   */
  #deservesResend(node: string, reason: RefusalReason): boolean {
    // The acknowledgements of a weak write do not prove that a majority holds it.
    if (!this.plan.isLinearizable) return false;
    const [old, next] = this.plan.quorums;
    const isBootstrapping = next !== undefined && !old?.nodes.includes(node);
    const isTooOld = reason === 'below-gc-threshold' || reason === 'not-now';
    return isBootstrapping && isTooOld && !this.#resent.includes(node);
  }

  /** Call after each store reply, and again after each action, until it returns `wait` or `end`. */
  storeStep(): StoreStep {
    if (this.#awaitingResend.length > 0 && this.#isHeldByOldQuorum()) return 'resend';
    const outcome = this.#stores.outcome();
    if (outcome !== 'pending' && this.decide()) return outcome === 'reached' ? 'respond' : 'fail';
    return this.acknowledged + this.failed < this.plan.writable.length ? 'wait' : 'end';
  }

  #isHeldByOldQuorum(): boolean {
    return isMet(this.plan.quorums.slice(0, 1), (node) => this.#held.has(node));
  }

  /** Claims the write's only response. @returns `false` if the client already has one. */
  decide(): boolean {
    const isFirst = !this.#isDecided;
    this.#isDecided = true;
    return isFirst;
  }

  /** The replicas of a `resend` step. */
  takeResends(): readonly string[] {
    this.#resent.push(...this.#awaitingResend);
    return this.#awaitingResend.splice(0);
  }

  /**
   * The replicas that need a hint and have none yet, in preference order.
   *
   * @param among `down` leaves out the replicas that were sent the record and may still reply.
   */
  takeHints(among: 'down' | 'all'): readonly string[] {
    const { replicas, writable } = this.plan;
    const coveredCount = among === 'down' ? writable.length : this.acknowledged;
    if (coveredCount === replicas.length || !keepsHints(this.#writer.mode)) return noNodes;
    if (this.isCertainlyNotApplied()) return noNodes;
    const targets = replicas.filter((node) => {
      const isCovered = among === 'down' ? writable.includes(node) : this.#held.has(node);
      return !isCovered && !this.#hinted.has(node);
    });
    for (const node of targets) this.#hinted.add(node);
    return targets;
  }

  isHinted(node: string): boolean {
    return this.#hinted.has(node);
  }

  get acknowledged(): number {
    return this.#stores.received;
  }

  get failed(): number {
    return this.#stores.failed;
  }

  /** The last of {@link refusalDetails} that a replica gave, if any. */
  get refusal(): string | undefined {
    return this.#refusal;
  }

  /** The version in a replica's acknowledgement; `undefined` without one. */
  heldBy(node: string): Version | undefined {
    return this.#held.get(node);
  }

  /** @param waiting the state of a replica that has not replied. */
  queryState(node: string, waiting: ReplicaState): ReplicaState {
    if (!this.plan.readable.includes(node)) return 'down';
    return this.#queryClocksMs.has(node) ? 'answered' : waiting;
  }

  /** @param waiting the state of a replica that has not replied. */
  storeState(node: string, waiting: ReplicaState): ReplicaState {
    if (!this.plan.writable.includes(node)) return 'down';
    if (this.#held.has(node)) return 'answered';
    return this.#stores.hasFailed(node) ? 'failed' : waiting;
  }

  /** Whether every replica refused the write, so that it exists nowhere. */
  isCertainlyNotApplied(): boolean {
    return !this.#mayExist && this.#refused.size === this.plan.writable.length;
  }

  /** Whether every replica that acknowledged already held something newer than `version`. */
  isSuperseded(version: Version): boolean {
    const holders = this.plan.replicas.filter((node) => this.#held.has(node));
    const isNewer = (node: string) => compareVersions(this.#held.get(node), version) > 0;
    return holders.length > 0 && holders.every(isNewer);
  }

  /** Whether no replica that acknowledged held something newer than `version`. */
  isNewest(version: Version): boolean {
    return this.plan.replicas.every((node) => compareVersions(this.#held.get(node), version) <= 0);
  }
}

const noNodes: readonly string[] = [];
