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
import { clockApartMsMax } from '../../protocol/clock-monitor.ts';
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
import { haveCapacity, isCutOff, planAgain, type ReplicaPlan } from '../plan/replica-plan.ts';
import { WriteCore } from './write-core.ts';

/**
 * The shell of one put or delete: sends what WriteCore decides, and watches the time.
 *
 * It lives on after its answer until every replica has acknowledged or failed, or the deadline has
 * passed; whatever a replica has missed by then is kept as a hint. One request makes one version:
 * there is no retry here, since a second version could bring back a value that was overwritten
 * since.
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
  /** Those that enter a joint token and have refused the record for its age. */
  readonly #waiting: string[] = [];
  readonly #sentAgain: string[] = [];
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

  /** @param stored by node what was said by those that have stored an existing version. */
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
    const question = { operation: 'query-clock', epoch: this.#plan.ringEpoch } as const;
    for (const node of this.#plan.readable) {
      this.#ask(node, question, (reply) => {
        if (reply.outcome !== 'refused' || reply.reason !== 'not-now') {
          this.#onVersionReply(node, reply);
        } else if (this.#phase === 'query') this.#queryVersion(node);
      });
    }
  }

  /**
   * A replica knows of a newer ring: goes on with the replicas that the key has now. What has been sent
   * keeps its version, or one write could take effect twice.
   *
   * @returns whether this node knows of the ring too.
   */
  #goOnElsewhere(): boolean {
    const plan = planAgain(this.#context, this.#plan);
    if (plan === undefined) return false;
    const mayExist = this.#phase === 'store' && !this.#core.isCertainlyNotApplied();
    this.#plan = plan;
    this.#core = new WriteCore(plan, mayExist);
    this.#hinted = new NodeSet(plan.replicas);
    this.#waiting.length = 0;
    this.#sentAgain.length = 0;
    this.#stored = undefined;
    if (this.#phase === 'query') this.#askVersions();
    else if (this.#record !== undefined) this.#send(this.#record);
    return true;
  }

  /** Asks a replica that cannot name a bound for all keys for the version of this key. */
  #queryVersion(node: string): void {
    const { key, ringEpoch: epoch } = this.#plan;
    const request = { operation: 'query-version', epoch, key } as const;
    this.#ask(node, request, (reply) => this.#onVersionReply(node, reply));
  }

  #ask(
    node: string,
    request: ReplicaRequest,
    onReply: (reply: ReplicaReply) => void,
    urgency?: 'urgent' | 'patient',
  ): void {
    this.#times?.asked(node, this.#context.clock.monotonicMs());
    const core = this.#core;
    const take = (reply: ReplicaReply) => {
      // Answers to what was asked before the token changed count no more.
      if (core === this.#core) onReply(reply);
    };
    this.#context.replicas.clientOf(node).send(request, this.#deadlineMs, take, urgency);
  }

  #armTimer(atMs: number): void {
    this.#deadline = this.#context.deadlines.add(this, atMs);
  }

  #onVersionReply(node: string, reply: ReplicaReply): void {
    if (this.#phase !== 'query') return;
    if (isOverdue(reply)) return this.#onOverdue();
    if (isStale(reply) && this.#goOnElsewhere()) return;
    this.#times?.answered(node, this.#context.clock.monotonicMs());
    if (reply.outcome === 'ok') this.#core.addVersion(node, reply.version, reply.clockMs);
    else this.#core.addVersionFailure(node);
    const outcome = this.#core.queryOutcome();
    if (outcome === 'reached') {
      // One node whose clock is behind must not stop the writes of all others by answering first.
      if (this.#core.hasHeardAll() || !this.#isAheadOfAll()) this.#cover(this.#core.newestSeen);
    } else if (outcome === 'unreachable') {
      // Requests that were too late to be sent are no failure of their replicas.
      if (this.#isOver()) return this.#onOverdue();
      this.#fail('REPLICA_FAILURE', {
        failed: this.#plan.readable.length - this.#core.versionsReceived,
      });
    }
  }

  /** Makes the version, and makes durable what a restart must know of it. */
  #cover(newestSeen: Version | undefined): void {
    // A coordinator that was paused must not act on old answers.
    if (this.#isOver()) return this.#onOverdue();
    const record = this.#nextRecord(newestSeen);
    if (record === undefined) return this.#fail('CLOCK_SKEW', {});
    this.#phase = 'cover';
    // A restored version says nothing about the clocks that this node has used.
    const made = this.#request.version === undefined ? record.version.clock : 0n;
    this.#context.writeGuard.cover(this.#plan.token, made, (isCovered) => {
      if (this.#phase !== 'cover') return;
      if (isCovered) this.#store(record);
      else this.#fail('REPLICA_FAILURE', { failed: 0 });
    });
  }

  /** The second phase; nothing has been stored before it. */
  #store(record: VersionedValue): void {
    if (this.#isOver()) return this.#onOverdue();
    const bytes = recordBytes(this.#plan.key, record);
    if (!haveCapacity(this.#context.replicas, this.#plan, this.#plan.writable, bytes))
      return this.#fail('OVERLOADED', {});
    this.#record = record;
    this.#phase = 'store';
    this.#send(record);
  }

  #send(record: VersionedValue): void {
    const operation = this.#request.version === undefined ? 'store' : 'spread';
    const { key, ringEpoch: epoch, writable } = this.#plan;
    const request = { operation, epoch, key, record } as const;
    const stored = this.#stored;
    // With this node's own replica they are enough, so nobody waits for the others.
    const urgency = stored === undefined || stored.size === 0 ? 'urgent' : 'patient';
    for (const node of writable) {
      const reply = stored?.get(node);
      if (reply !== undefined) this.#onStoreReply(node, reply);
      else this.#ask(node, request, (late) => this.#onStoreReply(node, late), urgency);
    }
  }

  /** The record to write; `undefined` if the clocks forbid it. */
  #nextRecord(newestSeen: Version | undefined): VersionedValue | undefined {
    const { value, ttlMs, version: existing, origin } = this.#request;
    if (existing !== undefined) return { version: existing, value, ...(origin && { origin }) };
    const expireTimeMs = ttlMs === undefined ? undefined : expireTimeAfter(this.#context, ttlMs);
    if (expireTimeMs === undefined && ttlMs !== undefined) return undefined;
    const version = this.#nextVersion(newestSeen);
    return version && { version, value: value && expiringValue(value, expireTimeMs) };
  }

  /** The version to write; `undefined` if the clocks forbid it. */
  #nextVersion(newestSeen: Version | undefined): Version | undefined {
    const { clock, hybridClock, clockMonitor } = this.#context;
    const realtimeMs = clock.realtimeMs();
    if (this.#plan.isLinearizable) {
      const aheadMs = this.#aheadMs();
      if (aheadMs === undefined) {
        // No other node answered, so only the pings can tell.
        const verdict = clockMonitor.verdict({ realtimeMs, monotonicMs: clock.monotonicMs() });
        if (verdict !== 'agrees') return undefined;
      } else if (aheadMs > clockApartMsMax) return undefined;
    }
    if (newestSeen !== undefined && !hybridClock.observe(newestSeen.clock, realtimeMs)) {
      return undefined;
    }
    const next = hybridClock.next(realtimeMs);
    return next === undefined ? undefined : { clock: next, node: this.#context.node };
  }

  #isAheadOfAll(): boolean {
    return (this.#aheadMs() ?? 0) > clockApartMsMax;
  }

  /** How far this clock is ahead of all others that were heard; `undefined` if none was. */
  #aheadMs(): number | undefined {
    const { clock } = this.#context;
    // If this clock has been set since, the answers have to be compared with what it shows now.
    const steppedMs = clock.realtimeMs() - clock.monotonicMs() - this.#clockBaseMs;
    return this.#core.aheadOfOthersMs(this.#context.node, this.#querySentAtMs + steppedMs);
  }

  #onStoreReply(node: string, reply: ReplicaReply): void {
    if (this.#phase !== 'store') return;
    if (isOverdue(reply)) return this.#onOverdue();
    if (isStale(reply) && this.#goOnElsewhere()) return;
    this.#times?.answered(node, this.#context.clock.monotonicMs());
    if (reply.outcome === 'ok' && reply.version !== undefined) {
      this.#core.addStored(node, reply.version);
    } else if (reply.outcome === 'refused') {
      if (this.#wait(node, reply.reason)) return;
      this.#core.addRefused(node);
      if (reply.reason === 'below-floor') this.#refusal = olderThanForgotten;
      if (reply.reason === 'clock-ahead') this.#refusal = aheadOfClocks;
    } else this.#core.addUnknown(node);
    this.#sendHeld();
    this.#settle();
  }

  /**
   * Who enters a joint token takes no record that is older than what was forgotten, unless the old replicas
   * hold it: then it is sent once more.
   *
   * @returns whether that may still be.
   */
  #wait(node: string, reason: RefusalReason): boolean {
    const [old, next] = this.#plan.quorums;
    const isTooOld = reason === 'below-floor' || reason === 'not-now';
    const mayWait =
      next !== undefined && !old?.nodes.includes(node) && !this.#sentAgain.includes(node);
    if (!isTooOld || !mayWait) return false;
    this.#waiting.push(node);
    this.#sendHeld();
    return true;
  }

  #sendHeld(): void {
    const [old] = this.#plan.quorums;
    if (this.#waiting.length === 0 || old === undefined || this.#record === undefined) return;
    if (!isMet([old], (node) => this.#core.heldBy(node) !== undefined)) return;
    const { key, ringEpoch: epoch } = this.#plan;
    const request = {
      operation: 'spread',
      epoch,
      key,
      record: this.#record,
      isHeld: true,
    } as const;
    for (const node of this.#waiting.splice(0)) {
      this.#sentAgain.push(node);
      this.#ask(node, request, (reply) => this.#onStoreReply(node, reply));
    }
  }

  #settle(): void {
    if (!this.#isAnswered) {
      const outcome = this.#core.storeOutcome();
      if (outcome === 'reached') {
        this.#hintDown();
        this.#answer();
      } else if (outcome === 'unreachable') {
        this.#isAnswered = true;
        const isTooLate = this.#isOver() && !this.#core.isCertainlyNotApplied();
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

  /** Half of the time is over, or all of it. While nothing has been stored, the client may try another node. */
  onDeadline(): void {
    const isHopeless = this.#phase === 'query' && isCutOff(this.#plan, this.#context.replicas);
    if (isHopeless || this.#isOver()) this.#onOverdue();
    else if (this.#phase !== 'ended') this.#armTimer(this.#deadlineMs);
  }

  /** Ends what is left. */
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

  #isOver(): boolean {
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
    return this.#core.hasNamedVersion(node) ? 'answered' : waiting;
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

  #answer(): void {
    this.#isAnswered = true;
    if (this.#record === undefined) return;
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
export const olderThanForgotten = 'older than deletes that were forgotten';
export const aheadOfClocks = 'ahead of the clocks of the replicas';

/** Is told the outcome of a write. */
interface WriteListener {
  /** @param isNewest whether nobody who acknowledged it held something newer. */
  readonly onResult: (result: WriteResult, isNewest: boolean) => void;
  readonly onError: (error: QuorateError) => void;
  /** Called once, with the answer or after it, when all that replicas missed is kept as hints. */
  readonly onEnd: () => void;
}
