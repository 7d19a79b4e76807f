/**
 * Checks and writes several keys all or nothing, without a leader or trusted clocks.
 *
 * One Paxos proposal for all keys is not enough: a put can overtake it on one key, a get can then miss it
 * on another, and recovery must still complete it. So each written key gets an **intent**, which makes
 * reads and Paxos votes of that key wait, and one ordinary conditional write decides.
 *
 * 1. **Read** every key at QUORUM, and evaluate the conditions. A key's record is its **base**.
 * 2. **Intend**: store an intent on a majority of each written key's replicas.
 * 3. **Validate**: once all intents are in place, have a majority confirm each base, also those of the keys
 *    that are only checked.
 * 4. **Decide**: write the new records into the decision key.
 * 5. **Store** each record under its own key, which removes the intents. Then delete the decision.
 *
 * After a conflict, the transaction withdraws its intents and starts again under a new decision key. If the
 * coordinator fails, IntentRecovery aborts or completes the transaction.
 *
 * Invariant: a transaction takes effect between steps 2 and 3, when all its bases are current and no
 * reader can see a written key. See docs/adr/0027-transactions.md.
 */
import { rethrowIfBug } from '../../base/assert.ts';
import { capacityOf } from '../../base/capacity-limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { reached } from '../../base/rare-paths.ts';
import { abortsMax, decisionKeyOf } from '../../model/decision-key.ts';
import type { StepWrite, TransactionResult, TransactionStep } from '../../model/transaction.ts';
import { laterClock } from '../../model/version.ts';
import {
  abridged,
  expiringValue,
  type KeyedRecord,
  madeAt,
  type Value,
} from '../../model/versioned-value.ts';
import { sleep } from '../../runtime/clock.ts';
import { drawId } from '../../runtime/random.ts';
import { askPromptly } from '../coordinator/batch/healthy-ring.ts';
import { acceptorsOf } from '../coordinator/cas/acceptor-group.ts';
import { nextPaxosClock } from '../coordinator/cas/paxos-clock.ts';
import type { OperationContext } from '../coordinator/plan/context.ts';
import { expireTimeAfter, expiryUnknown, trustedTimeMs } from '../coordinator/plan/expiry.ts';
import {
  requireReplicas,
  requireTrustedClock,
  requireWritable,
} from '../coordinator/plan/plan-checks.ts';
import { planReplicas } from '../coordinator/plan/replica-plan.ts';
import type { Decision, Intent, IntentRequest } from '../protocol/intent-messages.ts';
import type { Quorum } from '../protocol/quorum-tally.ts';
import { isPostponed, postponedRetryMs, type ReplicaReply } from '../protocol/replica-messages.ts';
import {
  decide,
  deleteCommit,
  encodeCommit,
  innerCall,
  type KeyOperations,
  storeRecord,
} from './decision.ts';
import {
  asReadResult,
  type Base,
  evaluateStep,
  IntentTally,
  successorOf,
} from './transaction-core.ts';

/** The parts of the coordinator that a transaction uses. */
export interface TransactionHost extends KeyOperations {
  completePaxosRound(key: Uint8Array): Promise<unknown>;
}

type Intend = Extract<IntentRequest, { readonly operation: 'intend' }>;

/** An `intend` request and its recipients. */
interface Planned {
  readonly request: Intend & { readonly epoch: number };
  readonly quorums: readonly Quorum[];
  readonly asked: readonly string[];
}

const backoffMsMax = 250;
/** How much longer the first attempt waits for a third replica if the other two disagree. */
const splitWaitMs = 25;
/** A proposal is usually gone by the next attempt. After this many, its coordinator may have failed. */
const attemptsPerPaxosRound = 4;
/** A withdrawal that takes longer is left to recovery. */
const withdrawMsMax = 1_000;

const conflictMessage =
  'other writes kept changing the keys of the transaction, so it was not applied';

/** Runs one transaction. Its steps must have passed `checkSteps`. */
export class Transaction {
  readonly #context: OperationContext;
  readonly #host: TransactionHost;
  readonly #steps: readonly TransactionStep[];
  readonly #deadlineMs: number;
  readonly #isDeleteOnly: boolean;
  /** The intents that the current attempt has sent, with their recipients. */
  readonly #sent = new Map<Intent, Set<string>>();
  /** The keys for which a replica has reported a Paxos proposal. */
  readonly #proposed = new Set<Uint8Array>();
  /** By key, the last replica that had something newer than the base. The next read must include it. */
  readonly #ahead = new Map<Uint8Array, string>();
  #attempts = 0;
  /** How many attempts recovery has aborted. */
  #aborts = 0;
  #mayHaveApplied = false;

  constructor(
    context: OperationContext,
    host: TransactionHost,
    steps: readonly TransactionStep[],
    timeoutMs: number,
  ) {
    this.#context = context;
    this.#host = host;
    this.#steps = steps;
    this.#deadlineMs = context.clock.monotonicMs() + timeoutMs;
    this.#isDeleteOnly = steps.every(({ write }) => write?.value === undefined);
  }

  /** @throws QuorateError as a conditional write, but without an `attempt`: no retry can resume a transaction. */
  async run(): Promise<TransactionResult> {
    const { clock, counts } = this.#context;
    try {
      for (;;) {
        const beganMs = clock.monotonicMs();
        const result = await this.#attempt().finally(() => this.#withdraw());
        if (result !== undefined) return result;
        counts.transactionRestarts++;
        await this.#backOff(clock.monotonicMs() - beganMs);
      }
    } catch (thrown: unknown) {
      rethrowIfBug(thrown);
      const { code, details, message } = QuorateError.from(thrown);
      const { attempt: _, ...others } = details;
      const outcome = { ...others, mayHaveApplied: this.#mayHaveApplied };
      throw new QuorateError(
        code === 'READ_TIMEOUT' ? 'WRITE_TIMEOUT' : code,
        outcome,
        this.#explain(message),
      );
    }
  }

  /** The error of an inner call describes the outcome of that call, which need not be the transaction's. */
  #explain(cause: string): string {
    const outcome = this.#mayHaveApplied ? 'may have been applied' : 'was not applied';
    return cause === conflictMessage ? cause : `the transaction ${outcome}: ${cause}`;
  }

  /** @returns `undefined` if the transaction must start again. */
  async #attempt(): Promise<TransactionResult | undefined> {
    const { counts, random, ring } = this.#context;
    const steps = this.#steps;
    // Admission control sees only the first attempt, and the bases may be large.
    if (this.#attempts++ > 0 && counts.readBytes > capacityOf(this.#context).readBytesInFlightMax)
      return undefined;
    const requestId = `${drawId(random).slice(0, -2)}0${Math.min(this.#aborts, abortsMax)}`;
    const written = steps.find(({ write }) => write !== undefined);
    const decisionKey =
      written &&
      decisionKeyOf(ring.current.partitioner.tokenOf(written.key), Buffer.from(requestId, 'hex'));
    const read = await this.#read(decisionKey);
    if ('isApplied' in read) return read;
    const { bases, decision } = read;
    const records = decision && this.#recordsAfter(bases, requestId);
    if (decision !== undefined && records === undefined) return undefined;
    const requests = steps.map(({ key }, index): Intend => {
      const record = records?.[index];
      const intent = record &&
        decision && { key, version: record.version, madeAt: madeAt(record), decision };
      return {
        operation: 'intend',
        key,
        base: bases[index]?.version,
        intent,
        isDeleteOnly: this.#isDeleteOnly,
      };
    });
    const placing = requests.filter(({ intent }) => intent !== undefined);
    if (!(await this.#intend(placing)) || !(await this.#intend(requests))) return undefined;
    const nowMs = trustedTimeMs(this.#context);
    if (steps.some((step, index) => evaluateStep(step, bases[index], nowMs) !== 'met')) {
      reached('transaction: value expires before validation');
      return undefined;
    }
    const writes = steps.flatMap(({ key }, index) => {
      const record = records?.[index];
      return record === undefined ? [] : { key, record };
    });
    if (decision !== undefined && !(await this.#commit(decision, writes))) return undefined;
    return {
      isApplied: true,
      versions: bases.map((base, index) => (records?.[index] ?? base)?.version),
    };
  }

  /** Step 1. A base keeps its value only if the caller will receive it. */
  async #read(
    decisionKey: Uint8Array | undefined,
  ): Promise<
    TransactionResult | { readonly bases: readonly Base[]; readonly decision: Decision | undefined }
  > {
    const call = { ...innerCall, timeoutMs: this.#leftMs(), isRaw: true };
    const atMs = trustedTimeMs(this.#context);
    let unmet: { readonly index: number; readonly base: Base } | undefined;
    const readBase = async (step: TransactionStep, index: number): Promise<Base> => {
      const { key } = step;
      const { record: base } = await this.#host.get({ ...call, key, asked: this.#ahead.get(key) });
      const isFirst = index < (unmet?.index ?? Number.POSITIVE_INFINITY);
      if (isFirst && evaluateStep(step, base, atMs) !== 'met') unmet = { index, base };
      return abridged(base).record;
    };
    const [absent, bases] = await Promise.all([
      decisionKey && this.#host.get({ ...call, key: decisionKey }),
      Promise.all(this.#steps.map(readBase)),
    ]);
    if (unmet === undefined) {
      return {
        bases,
        decision: decisionKey && { key: decisionKey, absentVersion: absent?.record?.version },
      };
    }
    const current = asReadResult(unmet.base, atMs);
    if (current === undefined) throw this.#untrustedClock();
    return { isApplied: false, unmetStep: unmet.index, current };
  }

  /** The new records, by step; `undefined` while this node can issue no write time after the bases. */
  #recordsAfter(bases: readonly Base[], requestId: string): readonly Base[] | undefined {
    requireTrustedClock(this.#context, { level: 'QUORUM', isLinearizable: true });
    const latest = bases.reduce((clock, base) => laterClock(clock, base ? madeAt(base) : 0n), 0n);
    const made = nextPaxosClock(this.#context, latest);
    if (made === undefined) return undefined;
    const attempt = {
      madeAt: made,
      requestId,
      versionBaseline: this.#context.ring.current.versionBaseline,
    };
    return this.#steps.map(
      ({ write }, index) => write && successorOf(bases[index], this.#valueOf(write), attempt),
    );
  }

  #valueOf({ value, ttlMs }: StepWrite): Value | undefined {
    if (value === undefined || ttlMs === undefined) return value;
    const expireTimeMs = expireTimeAfter(this.#context, ttlMs);
    if (expireTimeMs === undefined) throw this.#untrustedClock();
    return expiringValue(value, expireTimeMs);
  }

  /** Step 2 or 3. @returns whether a majority of each key's replicas has agreed. */
  #intend(requests: readonly Intend[]): Promise<boolean> | boolean {
    if (requests.length === 0) return true;
    const { clock, replicas } = this.#context;
    const planned = requests.map((request) => this.#plan(request));
    const tally = new IntentTally(planned);
    const beganMs = clock.monotonicMs();
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const timers = [clock.schedule(this.#leftMs(), () => resolve(false))];
    // A silent replica must not keep the intents in place. Each attempt waits longer, in case it is only slow.
    const limitSplit = (index: number) => {
      const waitMs =
        clock.monotonicMs() - beganMs + splitWaitMs * 2 ** Math.min(this.#attempts - 1, 10);
      timers.push(clock.schedule(waitMs, () => tally.isSplit(index) && resolve(false)));
    };
    for (const [index, { request, asked }] of planned.entries()) {
      for (const node of asked) {
        if (request.intent !== undefined)
          this.#sent.getOrInsertComputed(request.intent, () => new Set()).add(node);
        replicas.clientOf(node).send(request, this.#deadlineMs, (reply) => {
          if (tally.outcome() !== 'pending') return;
          this.#noteRefusal(request.key, node, reply);
          tally.add(index, node, reply);
          if (tally.outcome() !== 'pending') resolve(tally.outcome() === 'reached');
          else if (tally.isSplit(index)) limitSplit(index);
        });
      }
    }
    return promise.finally(() => {
      tally.abandon();
      for (const timer of timers) timer.cancel();
    });
  }

  #noteRefusal(key: Uint8Array, node: string, reply: ReplicaReply): void {
    if (isPostponed(reply)) this.#proposed.add(key);
    if (reply.outcome === 'refused' && reply.reason === 'superseded') this.#ahead.set(key, node);
  }

  /** @throws QuorateError if too few replicas can take part. */
  #plan(request: Intend): Planned {
    const { replicas, ring } = this.#context;
    const plan = planReplicas(
      ring.current,
      replicas,
      request.key,
      'QUORUM',
      this.#isDeleteOnly ? 'delete' : 'put',
    );
    const asked = request.intent === undefined ? plan.readable : acceptorsOf(plan);
    if (request.intent !== undefined) requireWritable(this.#context, plan);
    requireReplicas(plan, asked);
    return { request: { epoch: plan.ringEpoch, ...request }, quorums: plan.quorums, asked };
  }

  /** Steps 4 and 5. @returns `false` if recovery has aborted this attempt. */
  async #commit(decision: Decision, writes: readonly KeyedRecord[]): Promise<boolean> {
    const commit = {
      value: encodeCommit(writes),
      timeoutMs: this.#leftMs(),
      usesReserve: this.#isDeleteOnly,
    };
    const result = await decide(this.#host, decision, commit).catch((error: unknown) => {
      this.#mayHaveApplied = QuorateError.from(error).mayHaveApplied;
      throw error;
    });
    if (!result.isApplied) {
      reached('transaction: recovery aborts a running attempt');
      this.#aborts++;
      return false;
    }
    this.#mayHaveApplied = true;
    // Watches and snapshots see only stored records, so the reply must wait for them.
    await Promise.all(writes.map((write) => this.#store(write)));
    this.#host.awaitOnStop(deleteCommit(this.#host, decision.key, result.record.version));
    return true;
  }

  async #store(write: KeyedRecord): Promise<void> {
    const { clock } = this.#context;
    for (;;) {
      try {
        return await storeRecord(this.#host, write, () => this.#leftMs());
      } catch (error: unknown) {
        rethrowIfBug(error);
        if (clock.monotonicMs() + postponedRetryMs >= this.#deadlineMs) throw error;
        await sleep(clock, postponedRetryMs);
      }
    }
  }

  /** Removes the attempt's intents, unless it may have committed. */
  #withdraw(): void {
    if (this.#mayHaveApplied) return;
    const deadlineMs = this.#context.clock.monotonicMs() + withdrawMsMax;
    const replies = [...this.#sent].flatMap(([intent, nodes]) =>
      [...nodes].map((node) =>
        askPromptly(this.#context, node, { operation: 'withdraw', intent }, deadlineMs),
      ),
    );
    this.#sent.clear();
    if (replies.length > 0) this.#host.awaitOnStop(Promise.all(replies));
  }

  /** Sleeps for a random time that grows with the number and the duration of the attempts. */
  async #backOff(attemptMs: number): Promise<void> {
    const { clock, random } = this.#context;
    if (this.#attempts % attemptsPerPaxosRound === 0) {
      for (const key of this.#proposed) this.#host.awaitOnStop(this.#host.completePaxosRound(key));
    }
    this.#proposed.clear();
    const limitMs = Math.min(
      Math.max(1, attemptMs) * 2 ** Math.min(this.#attempts - 1, 10),
      backoffMsMax,
    );
    await sleep(clock, Math.min(random.fraction() * limitMs, this.#leftMs()));
  }

  /** @throws QuorateError WRITE_TIMEOUT at the deadline. */
  #leftMs(): number {
    const leftMs = this.#deadlineMs - this.#context.clock.monotonicMs();
    if (leftMs > 0) return leftMs;
    const isContended = this.#ahead.size + this.#aborts > 0 && !this.#mayHaveApplied;
    throw new QuorateError('WRITE_TIMEOUT', {}, isContended ? conflictMessage : undefined);
  }

  #untrustedClock(): QuorateError {
    return new QuorateError('CLOCK_SKEW', {}, expiryUnknown(this.#context.node));
  }
}
