import { assert } from '../../../base/assert.ts';
import type { QuorateErrorCode, QuorateErrorDetails } from '../../../base/quorate-error.ts';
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
import { expectsOlderVersion, raiseRecord } from '../../protocol/version-baseline.ts';
import type { OperationContext } from '../plan/context.ts';
import {
  correctedExpireTime,
  expireTimeAfter,
  leaseExtensionMs,
  trustedTimeMs,
  unjudged,
} from '../plan/expiry.ts';
import { isCutOff, planAgain, type ReplicaPlan } from '../plan/replica-plan.ts';
import { ReadOperation } from '../quorum/read-operation.ts';
import { WriteOperation } from '../quorum/write-operation.ts';
import { Acceptance, promisedIn } from './acceptance.ts';
import { AcceptorGroup } from './acceptor-group.ts';
import { attemptOf, recordOfAttempt } from './attempts.ts';
import { CasBackoff } from './cas-backoff.ts';
import { applyChange, incrementProblem, type Outcome } from './change.ts';
import { conditionalError } from './conditional-error.ts';
import type { ConditionalListener } from './conditional-listener.ts';
import { OwnBallots } from './own-ballots.ts';
import { nextPaxosClock } from './paxos-clock.ts';
import { type Base, type CachedBallot, PrepareCore } from './prepare-core.ts';

/** How much longer than for a read a replica may take to accept: it has to flush. */
const flushedTimes = 2;

type WriteOutcome = Extract<Outcome, { readonly kind: 'write' }>;

type Phase = 'new' | 'prepare' | 'accept' | 'commit' | 'read' | 'backoff' | 'done';

/**
 * The shell of one conditional write. What it does for a key that nobody else is writing:
 *
 * 1. **prepare** a ballot at a majority, which names the newest record: the base. PrepareCore says what
 *    is in the way.
 * 2. If the condition holds for the base, have a majority **accept** the new record under the version
 *    directly after it. From then on it is chosen, whoever fails.
 * 3. **Store** it as any existing version is stored, hints included, and only then answer.
 *
 * If the condition does not hold, the answers of step 1 become those of a read. The ballot of the last write
 * spares step 1.
 *
 * Once a replica was asked to accept, the request is bound to that version, until it is certain that it can
 * never take effect there.
 */
export class ConditionalOperation {
  readonly #context: OperationContext;
  readonly #request: ConditionalRequest & { readonly requestId: string };
  #plan: ReplicaPlan;
  readonly #voters: AcceptorGroup;
  readonly #listener: ConditionalListener;
  #phase: Phase = 'new';
  #expireTimeMs: number | undefined;
  /** The time that decides what has expired: when replicas were last asked. */
  #judgedAtMs: number | undefined;
  /** The same moment, monotonic. */
  #askedAtMs = 0;
  /** What replicas were asked to accept for this request, and may take effect. */
  #own: VersionedValue | undefined;
  #ownBallots = new OwnBallots(true);
  #prepared: PrepareCore | undefined;
  #proposer: Proposer<Proposal> | undefined;
  #greaterBallot: Version | undefined;
  /** That of the ring whose replicas have promised the present ballot. */
  #epoch = 0;
  #isInsisting: boolean;
  readonly #backoff: CasBackoff;
  #isAlone = false;

  /** @param deadlineMs monotonic; the request may have waited in line. */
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
    this.#voters = new AcceptorGroup(context, plan, deadlineMs, () => this.#fail('WRITE_TIMEOUT'));
    this.#isInsisting = request.isInsisting ?? false;
    this.#listener = listener;
    this.#backoff = new CasBackoff(context);
  }

  /**
   * @param kept the ballot of the last write of the key, if it is still of use.
   * @param isAlone whether nobody else seems to write the key.
   */
  start(kept: CachedBallot | undefined, isAlone: boolean): void {
    assert(this.#phase === 'new', 'a conditional write starts only once');
    this.#isAlone = isAlone;
    const { attempt, change } = this.#request;
    if (change.ttlMs !== undefined) {
      // A number that was added to had an expiry of its own, which means nothing for a new one.
      const earlier = change.kind === 'write' ? attempt?.expireTimeMs : undefined;
      this.#expireTimeMs = earlier ?? expireTimeAfter(this.#context, change.ttlMs);
      if (this.#expireTimeMs === undefined) return this.#failToJudge();
    }
    if (attempt !== undefined) this.#own = recordOfAttempt(attempt, change, this.#expireTimeMs);
    if (kept === undefined || attempt !== undefined || this.#isInsisting) this.#prepare();
    else this.#proposeWithCachedBallot(kept);
  }

  /** Abandons the previous phase. @returns a check for whether the new phase is still current. */
  #enter(phase: Phase): () => boolean {
    assert(this.#phase !== 'done', 'a finished conditional write stays finished');
    this.#phase = phase;
    return this.#voters.begin();
  }

  #finish(): void {
    assert(this.#phase !== 'done', 'a conditional write reports one outcome');
    this.#phase = 'done';
    this.#voters.end();
  }

  /** Proposes at once under the ballot of the last write: its promises still stand. */
  #proposeWithCachedBallot({ ballot, base, epoch }: CachedBallot): void {
    const { node, replicas } = this.#context;
    const { nodes } = this.#voters;
    this.#judgedAtMs = trustedTimeMs(this.#context);
    let newest = base;
    if (nodes.includes(node)) {
      // This node's own replica answers before `send` returns.
      const request = { operation: 'read-value', key: this.#plan.key } as const;
      replicas.clientOf(node).send(request, Number.POSITIVE_INFINITY, (reply) => {
        if (reply.outcome !== 'ok' || compareVersions(reply.version, base.version) <= 0) return;
        newest = { isWhole: true, ...reply };
      });
    }
    const outcome = this.#outcomeOn(newest);
    if (outcome.kind !== 'write' || this.#isOwn(newest.record)) return this.#prepare();
    this.#proposer = new Proposer(ballot, this.#plan.quorums, nodes, byVersion);
    this.#epoch = epoch;
    this.#write(newest, outcome);
  }

  /** Asks for promises of a new ballot. */
  #prepare(): void {
    const plan = planAgain(this.#context, this.#plan);
    if (plan !== undefined) {
      this.#plan = plan;
      this.#voters.follow(plan);
    }
    this.#epoch = this.#plan.ringEpoch;
    this.#greaterBallot = this.#proposer?.greaterBallot ?? this.#greaterBallot;
    if (this.#greaterBallot !== undefined) this.#listener.onPreempted(this.#greaterBallot);
    const clock = nextPaxosClock(this.#context, this.#greaterBallot?.clock);
    if (clock === undefined) return this.#again();
    const ballot = { clock, node: this.#context.node };
    this.#judgedAtMs = trustedTimeMs(this.#context);
    this.#askedAtMs = this.#context.clock.monotonicMs();
    const { change } = this.#request;
    const own = this.#own;
    const isJudged = own === undefined && !this.#isInsisting && change.kind === 'write';
    const request = {
      operation: 'prepare',
      epoch: this.#epoch,
      key: this.#plan.key,
      ballot,
      condition: isJudged ? change.condition : undefined,
      judgedAtMs: this.#judgedAtMs,
      attempt: own?.origin && {
        ...own.origin,
        version: own.version,
        madeAt: this.#triedSince(own),
      },
    } as const;
    const [nearest] = this.#voters.nodes;
    const core = new PrepareCore(this.#plan, this.#voters.nodes, ballot);
    this.#prepared = core;
    this.#proposer = core.proposer;
    this.#enter('prepare');
    this.#voters.ask(
      this.#voters.nodes,
      (node) => ({ isValueWanted: node === nearest, ...request }),
      (node, reply) => {
        if (this.#goOnElsewhere(reply)) return;
        if (reply.outcome === 'prepared') core.add(node, reply);
        else core.addFailure(node, promisedIn(reply));
      },
      () => this.#advance(core),
    );
  }

  /**
   * Begins again if the key has other replicas by now. They have promised nothing, so the next ballot has to
   * begin with them; a record that some were asked to accept keeps its version.
   */
  #goOnElsewhere(reply: ReplicaReply): boolean {
    const isElsewhere = isStale(reply) && this.#context.ring.current.epoch > this.#plan.ringEpoch;
    if (isElsewhere) this.#prepare();
    return isElsewhere;
  }

  #advance(core: PrepareCore): void {
    assert(this.#phase === 'prepare', 'promises are evaluated only in the prepare phase');
    const step = core.step(this.#own?.version, this.#ownBallots.fate());
    switch (step.kind) {
      case 'wait':
        return this.#watch(core.proposer);
      case 'again':
        return this.#again();
      case 'unpromised':
        return this.#onUnpromised(step.base);
      case 'finish':
        return this.#propose(step.record);
      case 'repeat':
        return this.#repeat(step.base);
      case 'applied':
        return this.#confirm(this.#own);
      case 'forgotten':
        return this.#failForgotten();
      case 'judge':
        return this.#judge(step.base);
    }
  }

  /** The condition does not hold for what some replicas hold; they may be behind. */
  #onUnpromised(base: Base): void {
    if (this.#outcomeOn(base).kind === 'unmet') return this.#read((result) => this.#onRead(result));
    this.#isInsisting = true;
    this.#prepare();
  }

  #judge(base: Base): void {
    this.#own = undefined;
    if (this.#isOwn(base.record)) return this.#confirm(base.record);
    const outcome = this.#outcomeOn(base);
    if (outcome.kind === 'write') this.#write(base, outcome);
    else if (outcome.kind === 'unjudged') this.#failToJudge();
    else this.#read((result) => this.#onRead(result));
  }

  #isOwn(record: VersionedValue | undefined): boolean {
    const id = record?.origin?.requestId;
    return (
      id !== undefined &&
      [this.#request, this.#request.attempt].some((own) => own?.requestId === id)
    );
  }

  #outcomeOn(base: Base): Outcome {
    const { change } = this.#request;
    const atMs =
      this.#judgedAtMs && this.#judgedAtMs - leaseExtensionMs(this.#context, base.record);
    const expireTimeMs = correctedExpireTime(this.#context, this.#expireTimeMs, change.ttlMs);
    return applyChange(change, base, atMs, expireTimeMs);
  }

  /** Proposes the new record as the next after its base. */
  #write(base: Base, { value, restsOn }: WriteOutcome): void {
    const made = nextPaxosClock(this.#context, base.record && madeAt(base.record));
    if (made === undefined) return this.#again();
    const origin = { madeAt: made, requestId: this.#request.requestId, restsOn };
    const record = { version: versionAfter(base.version), value, origin };
    this.#own = raiseRecord(record, this.#context.ring.current.versionBaseline);
    this.#ownBallots = new OwnBallots(false);
    this.#propose(this.#own);
  }

  /** Proposes the record of the earlier try once more. */
  #repeat(base: Base): void {
    if (expectsOlderVersion(this.#request.change, base.version)) return this.#judge(base);
    const own = this.#own;
    if (own?.origin === undefined) return this.#prepare();
    // A client that heard nothing does not know when it was made, and says "with the first of its chain".
    // Stored like that it would pass for older than its base, and be refused below a floor.
    if (own.origin.madeAt <= own.version.clock) {
      const made = nextPaxosClock(this.#context, base.record && madeAt(base.record));
      if (made === undefined) return this.#again();
      this.#own = { ...own, origin: { ...own.origin, madeAt: made } };
    }
    this.#propose(this.#own ?? own);
  }

  /** Since when replicas may know of a record: since the first try, whatever is proposed now. */
  #triedSince(own: VersionedValue): bigint {
    const { attempt } = this.#request;
    const isOfAttempt = compareVersions(attempt?.version, own.version) === 0;
    return attempt !== undefined && isOfAttempt ? attempt.madeAt : madeAt(own);
  }

  /** Has the replicas accept a record under the present ballot. */
  #propose(record: VersionedValue): void {
    const proposer = this.#proposer;
    assert(proposer !== undefined, 'a proposal has a ballot');
    const isOpen = this.#enter('accept');
    // After a restart nothing else may be proposed under the same ballot.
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
      voters: this.#voters,
      patienceMs: this.#context.hedgingDelay.ms * flushedTimes,
      proposer,
      isAlone: this.#isAlone && this.#prepared === undefined,
      ballots,
      isOver: (reply) => this.#goOnElsewhere(reply),
      isLateOfUse: () => ballots === this.#ownBallots,
      onDecisive: this.#listener.onDecisive,
      onOutcome: (outcome, stored) => {
        if (outcome === 'reached') this.#store(record, promised, stored);
        else if (outcome === 'pending') this.#watch(proposer);
        // A ballot that was kept has only been overtaken, and a new one may do at once.
        else if (this.#prepared === undefined) this.#prepare();
        else this.#again();
      },
    }).start();
  }

  /** A record is chosen: stores it, whoever began it. @param stored what those said that have done so. */
  #store(
    record: VersionedValue,
    promised: Omit<CachedBallot, 'base'>,
    stored: NodeMap<ReplicaReply>,
  ): void {
    const isOpen = this.#enter('commit');
    const { key, level } = this.#plan;
    const { isExplained } = this.#request;
    const base = { version: record.version, record, isWhole: true };
    this.#listener.onStore(stored.size > 0);
    const store = new WriteOperation(
      this.#context,
      { key, level, isExplained, timeoutMs: this.#voters.leftMs, ...record },
      this.#plan,
      {
        onResult: ({ explanation }, isNewest) => {
          if (!isOpen()) return;
          if (!this.#isOwn(record)) return this.#onOtherStored(base);
          if (isNewest)
            this.#listener.onKept({ ...promised, base: { ...base, ...abridged(record) } });
          this.#succeed(record, explanation);
        },
        onError: () => {
          if (isOpen()) this.#again();
        },
        onEnd: this.#listener.onStored,
      },
    );
    store.start(stored);
  }

  /** What another request had begun is finished: its record is the base now. */
  #onOtherStored(base: Base): void {
    // Nothing else can ever be chosen for that version.
    if (compareVersions(this.#own?.version, base.version) === 0) this.#own = undefined;
    if (this.#own !== undefined) return this.#again();
    const outcome = this.#outcomeOn(base);
    if (outcome.kind === 'write') this.#write(base, outcome);
    else this.#prepare();
  }

  /** Reads the key, with the answers that the replicas have given already. */
  #read(onResult: (result: ReadResult) => void): void {
    const isOpen = this.#enter('read');
    const { key, level } = this.#plan;
    const read = new ReadOperation(
      this.#context,
      { key, level, isExplained: this.#request.isExplained, timeoutMs: this.#voters.leftMs },
      this.#plan,
      (result) => {
        if (isOpen()) onResult(result);
      },
      ({ code, details, message }) => {
        if (!isOpen()) return;
        if (code === 'REPLICA_FAILURE') return this.#again();
        this.#fail(code === 'READ_TIMEOUT' ? 'WRITE_TIMEOUT' : code, details, message);
      },
    );
    const answers = this.#prepared?.answers() ?? [];
    read.resume(
      answers.map(([node, { version, record, isWhole }]) => ({
        node,
        version,
        record: isWhole ? record : undefined,
      })),
      this.#askedAtMs,
    );
  }

  /** The write has taken effect. Before that is said, everybody has to see it, or what came after it. */
  #confirm(record: VersionedValue | undefined): void {
    this.#own = record;
    this.#read(({ explanation }) => this.#succeed(record, explanation));
  }

  /** The condition did not hold for what a majority had; now it is known what everybody sees. */
  #onRead(current: ReadResult): void {
    const { record, explanation } = current;
    const { change } = this.#request;
    if (this.#isOwn(record)) return this.#succeed(record, explanation);
    // The read has decided what has expired.
    const base = { version: record?.version, record, isWhole: true };
    if (applyChange(change, base, 0, undefined).kind !== 'unmet') return this.#prepare();
    if (change.kind === 'write') return this.#end({ isApplied: false, current });
    this.#fail('NOT_A_NUMBER', {}, incrementProblem(record?.value));
  }

  /** Waits for more answers, but not for long where a replica has refused. */
  #watch(proposer: Proposer<Proposal>): void {
    this.#voters.wakeIn(this.#backoff.patienceMs(this.#voters.nodes), () => {
      // If nobody objects, the answers are only slow, and another ballot would not be faster.
      if (proposer.isOpposed || this.#isHopeless()) this.#again();
      else this.#watch(proposer);
    });
  }

  /** Tries again with a greater ballot, after a while: somebody else may be writing the key. */
  #again(): void {
    const { isStuck } = this.#backoff;
    const isBlocked = isStuck && this.#ownBallots.fate() === 'open';
    if (this.#isHopeless(isStuck && !isBlocked)) return this.#fail('REPLICA_FAILURE');
    this.#enter('backoff');
    if (isBlocked) this.#listener.onBlocked();
    this.#voters.wakeIn(this.#backoff.nextDelayMs(isBlocked), () => this.#prepare());
  }

  /** Whether the client may have more luck with another node, and just the time for it. */
  #isHopeless(isStuck = false): boolean {
    const isLost = isStuck || isCutOff(this.#plan, this.#context.replicas);
    return isLost && this.#voters.leftMs < this.#request.timeoutMs / 2;
  }

  #succeed(record: VersionedValue | undefined, explanation: Explanation | undefined): void {
    assert(record !== undefined, 'an applied write has a record');
    this.#end({ isApplied: true, record, explanation });
  }

  #end(result: ConditionalResult): void {
    this.#finish();
    this.#listener.onResult(result);
  }

  #failToJudge(): void {
    this.#fail('CLOCK_SKEW', {}, unjudged(this.#context.node));
  }

  #failForgotten(): void {
    const sentence =
      'it is too long ago, or too much has happened since, to tell whether the write was applied';
    // Another try would not learn more.
    this.#fail('WRITE_TIMEOUT', { attempt: '' }, sentence);
  }

  #fail(code: QuorateErrorCode, details: QuorateErrorDetails = {}, sentence?: string): void {
    const own = this.#own;
    const { change, requestId } = this.#request;
    const progress = {
      plan: this.#plan,
      acceptors: this.#voters.nodes,
      responders: this.#prepared?.answers().map(([node]) => node) ?? [],
      mayHaveApplied: own !== undefined,
      attempt: own && attemptOf(own, change, requestId, this.#triedSince(own)),
    };
    this.#finish();
    this.#listener.onError(conditionalError(progress, code, details, sentence));
  }
}
