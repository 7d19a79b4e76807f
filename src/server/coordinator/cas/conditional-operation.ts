import { assert } from '../../../base/assert.ts';
import type { QuorateErrorCode, QuorateErrorDetails } from '../../../base/quorate-error.ts';
import { reached } from '../../../base/rare-paths.ts';
import { isPresent } from '../../../model/condition.ts';
import type {
  ConditionalRequest,
  ConditionalResult,
  Explanation,
  ReadResult,
} from '../../../model/request.ts';
import { compareVersions, type Version, versionAfter } from '../../../model/version.ts';
import { abridged, madeAt, type VersionedValue } from '../../../model/versioned-value.ts';
import { Proposer } from '../../paxos/proposer.ts';
import type { NodeMap } from '../../protocol/node-set.ts';
import { byVersion, type Proposal } from '../../protocol/paxos-messages.ts';
import { isStale, type ReplicaReply } from '../../protocol/replica-messages.ts';
import { expectsStaleVersion, raiseRecord } from '../../protocol/version-baseline.ts';
import type { OperationContext } from '../plan/context.ts';
import { expireTimeAfter, expiryUnknown, trustedTimeMs } from '../plan/expiry.ts';
import { isCutOff, type ReplicaPlan, replan } from '../plan/replica-plan.ts';
import { ReadOperation } from '../quorum/read-operation.ts';
import { WriteOperation } from '../quorum/write-operation.ts';
import { Acceptance, promisedIn } from './acceptance.ts';
import { AcceptorGroup } from './acceptor-group.ts';
import { attemptOf, earlierAttemptOf, recordOfAttempt } from './attempts.ts';
import { CasBackoff } from './cas-backoff.ts';
import { applyChange, incrementProblem, type Outcome, type WriteOutcome } from './change.ts';
import { conditionalError, forgottenMessage } from './conditional-error.ts';
import type { ConditionalListener } from './conditional-listener.ts';
import { requiresLiveValue, withdrawalOf } from './expire.ts';
import { newestLocalBase } from './newest-local-base.ts';
import { OwnBallots } from './own-ballots.ts';
import { nextPaxosClock } from './paxos-clock.ts';
import { type Base, type CachedBallot, PrepareCore } from './prepare-core.ts';
import {
  endsSoon,
  isBlockedByLease,
  leasePollMs,
  presumedRunning,
  writeTimeOf,
} from './takeover.ts';

/** Multiplies the hedging delay of reads, because an accept includes an fsync. */
const acceptDelayFactor = 2;

type Phase = 'new' | 'prepare' | 'accept' | 'commit' | 'read' | 'backoff' | 'done';

/**
 * Runs one conditional write as a Paxos proposer.
 *
 * 1. **prepare**: a majority promises a ballot and reports its newest record, the base. PrepareCore
 *    selects the next step. The cached ballot of the key's last write skips this phase.
 * 2. **accept**: if the condition holds, propose the new record with the version directly after the
 *    base. Once a majority accepts it, the record is chosen, whichever nodes fail.
 * 3. **commit**: replicate the record like any existing version, hints included, and only then
 *    respond.
 *
 * If the condition fails, a **read** that reuses the prepare replies confirms the result. A failed
 * ballot is retried after a **backoff**.
 *
 * A write applies at most once: after its first accept request it is bound to that version until it
 * is certain never to take effect there.
 */
export class ConditionalOperation {
  readonly #context: OperationContext;
  readonly #request: ConditionalRequest & { readonly requestId: string };
  #plan: ReplicaPlan;
  readonly #acceptors: AcceptorGroup;
  readonly #listener: ConditionalListener;
  #phase: Phase = 'new';
  #expireTimeMs: number | undefined;
  /** Wall time at which the replicas were last queried; expiry is evaluated against it. */
  #judgedAtMs: number | undefined;
  /** Monotonic time of the last prepare. */
  #askedAtMs = 0;
  /** The record that this request has proposed and that may still take effect. */
  #own: VersionedValue | undefined;
  #ownBallots = new OwnBallots(true);
  #prepared: PrepareCore | undefined;
  #proposer: Proposer<Proposal> | undefined;
  #greaterBallot: Version | undefined;
  /** Ring epoch in which the current ballot was promised. */
  #epoch = 0;
  #forcesPromise: boolean;
  readonly #backoff: CasBackoff;
  #isUncontended = false;

  /** @param deadlineMs monotonic; queueing may have used part of the timeout. */
  constructor(
    context: OperationContext,
    request: ConditionalRequest & { readonly requestId: string },
    plan: ReplicaPlan,
    deadlineMs: number,
    listener: ConditionalListener,
  ) {
    this.#context = context;
    this.#request = request;
    this.#plan = plan;
    this.#acceptors = new AcceptorGroup(context, plan, deadlineMs, () =>
      this.#fail('WRITE_TIMEOUT'),
    );
    this.#forcesPromise = request.forcesPromise ?? false;
    this.#listener = listener;
    this.#backoff = new CasBackoff(context);
  }

  /**
   * @param cached the ballot of the key's last write, if it is reusable.
   * @param isUncontended whether the key appears uncontended.
   */
  start(cached: CachedBallot | undefined, isUncontended: boolean): void {
    assert(this.#phase === 'new', 'a conditional write starts only once');
    this.#isUncontended = isUncontended;
    const { attempt, change } = this.#request;
    if (change.ttlMs !== undefined) {
      // An increment's attempt carries the old counter's expiry, which a new counter must not
      // inherit.
      const earlier = change.kind === 'write' ? attempt?.expireTimeMs : undefined;
      this.#expireTimeMs = earlier ?? expireTimeAfter(this.#context, change.ttlMs);
      if (this.#expireTimeMs === undefined) return this.#failUntrustedClock();
    }
    if (attempt !== undefined) this.#own = recordOfAttempt(attempt, change, this.#expireTimeMs);
    if (cached === undefined || attempt !== undefined || this.#forcesPromise) this.#prepare();
    else this.#proposeWithCachedBallot(cached);
  }

  /** Abandons the previous phase. @returns a check for whether the new phase is still current. */
  #enter(phase: Phase): () => boolean {
    assert(this.#phase !== 'done', 'a finished conditional write stays finished');
    this.#phase = phase;
    return this.#acceptors.begin();
  }

  #finish(): void {
    assert(this.#phase !== 'done', 'a conditional write reports one outcome');
    this.#phase = 'done';
    this.#acceptors.end();
  }

  /** Skips the prepare phase by reusing the promises given to the key's last write. */
  #proposeWithCachedBallot({ ballot, base, epoch }: CachedBallot): void {
    const { nodes } = this.#acceptors;
    this.#judgedAtMs = trustedTimeMs(this.#context);
    const newest = newestLocalBase(this.#context, nodes, this.#plan.key, base);
    const outcome = this.#outcomeOn(presumedRunning(this.#plan.key, newest));
    if (outcome.kind !== 'write' || this.#isOwn(newest.record)) return this.#prepare();
    this.#proposer = new Proposer(ballot, this.#plan.quorums, nodes, byVersion);
    this.#epoch = epoch;
    this.#write(newest, outcome);
  }

  #prepare(): void {
    const plan = replan(this.#context, this.#plan);
    if (plan !== undefined) {
      this.#plan = plan;
      this.#acceptors.follow(plan);
    }
    this.#epoch = this.#plan.ringEpoch;
    this.#greaterBallot = this.#proposer?.greaterBallot ?? this.#greaterBallot;
    if (this.#greaterBallot !== undefined) this.#listener.onPreempted(this.#greaterBallot);
    const clock = nextPaxosClock(this.#context, this.#greaterBallot?.clock);
    if (clock === undefined) return this.#retry();
    const ballot = { clock, node: this.#context.node };
    this.#judgedAtMs = trustedTimeMs(this.#context);
    this.#askedAtMs = this.#context.clock.monotonicMs();
    const { change } = this.#request;
    const own = this.#own;
    const sendsCondition = own === undefined && !this.#forcesPromise && change.kind === 'write';
    const request = {
      operation: 'prepare',
      epoch: this.#epoch,
      key: this.#plan.key,
      ballot,
      condition: sendsCondition ? change.condition : undefined,
      judgedAtMs: this.#judgedAtMs,
      attempt: own && earlierAttemptOf(own, this.#request.attempt),
    } as const;
    const [nearest] = this.#acceptors.nodes;
    const core = new PrepareCore(this.#plan, this.#acceptors.nodes, ballot);
    this.#prepared = core;
    this.#proposer = core.proposer;
    this.#enter('prepare');
    // The accept phase waits for this fsync, so it overlaps the round trip.
    if (!this.#forcesPromise) this.#context.writeGuard.cover(this.#plan.token, clock, () => {});
    this.#acceptors.ask(
      this.#acceptors.nodes,
      (node) => ({ isValueWanted: node === nearest, ...request }),
      (node, reply) => {
        if (this.#restartIfRingChanged(reply)) return;
        if (reply.outcome === 'prepared') core.add(node, reply);
        else core.addFailure(node, promisedIn(reply));
      },
      () => this.#advance(core),
    );
  }

  /**
   * Prepares again if the key's replicas have changed, because the new ones have promised nothing.
   * A record that was already proposed keeps its version.
   */
  #restartIfRingChanged(reply: ReplicaReply): boolean {
    const hasRingChanged =
      isStale(reply) && this.#context.ring.current.epoch > this.#plan.ringEpoch;
    if (hasRingChanged) this.#prepare();
    return hasRingChanged;
  }

  #advance(core: PrepareCore): void {
    assert(this.#phase === 'prepare', 'promises are evaluated only in the prepare phase');
    const step = core.step(this.#own?.version, this.#ownBallots.fate());
    switch (step.kind) {
      case 'wait':
        return this.#awaitReplies(core.proposer);
      case 'again':
        return this.#retry();
      case 'unpromised':
        return this.#onUnpromised(step.base);
      case 'finish':
        return this.#propose(step.record);
      case 'repeat':
        return this.#repropose(step.base);
      case 'applied':
        return this.#confirm(this.#own);
      case 'forgotten':
        return this.#failForgotten();
      case 'judge':
        return this.#evaluate(step.base);
    }
  }

  /** The condition failed at some replicas, but they may be stale. */
  #onUnpromised(base: Base): void {
    if (this.#outcomeOn(base).kind === 'unmet') return this.#confirmUnmet(base);
    this.#forcesPromise = true;
    this.#prepare();
  }

  #evaluate(base: Base): void {
    this.#own = undefined;
    if (this.#isOwn(base.record)) return this.#confirm(base.record);
    const outcome = this.#outcomeOn(base);
    if (outcome.kind === 'write') this.#write(base, outcome);
    else if (outcome.kind === 'expiry-unknown') this.#failUntrustedClock();
    else this.#confirmUnmet(base);
  }

  #isOwn(record: VersionedValue | undefined): boolean {
    const id = record?.origin?.requestId;
    const { attempt, requestId } = this.#request;
    return id !== undefined && (id === requestId || id === attempt?.requestId);
  }

  #outcomeOn(base: Base): Outcome {
    const { change } = this.#request;
    const atMs = requiresLiveValue(change) ? trustedTimeMs(this.#context) : this.#judgedAtMs;
    return applyChange(change, base, atMs, this.#expireTimeMs);
  }

  /** Proposes the new record as the successor of `base`. */
  #write(base: Base, { value, keyAbsentSince }: WriteOutcome): void {
    const made = this.#writeTimeAfter(base);
    if (made === undefined) return this.#retry();
    const origin = { madeAt: made, requestId: this.#request.requestId, keyAbsentSince };
    const record = { version: versionAfter(base.version), value, origin };
    this.#own = raiseRecord(record, this.#context.ring.current.versionBaseline);
    this.#ownBallots = new OwnBallots(false);
    this.#propose(this.#own);
  }

  #writeTimeAfter({ record }: Base): bigint | undefined {
    const clock = nextPaxosClock(this.#context, record && madeAt(record));
    const realtimeMs = this.#context.clock.realtimeMs();
    const elapsedMs = this.#request.timeoutMs - this.#acceptors.leftMs;
    return clock && writeTimeOf(this.#request, clock, realtimeMs, this.#expireTimeMs, elapsedMs);
  }

  /** Proposes the record of the earlier attempt again. */
  #repropose(base: Base): void {
    const baseline = this.#context.ring.current.versionBaseline;
    if (expectsStaleVersion(this.#request.change, base.version, baseline))
      return this.#evaluate(base);
    const own = this.#own;
    if (own?.origin === undefined) return this.#prepare();
    const isExpired = isPresent(base.record, trustedTimeMs(this.#context)) === false;
    if (isExpired && requiresLiveValue(this.#request.change))
      return this.#propose(withdrawalOf(own));
    // A client that got no response does not know the write time and sends the version's clock.
    // With that time the record would seem older than its base, and a GC threshold could reject it.
    if (own.origin.madeAt <= own.version.clock) {
      const made = this.#writeTimeAfter(base);
      if (made === undefined) return this.#retry();
      this.#own = { ...own, origin: { ...own.origin, madeAt: made } };
    }
    reached('cas: repeats an earlier attempt');
    this.#propose(this.#own ?? own);
  }

  /** Starts the accept phase under the current ballot. */
  #propose(record: VersionedValue): void {
    const proposer = this.#proposer;
    assert(proposer !== undefined, 'a proposal has a ballot');
    const isOpen = this.#enter('accept');
    // Persist the ballot's clock first, so that a restart cannot reuse it for another record.
    this.#context.writeGuard.cover(this.#plan.token, proposer.ballot.clock, (isCovered) => {
      if (!isOpen()) return;
      if (isCovered) this.#askToAccept(record, proposer);
      else this.#fail('REPLICA_FAILURE');
    });
  }

  #askToAccept(record: VersionedValue, proposer: Proposer<Proposal>): void {
    const promised = { ballot: proposer.ballot, epoch: this.#epoch };
    const { key } = this.#plan;
    const request = { operation: 'accept', ...promised, key, proposal: record } as const;
    const ballots = this.#isOwn(record) ? this.#ownBallots : new OwnBallots(false);
    new Acceptance(request, {
      own: this.#context.node,
      plan: this.#plan,
      acceptors: this.#acceptors,
      hedgeAfterMs: this.#context.hedgingDelay.ms * acceptDelayFactor,
      proposer,
      isUncontended: this.#isUncontended && this.#prepared === undefined,
      ballots,
      isOver: (reply) => this.#restartIfRingChanged(reply),
      isLateMajorityRelevant: () => ballots === this.#ownBallots,
      onDecisive: this.#listener.onDecisive,
      onOutcome: (outcome, stored) => {
        if (outcome === 'reached') this.#commit(record, promised, stored);
        else if (outcome === 'pending') this.#awaitReplies(proposer);
        // A cached ballot was merely outdated, so no backoff is needed.
        else if (this.#prepared === undefined) this.#prepare();
        else this.#retry();
      },
    }).start();
  }

  /**
   * Commits a chosen record, which may belong to another request.
   *
   * @param stored the replies of the replicas that have already stored it.
   */
  #commit(
    record: VersionedValue,
    promised: Omit<CachedBallot, 'base'>,
    stored: NodeMap<ReplicaReply>,
  ): void {
    const isOpen = this.#enter('commit');
    const { key, level } = this.#plan;
    const { isExplained } = this.#request;
    const base = { version: record.version, record, hasFullValue: true };
    this.#listener.onStore(stored.size > 0);
    const store = new WriteOperation(
      this.#context,
      { key, level, isExplained, timeoutMs: this.#acceptors.leftMs, ...record },
      this.#plan,
      {
        onResult: ({ explanation }, isNewest) => {
          if (!isOpen()) return;
          if (!this.#isOwn(record)) return this.#onOtherCommitted(base);
          if (isNewest)
            this.#listener.onBallotCached({ base: { ...base, ...abridged(record) }, ...promised });
          this.#succeed(record, explanation);
        },
        onError: () => {
          if (isOpen()) this.#retry();
        },
        onEnd: this.#listener.onStored,
      },
    );
    store.start(stored);
  }

  /** Another request's proposal is committed and becomes the base. */
  #onOtherCommitted(base: Base): void {
    reached('cas: completes the proposal of another request');
    // No other record can be chosen for that version.
    if (compareVersions(this.#own?.version, base.version) === 0) this.#own = undefined;
    if (this.#own !== undefined) return this.#retry();
    const outcome = this.#outcomeOn(presumedRunning(this.#plan.key, base));
    if (outcome.kind === 'write') this.#write(base, outcome);
    else this.#prepare();
  }

  /** Reads the key, reusing the prepare replies. */
  #read(onResult: (result: ReadResult) => void): void {
    const isOpen = this.#enter('read');
    const { key, level } = this.#plan;
    const read = new ReadOperation(
      this.#context,
      { key, level, isExplained: this.#request.isExplained, timeoutMs: this.#acceptors.leftMs },
      this.#plan,
      (result) => {
        if (isOpen()) onResult(result);
      },
      ({ code, details, message }) => {
        if (!isOpen()) return;
        if (code === 'REPLICA_FAILURE') return this.#retry();
        this.#fail(code === 'READ_TIMEOUT' ? 'WRITE_TIMEOUT' : code, details, message);
      },
    );
    read.resume(this.#prepared?.readReplies() ?? [], this.#askedAtMs);
  }

  /** Before reporting success, a read makes the record or a successor visible to later reads. */
  #confirm(record: VersionedValue | undefined): void {
    this.#own = record;
    this.#read(({ explanation }) => this.#succeed(record, explanation));
  }

  #confirmUnmet(base: Base): void {
    this.#read((read) => this.#onRead(read, base));
  }

  /** Evaluates a failed condition again, now against the result of a linearizable read. */
  #onRead(current: ReadResult, prepared: Base): void {
    const { record, explanation } = current;
    const { change } = this.#request;
    if (this.#isOwn(record)) return this.#succeed(record, explanation);
    if (isBlockedByLease(this.#request, prepared, current))
      return this.#awaitLease(prepared, current);
    // The read has already evaluated expiry.
    const base = { version: record?.version, record, hasFullValue: true };
    if (applyChange(change, base, 0, undefined).kind !== 'unmet') return this.#prepare();
    if (change.kind === 'write') return this.#end({ isApplied: false, current });
    this.#fail('NOT_A_NUMBER', {}, incrementProblem(record?.value));
  }

  /** Retries a takeover briefly. A failure reports the key as absent, and never its expired value. */
  #awaitLease(lease: Base, current: ReadResult): void {
    const hasTime = this.#acceptors.leftMs > this.#request.timeoutMs / 2;
    if (!hasTime || !endsSoon(lease, this.#context.clock.realtimeMs()))
      return this.#end({ isApplied: false, current });
    this.#enter('backoff');
    this.#listener.onBlocked();
    this.#acceptors.wakeIn(leasePollMs, () => this.#prepare());
  }

  /** Waits for more replies, but only briefly once an acceptor has refused. */
  #awaitReplies(proposer: Proposer<Proposal>, remainingMs?: number): void {
    const waitMs = remainingMs ?? this.#backoff.roundTimeoutMs(this.#acceptors.nodes);
    // Also wake just after half of the timeout, when a partitioned coordinator gives up.
    const untilHalfMs = this.#acceptors.leftMs - this.#request.timeoutMs / 2;
    const delayMs = untilHalfMs < 0 ? waitMs : Math.min(waitMs, untilHalfMs + 1);
    this.#acceptors.wakeIn(delayMs, () => {
      if (this.#shouldFailEarly()) return this.#fail('REPLICA_FAILURE');
      if (delayMs < waitMs) return this.#awaitReplies(proposer, waitMs - delayMs);
      // Without a refusal the replies are merely slow, and a new ballot would be no faster.
      if (proposer.isOpposed) this.#retry();
      else this.#awaitReplies(proposer);
    });
  }

  /** Backs off, since another coordinator may be writing the key, then tries a greater ballot. */
  #retry(): void {
    const { isStuck } = this.#backoff;
    const isBlocked = isStuck && this.#ownBallots.fate() === 'open';
    if (this.#shouldFailEarly(isStuck && !isBlocked)) return this.#fail('REPLICA_FAILURE');
    this.#enter('backoff');
    if (isBlocked) this.#listener.onBlocked();
    this.#acceptors.wakeIn(this.#backoff.nextDelayMs(isBlocked), () => this.#prepare());
  }

  /** Whether to fail early, while the client still has time to try another node. */
  #shouldFailEarly(isStuck = false): boolean {
    const isLost = isStuck || isCutOff(this.#plan, this.#context.replicas);
    return isLost && this.#acceptors.leftMs < this.#request.timeoutMs / 2;
  }

  #succeed(record: VersionedValue | undefined, explanation: Explanation | undefined): void {
    assert(record !== undefined, 'an applied write has a record');
    this.#end({ isApplied: true, record, explanation });
  }

  #end(result: ConditionalResult): void {
    this.#finish();
    this.#listener.onResult(result);
  }

  #failUntrustedClock(): void {
    this.#fail('CLOCK_SKEW', {}, expiryUnknown(this.#context.node));
  }

  #failForgotten(): void {
    reached('cas: outcome of an attempt is forgotten');
    // Omit the attempt, because a retry cannot learn more.
    this.#fail('WRITE_TIMEOUT', { attempt: '' }, forgottenMessage);
  }

  #fail(code: QuorateErrorCode, details: QuorateErrorDetails = {}, message?: string): void {
    const own = this.#own;
    const { attempt, change, requestId } = this.#request;
    const progress = {
      plan: this.#plan,
      acceptors: this.#acceptors.nodes,
      responders: this.#prepared?.answers().map(([node]) => node) ?? [],
      mayHaveApplied: own !== undefined,
      attempt: own && attemptOf(own, change, requestId, attempt),
    };
    this.#finish();
    this.#listener.onError(conditionalError(progress, code, details, message));
  }
}
