import { QuorateError } from '../../base/quorate-error.ts';
import type { Clock, Timer } from '../../runtime/clock.ts';
import type { Deadline, Deadlines } from '../../runtime/deadlines.ts';
import type { Random } from '../../runtime/random.ts';
import type { OutgoingRequest } from '../../wire/outgoing-request.ts';
import { onAbort } from '../transport/on-abort.ts';
import type { CallAttempt, CallResponse, Failure, OpenCall } from './call-attempt.ts';
import type { CallTrace } from './call-trace.ts';
import type { ClusterLinks } from './cluster-links.ts';
import type { NodeLink } from './node-link.ts';
import type { RecentLatencies } from './recent-latencies.ts';
import { repeated, withName } from './repeatable-write.ts';
import { backoffMs, type RetryBudget, speaksAgainstNode, verdictOf } from './retry-policy.ts';
import type { SlowReads } from './slow-reads.ts';

/** What all calls of a client share. */
export interface CallSurroundings {
  readonly clock: Clock;
  readonly random: Random;
  readonly links: Pick<ClusterLinks, 'stalled' | 'choose' | 'isAnyUp' | 'problem'>;
  readonly deadlines: Deadlines<OpenCall>;
  /** Tells reads that they are slow; `undefined` without hedging. */
  readonly slowReads: SlowReads | undefined;
  readonly latencies: RecentLatencies;
  readonly budget: RetryBudget;
  /** Calls that no node can take now. */
  readonly waiting: Set<OpenCall>;
  /** Rejects a call because of overload. */
  readonly refuse: (reject: (error: QuorateError) => void, error: QuorateError) => void;
  /** Told of each call that ends. */
  readonly onOver: () => void;
}

/** The request, its deadline, and who waits for the result. */
export interface CallInit<Result> {
  readonly outgoing: OutgoingRequest;
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
  readonly trace?: CallTrace | undefined;
  /** Takes the result out of the answer. */
  readonly take: (answer: CallResponse) => Result;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: QuorateError) => void;
}

/**
 * One call from start to outcome. If a node fails it, `retry-policy.ts` decides whether it goes to
 * another node, is sent later, or fails. The call is its own attempt, reused for each try; a slow
 * read gets a second attempt at another node, a write never does. `repeatable-write.ts` knows the writes
 * that may be sent again although they may have been applied.
 */
export class Call<Result> implements CallAttempt, OpenCall {
  outgoing: OutgoingRequest;
  readonly deadlineMs: number;
  state: CallAttempt['state'] = 'queued';
  id = 0;
  queuedAtMs = 0;
  sentAtMs = 0;
  readonly #init: CallInit<Result>;
  readonly #around: CallSurroundings;
  #isOver = false;
  /** The node that has the attempt, if any. */
  #link: NodeLink | undefined;
  #second: SecondAttempt | undefined;
  /** Nodes that have failed it in this round. */
  #failed = noLinks;
  #tries = 0;
  #lastError: QuorateError | undefined;
  /** Why it is not known whether an earlier try was applied. */
  #doubt: QuorateError | undefined;
  #deadline: Deadline<OpenCall> | undefined;
  #timer: Timer | undefined;
  #stopListening: (() => void) | undefined;

  constructor(around: CallSurroundings, init: CallInit<Result>) {
    this.#around = around;
    this.#init = init;
    this.outgoing = withName(init.outgoing, around.random);
    this.deadlineMs = init.deadlineMs;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Sends it, or queues it until a node is available. */
  start(nowMs: number): void {
    const { signal } = this.#init;
    if (signal?.aborted) return this.#cancel(signal);
    this.#dispatch(nowMs);
    if (this.#isOver) return;
    this.#deadline = this.#around.deadlines.add(this, this.deadlineMs);
    this.#stopListening = signal && onAbort(signal, () => this.#cancel(signal));
  }

  onNode(nowMs: number): void {
    this.#around.waiting.delete(this);
    this.#dispatch(nowMs);
  }

  onSlow(): void {
    if (this.#link === undefined || this.#second !== undefined) return;
    const { links, clock, budget } = this.#around;
    const nowMs = clock.monotonicMs();
    const link = links.choose(this, [...this.#failed, this.#link], nowMs);
    if (link === undefined || link.isTooBusyFor(this.deadlineMs - nowMs)) return;
    if (!budget.withdraw(nowMs)) return;
    const second: SecondAttempt = {
      link,
      outgoing: this.outgoing,
      deadlineMs: this.deadlineMs,
      state: 'queued',
      id: 0,
      queuedAtMs: 0,
      sentAtMs: 0,
      onResponse: (answer) => {
        this.#init.trace?.setAddress(link.address);
        this.#done(answer, second.sentAtMs);
      },
      onFailure: (failure) => {
        this.#second = undefined;
        this.#onFailure(link, failure);
      },
      onFrozen: () => undefined,
    };
    this.#second = second;
    link.send(second, nowMs);
  }

  onDeadline(): void {
    this.#deadline = undefined;
    if (this.#isSent) this.#link?.suspect();
    this.#fail(this.#tooLate());
  }

  onResponse(answer: CallResponse): void {
    this.#done(answer, this.sentAtMs);
  }

  onFailure(failure: Failure): void {
    const link = this.#link;
    this.#link = undefined;
    if (link !== undefined) this.#onFailure(link, failure);
  }

  /** A write that can be repeated leaves the node. Reads have been sent to another one already. */
  onFrozen(): void {
    const { budget, clock, links } = this.#around;
    const link = this.#link;
    const details = { mayHaveApplied: true, reason: 'the node says nothing' };
    const failure = {
      fate: 'lost',
      error: new QuorateError('CONNECTION_FAILED', details),
    } as const;
    if (link === undefined || repeated(this.outgoing, failure) === undefined) return;
    const nowMs = clock.monotonicMs();
    if (links.choose(this, [...this.#failed, link], nowMs) === undefined) return;
    if (!budget.withdraw(nowMs)) return;
    link.forget(this);
    this.onFailure(failure);
  }

  get #isWrite(): boolean {
    return this.outgoing.kind !== 'get';
  }

  get #isUnderWay(): boolean {
    return this.#link !== undefined || this.#second !== undefined;
  }

  get #isSent(): boolean {
    if (this.#second?.state === 'sent') return true;
    return this.#link !== undefined && this.state === 'sent';
  }

  /** Sends it to the best node that has not failed it, or queues it until one is available. */
  #dispatch(nowMs: number): void {
    const { links, waiting } = this.#around;
    const link = links.choose(this, this.#failed, nowMs);
    if (link !== undefined) return this.#send(link, nowMs);
    this.#failed = noLinks;
    waiting.add(this);
  }

  #send(link: NodeLink, nowMs: number): void {
    const leftMs = this.deadlineMs - nowMs;
    if (link.isTooBusyFor(leftMs)) return this.#refuse(link.tooBusy(leftMs));
    this.#link = link;
    this.#init.trace?.setAddress(link.address);
    this.state = 'queued';
    if (!this.#isWrite) this.#around.slowReads?.watch(this, nowMs);
    link.send(this, nowMs);
  }

  #done(answer: CallResponse, sentAtMs: number): void {
    if (this.#isOver) return;
    const { budget, latencies } = this.#around;
    budget.deposit();
    if (!this.#isWrite) latencies.add(answer.atMs - sentAtMs);
    this.#end();
    try {
      this.#init.resolve(this.#init.take(answer));
    } catch (error: unknown) {
      this.#init.reject(QuorateError.from(error));
    }
  }

  #onFailure(link: NodeLink, failure: Failure): void {
    if (!this.#isOver) this.#init.trace?.attemptFailed(link.address, failure.error);
    // A subscriber may have aborted the call.
    if (this.#isOver) return;
    const { clock, links } = this.#around;
    const nowMs = clock.monotonicMs();
    if (speaksAgainstNode(failure, this.outgoing.level)) {
      link.score.failed(nowMs);
      if (failure.error.code !== 'OVERLOADED') {
        link.suspect();
        links.stalled.noteFailure(link.name, this.sentAtMs, nowMs);
      }
    }
    this.#failed = [...this.#failed, link];
    this.#lastError = failure.error;
    // The other attempt may still succeed.
    if (this.#isUnderWay) return;
    if (failure.error.mayHaveApplied) this.#doubt = failure.error;
    const again = repeated(this.outgoing, failure);
    this.outgoing = again ?? this.outgoing;
    const verdict = verdictOf(failure, this.#isWrite && again === undefined);
    if (verdict === 'final') return this.#fail(failure.error);
    if (verdict === 'later') return this.#tryLater(failure, nowMs);
    const other = links.choose(this, this.#failed, nowMs);
    if (other !== undefined) this.#send(other, nowMs);
    else if (links.isAnyUp) this.#tryLater(failure, nowMs);
    else this.#dispatch(nowMs);
  }

  #tryLater(failure: Failure, nowMs: number): void {
    const { budget, clock, random, links } = this.#around;
    const delayMs = backoffMs(failure, this.#tries++, random);
    if (nowMs + delayMs >= this.deadlineMs || !budget.withdraw(nowMs)) {
      return this.#fail(failure.error);
    }
    this.#timer = clock.schedule(delayMs, () => {
      this.#timer = undefined;
      // Prefer any node but the last one, unless it is the only one.
      const last = this.#failed.slice(-1);
      const atMs = clock.monotonicMs();
      const isOther = links.choose(this, last, atMs) !== undefined;
      this.#failed = isOther ? last : noLinks;
      this.#dispatch(atMs);
    });
  }

  #cancel({ reason }: AbortSignal): void {
    const mayHaveApplied = this.#isWrite && (this.#isSent || this.#doubt !== undefined);
    const cause: unknown = reason;
    this.#fail(new QuorateError('CANCELLED', { mayHaveApplied }, undefined, { cause }));
  }

  #tooLate(): QuorateError {
    const isSent = this.#isSent;
    // The links know better than an earlier broken connection why no node is available now.
    const isOutdated = this.#lastError?.code === 'CONNECTION_FAILED' && !this.#isUnderWay;
    if (isOutdated && !this.#around.links.isAnyUp) {
      const reason = this.#around.links.problem;
      return new QuorateError('CONNECTION_FAILED', { mayHaveApplied: false, reason });
    }
    if (!isSent && this.#lastError !== undefined) return this.#lastError;
    if (!this.#isUnderWay) {
      const reason = this.#around.links.problem;
      return new QuorateError('NO_COORDINATOR', { mayHaveApplied: false, reason });
    }
    const reason = isSent ? 'no answer in time' : 'it was queued behind other calls for too long';
    if (!this.#isWrite) return new QuorateError('READ_TIMEOUT', { reason });
    return new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: isSent, reason });
  }

  /** Ends it without a result. */
  #fail(error: QuorateError): void {
    if (this.#isOver) return;
    this.#end();
    this.#init.reject(error.mayHaveApplied ? error : (this.#doubt ?? error));
  }

  #refuse(error: QuorateError): void {
    // What an earlier try may have done counts for more.
    if (this.#doubt !== undefined) return this.#fail(this.#doubt);
    this.#end();
    this.#around.refuse(this.#init.reject, error);
  }

  #end(): void {
    this.#isOver = true;
    const { deadlines, waiting, onOver } = this.#around;
    deadlines.remove(this.#deadline);
    this.#stopListening?.();
    this.#timer?.cancel();
    if (waiting.size > 0) waiting.delete(this);
    if (this.state !== 'over') this.#link?.forget(this);
    if (this.#second?.state !== 'over') this.#second?.link.forget(this.#second);
    onOver();
  }
}

const noLinks: readonly NodeLink[] = [];

/** A second try of a slow read, at another node, while the first is still open. */
interface SecondAttempt extends CallAttempt {
  readonly link: NodeLink;
}
