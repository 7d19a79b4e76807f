import { assert } from '../../../base/assert.ts';
import { QuorateError, type QuorateErrorCode } from '../../../base/quorate-error.ts';
import { keepsHints } from '../../../model/repair-mode.ts';
import type {
  Explanation,
  ReplicaState,
  WriteRequest,
  WriteResult,
} from '../../../model/request.ts';
import { formatVersion, type Version } from '../../../model/version.ts';
import { expiringValue, recordBytes, type VersionedValue } from '../../../model/versioned-value.ts';
import type { Deadline } from '../../../runtime/deadlines.ts';
import { clockSkewMsMax } from '../../protocol/clock-monitor.ts';
import { type NodeMap, NodeSet } from '../../protocol/node-set.ts';
import { isMet } from '../../protocol/quorum-tally.ts';
import {
  isOverdue,
  isStale,
  type RefusalReason,
  type ReplicaReply,
  type ReplicaRequest,
} from '../../protocol/replica-messages.ts';
import type { Operation, OperationContext } from '../plan/context.ts';
import { expireTimeAfter } from '../plan/expiry.ts';
import { describeReplicas, ResponseTimes } from '../plan/explanation.ts';
import { haveCapacity, isCutOff, type ReplicaPlan, replan } from '../plan/replica-plan.ts';
import { WriteCore } from './write-core.ts';
import { nextWeakClock } from './write-order.ts';

/**
 * Runs one put or delete in three phases: `query` the replicas' versions, `cover` the new version
 * in the write guard, and `store` the record.
 *
 * The operation outlives its response until every replica has acknowledged or failed, or the
 * deadline passes. Replicas that missed the write then get hints. A request creates only one
 * version: a retry under a second version could resurrect a value that has since been overwritten.
 */
export class WriteOperation implements Operation {
  readonly #context: OperationContext;
  readonly #request: WriteRequest;
  #plan: ReplicaPlan;
  #core: WriteCore;
  readonly #deadlineMs: number;
  readonly #listener: WriteListener;
  readonly #times: ResponseTimes | undefined;
  #hinted: NodeSet;
  #phase: 'query' | 'cover' | 'store' | 'ended' = 'query';
  #isAnswered = false;
  /** Bootstrapping replicas that refused the record as too old and await a resend. */
  readonly #awaitingResend: string[] = [];
  readonly #resent: string[] = [];
  #refusal: string | undefined;
  #deadline: Deadline<Operation> | undefined;
  #querySentAtMs = 0;
  #clockBaseMs = 0;
  #record: VersionedValue | undefined;
  #stored: NodeMap<ReplicaReply> | undefined;

  constructor(
    context: OperationContext,
    request: WriteRequest,
    plan: ReplicaPlan,
    listener: WriteListener,
  ) {
    this.#context = context;
    this.#request = request;
    this.#plan = plan;
    this.#core = new WriteCore(plan);
    this.#hinted = new NodeSet(plan.replicas);
    this.#deadlineMs = context.clock.monotonicMs() + request.timeoutMs;
    this.#listener = listener;
    this.#times = request.isExplained ? new ResponseTimes() : undefined;
  }

  /** @param stored the replies of the replicas that have already stored this existing version. */
  start(stored?: NodeMap<ReplicaReply>): void {
    this.#stored = stored;
    if (!this.#plan.isLinearizable || this.#request.version !== undefined) {
      this.#cover(undefined);
      if (this.#phase !== 'ended') this.#armTimer(this.#deadlineMs);
      return;
    }
    this.#armTimer(this.#deadlineMs - this.#request.timeoutMs / 2);
    this.#askVersions();
  }

  #askVersions(): void {
    this.#querySentAtMs = this.#context.clock.realtimeMs();
    this.#clockBaseMs = this.#querySentAtMs - this.#context.clock.monotonicMs();
    const request = { operation: 'query-clock', epoch: this.#plan.ringEpoch } as const;
    for (const node of this.#plan.readable) {
      this.#ask(node, request, (reply) => {
        if (reply.outcome !== 'refused' || reply.reason !== 'not-now') {
          this.#onVersionReply(node, reply);
        } else if (this.#phase === 'query') this.#queryVersion(node);
      });
    }
  }

  /**
   * Continues with a new plan after a `stale-ring` refusal. A record that was already sent keeps
   * its version, or the write could apply twice.
   *
   * @returns `false` if this node does not have the newer ring yet.
   */
  #replan(): boolean {
    const plan = replan(this.#context, this.#plan);
    if (plan === undefined) return false;
    const mayExist = this.#phase === 'store' && !this.#core.isCertainlyNotApplied();
    this.#plan = plan;
    this.#core = new WriteCore(plan, mayExist);
    this.#hinted = new NodeSet(plan.replicas);
    this.#awaitingResend.length = 0;
    this.#resent.length = 0;
    this.#stored = undefined;
    if (this.#phase === 'query') this.#askVersions();
    else if (this.#record !== undefined) this.#send(this.#record);
    return true;
  }

  /** The fallback for a replica that cannot report a bound for all keys. */
  #queryVersion(node: string): void {
    const { key, ringEpoch: epoch } = this.#plan;
    const request = { operation: 'query-version', epoch, key } as const;
    this.#ask(node, request, (reply) => this.#onVersionReply(node, reply));
  }

  #ask(
    node: string,
    request: ReplicaRequest,
    onReply: (reply: ReplicaReply) => void,
    urgency?: 'urgent' | 'linger',
  ): void {
    this.#times?.asked(node, this.#context.clock.monotonicMs());
    const core = this.#core;
    const onCurrentReply = (reply: ReplicaReply) => {
      // Ignore replies to requests from an earlier plan.
      if (core === this.#core) onReply(reply);
    };
    this.#context.replicas.clientOf(node).send(request, this.#deadlineMs, onCurrentReply, urgency);
  }

  #armTimer(atMs: number): void {
    this.#deadline = this.#context.deadlines.add(this, atMs);
  }

  #onVersionReply(node: string, reply: ReplicaReply): void {
    if (this.#phase !== 'query') return;
    if (isOverdue(reply)) return this.#onOverdue();
    if (isStale(reply) && this.#replan()) return;
    this.#times?.answered(node, this.#context.clock.monotonicMs());
    if (reply.outcome === 'ok') this.#core.addVersion(node, reply.version, reply.clockMs);
    else this.#core.addVersionFailure(node);
    const outcome = this.#core.queryOutcome();
    if (outcome === 'reached') {
      // A single peer with a slow clock must not block writes by replying first.
      if (this.#core.haveAllReplied() || !this.#isAheadOfAll()) this.#cover(this.#core.newestSeen);
    } else if (outcome === 'unreachable') {
      // Requests that expired before they were sent are not replica failures.
      if (this.#isPastDeadline()) return this.#onOverdue();
      this.#fail('REPLICA_FAILURE', {
        failed: this.#plan.readable.length - this.#core.versionsReceived,
      });
    }
  }

  /** Creates the version, and persists its clock and token for crash recovery. */
  #cover(newestSeen: Version | undefined): void {
    // A coordinator that was paused must not act on stale replies.
    if (this.#isPastDeadline()) return this.#onOverdue();
    const record = this.#nextRecord(newestSeen);
    if (record === undefined) return this.#fail('CLOCK_SKEW', {});
    this.#phase = 'cover';
    // An existing version does not consume one of this node's clock values.
    const made = this.#request.version === undefined ? record.version.clock : 0n;
    this.#context.writeGuard.cover(this.#plan.token, made, (isCovered) => {
      if (this.#phase !== 'cover') return;
      if (isCovered) this.#store(record);
      else this.#fail('REPLICA_FAILURE', { failed: 0 });
    });
  }

  /** Starts the store phase. Any earlier failure means that the write was not applied. */
  #store(record: VersionedValue): void {
    if (this.#isPastDeadline()) return this.#onOverdue();
    const bytes = recordBytes(this.#plan.key, record);
    if (!haveCapacity(this.#context.replicas, this.#plan, this.#plan.writable, bytes))
      return this.#fail('OVERLOADED', {});
    this.#record = record;
    this.#phase = 'store';
    this.#send(record);
  }

  #send(record: VersionedValue): void {
    const operation = this.#request.version === undefined ? 'store' : 'replicate';
    const { key, ringEpoch: epoch, writable } = this.#plan;
    const request = { operation, epoch, key, record } as const;
    const stored = this.#stored;
    // The decisive acceptor and the local replica form a quorum, so the other requests may linger.
    const urgency = stored === undefined || stored.size === 0 ? 'urgent' : 'linger';
    for (const node of writable) {
      const reply = stored?.get(node);
      if (reply !== undefined) this.#onStoreReply(node, reply);
      else this.#ask(node, request, (late) => this.#onStoreReply(node, late), urgency);
    }
  }

  /** The record to write; `undefined` on clock skew. */
  #nextRecord(newestSeen: Version | undefined): VersionedValue | undefined {
    const { value, ttlMs, version: existing, origin } = this.#request;
    if (existing !== undefined) return { version: existing, value, ...(origin && { origin }) };
    const expireTimeMs = ttlMs === undefined ? undefined : expireTimeAfter(this.#context, ttlMs);
    if (expireTimeMs === undefined && ttlMs !== undefined) return undefined;
    const version = this.#nextVersion(newestSeen);
    return version && { version, value: value && expiringValue(value, expireTimeMs) };
  }

  /** The version to write; `undefined` on clock skew. */
  #nextVersion(newestSeen: Version | undefined): Version | undefined {
    const { clock, hybridClock, clockMonitor } = this.#context;
    const realtimeMs = clock.realtimeMs();
    if (this.#plan.isLinearizable) {
      const aheadMs = this.#aheadMs();
      if (aheadMs === undefined) {
        // No peer replied, so rely on the heartbeat samples.
        const verdict = clockMonitor.verdict({ realtimeMs, monotonicMs: clock.monotonicMs() });
        if (verdict !== 'agrees') return undefined;
      } else if (aheadMs > clockSkewMsMax) return undefined;
    }
    if (newestSeen !== undefined && !hybridClock.observe(newestSeen.clock, realtimeMs)) {
      return undefined;
    }
    const next = this.#plan.isLinearizable
      ? hybridClock.next(realtimeMs)
      : nextWeakClock(this.#context, realtimeMs);
    return next === undefined ? undefined : { clock: next, node: this.#context.node };
  }

  #isAheadOfAll(): boolean {
    return (this.#aheadMs() ?? 0) > clockSkewMsMax;
  }

  /** The local clock's smallest lead over the peers that replied; `undefined` if none did. */
  #aheadMs(): number | undefined {
    const { clock } = this.#context;
    // Account for a step of the local clock since the query was sent.
    const steppedMs = clock.realtimeMs() - clock.monotonicMs() - this.#clockBaseMs;
    return this.#core.aheadOfOthersMs(this.#context.node, this.#querySentAtMs + steppedMs);
  }

  #onStoreReply(node: string, reply: ReplicaReply): void {
    if (this.#phase !== 'store') return;
    if (isOverdue(reply)) return this.#onOverdue();
    if (isStale(reply) && this.#replan()) return;
    this.#times?.answered(node, this.#context.clock.monotonicMs());
    if (reply.outcome === 'ok' && reply.version !== undefined) {
      this.#core.addStored(node, reply.version);
    } else if (reply.outcome === 'refused') {
      if (this.#queueResend(node, reply.reason)) return;
      this.#core.addRefused(node);
      if (reply.reason === 'below-gc-threshold') this.#refusal = olderThanForgotten;
      if (reply.reason === 'clock-ahead') this.#refusal = aheadOfClocks;
    } else this.#core.addUnknown(node);
    this.#resendIfHeld();
    // The local replica can reject a resend synchronously, which may have ended the write.
    if (this.#phase === 'store') this.#settle();
  }

  /**
   * A bootstrapping replica refuses a record below its closed timestamp unless a quorum of old
   * replicas holds it. This queues one resend for when that quorum is reached.
   *
   * @returns whether the resend was queued.
   */
  #queueResend(node: string, reason: RefusalReason): boolean {
    const [old, next] = this.#plan.quorums;
    const isTooOld = reason === 'below-gc-threshold' || reason === 'not-now';
    const mayWait =
      next !== undefined && !old?.nodes.includes(node) && !this.#resent.includes(node);
    if (!isTooOld || !mayWait) return false;
    this.#awaitingResend.push(node);
    this.#resendIfHeld();
    return true;
  }

  #resendIfHeld(): void {
    const [old] = this.#plan.quorums;
    if (this.#awaitingResend.length === 0 || old === undefined || this.#record === undefined)
      return;
    if (!isMet([old], (node) => this.#core.heldBy(node) !== undefined)) return;
    const { key, ringEpoch: epoch } = this.#plan;
    const request = {
      operation: 'replicate',
      epoch,
      key,
      record: this.#record,
      isHeld: true,
    } as const;
    for (const node of this.#awaitingResend.splice(0)) {
      this.#resent.push(node);
      this.#ask(node, request, (reply) => this.#onStoreReply(node, reply));
    }
  }

  #settle(): void {
    if (!this.#isAnswered) {
      const outcome = this.#core.storeOutcome();
      if (outcome === 'reached') {
        this.#hintDown();
        this.#respond();
      } else if (outcome === 'unreachable') {
        this.#isAnswered = true;
        const isTooLate = this.#isPastDeadline() && !this.#core.isCertainlyNotApplied();
        const code = isTooLate ? 'WRITE_TIMEOUT' : 'REPLICA_FAILURE';
        this.#listener.onError(
          this.#storeError(code, isTooLate ? {} : { failed: this.#core.failed }),
        );
      }
    }
    if (this.#core.acknowledged + this.#core.failed < this.#plan.writable.length) return;
    this.#hintMissing(() => true);
    this.#end();
  }

  /**
   * Fires at half of the timeout and at the deadline. A partitioned coordinator that has stored
   * nothing fails at the first, so that the client can try another node.
   */
  onDeadline(): void {
    const isPartitioned = this.#phase === 'query' && isCutOff(this.#plan, this.#context.replicas);
    if (isPartitioned || this.#isPastDeadline()) this.#onOverdue();
    else if (this.#phase !== 'ended') this.#armTimer(this.#deadlineMs);
  }

  #onOverdue(): void {
    if (this.#phase === 'ended') return;
    if (this.#phase !== 'store') {
      const isHeldByClock = this.#phase === 'query' && this.#core.queryOutcome() === 'reached';
      this.#fail(isHeldByClock && this.#isAheadOfAll() ? 'CLOCK_SKEW' : 'WRITE_TIMEOUT', {});
      return;
    }
    this.#hintMissing(() => true);
    if (!this.#isAnswered) {
      this.#isAnswered = true;
      this.#listener.onError(this.#storeError('WRITE_TIMEOUT', {}));
    }
    this.#end();
  }

  #isPastDeadline(): boolean {
    return this.#context.clock.monotonicMs() >= this.#deadlineMs;
  }

  #end(): void {
    this.#phase = 'ended';
    this.#context.deadlines.remove(this.#deadline);
    this.#listener.onEnd();
  }

  /** Fails before anything was stored. */
  #fail(code: QuorateErrorCode, details: Record<string, number | boolean>): void {
    this.#end();
    this.#isAnswered = true;
    const waiting = code === 'WRITE_TIMEOUT' ? 'timed-out' : 'pending';
    const stateOf = (node: string) => this.#queryState(node, waiting);
    this.#listener.onError(
      new QuorateError(code, {
        required: this.#plan.required,
        received: this.#core.versionsReceived,
        mayHaveApplied: false,
        ...details,
        replicas: describeReplicas(this.#plan, stateOf),
      }),
    );
  }

  #storeError(code: QuorateErrorCode, details: Record<string, number>): QuorateError {
    const state = code === 'WRITE_TIMEOUT' ? 'timed-out' : 'pending';
    return new QuorateError(code, {
      required: this.#plan.required,
      received: this.#core.acknowledged,
      ...details,
      ...(this.#refusal && { reason: this.#refusal }),
      mayHaveApplied: !this.#core.isCertainlyNotApplied(),
      replicas: describeReplicas(this.#plan, (node) => this.#storeState(node, state)),
    });
  }

  #queryState(node: string, waiting: ReplicaState): ReplicaState {
    if (!this.#plan.readable.includes(node)) return 'down';
    return this.#core.hasReportedVersion(node) ? 'answered' : waiting;
  }

  #storeState(node: string, waiting: ReplicaState): ReplicaState {
    if (!this.#plan.writable.includes(node)) return 'down';
    if (this.#core.heldBy(node) !== undefined) return 'answered';
    return this.#core.hasFailed(node) ? 'failed' : waiting;
  }

  /** Keeps hints for the replicas that were down from the start. */
  #hintDown(): void {
    const { replicas, writable } = this.#plan;
    if (writable.length < replicas.length) this.#hintMissing((node) => !writable.includes(node));
  }

  #hintMissing(isWanted: (node: string) => boolean): void {
    if (this.#record === undefined || !keepsHints(this.#context.mode)) return;
    if (this.#core.acknowledged === this.#plan.replicas.length) return;
    for (const node of this.#core.missing()) {
      if (this.#hinted.has(node) || !isWanted(node)) continue;
      this.#hinted.add(node);
      this.#context.hints.keep(node, this.#plan.key, this.#record);
    }
  }

  #respond(): void {
    this.#isAnswered = true;
    assert(this.#record !== undefined, 'an acknowledged write has a record');
    const { version } = this.#record;
    const explanation = this.#times && this.#explain(version, this.#times);
    this.#listener.onResult({ version, explanation }, this.#core.isNewest(version));
  }

  #explain(version: Version, times: ResponseTimes): Explanation {
    return {
      coordinator: this.#context.node,
      ringEpoch: this.#plan.ringEpoch,
      token: this.#plan.token,
      consistency: this.#plan.level,
      required: this.#plan.required,
      received: this.#core.acknowledged,
      replicas: this.#plan.replicas.map((node) => ({
        node,
        state: this.#storeState(node, 'pending'),
        isHinted: this.#hinted.has(node),
        version: formatVersion(this.#core.heldBy(node)),
        milliseconds: times.tookMs(node),
      })),
      writeBacks: 0,
      repairsStarted: 0,
      hintsStarted: this.#hinted.size,
      isSuperseded: this.#core.isSuperseded(version),
    };
  }
}

/** Why replicas refused a version: the `reason` in the details of the error. */
export const olderThanForgotten = 'below the tombstone GC threshold';
export const aheadOfClocks = 'ahead of the clocks of the replicas';

/** Receives the outcome of a write. */
interface WriteListener {
  /** @param isNewest whether no acknowledging replica held a newer version. */
  readonly onResult: (result: WriteResult, isNewest: boolean) => void;
  readonly onError: (error: QuorateError) => void;
  /** Called with or after the response, once all missed writes are hinted. */
  readonly onEnd: () => void;
}
