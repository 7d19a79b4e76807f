/**
 * Lets the increments that queue for one key share a Paxos round. One round per increment would
 * limit a hot counter to a few hundred writes a second.
 *
 * Replicas see a single increment by the total. Its members take effect in arrival order at that
 * one instant, so each gets its own sum. Only the last sum is stored. The others get intermediate
 * versions, which sort correctly but never match a condition, exactly as if the next increment had
 * replaced them.
 *
 * Invariant: each member applies at most once. If the outcome is uncertain, each member's error carries
 * the batch's attempt, which identifies the proposed record, and the member's share: the number and the
 * total of the increments after it. A retry passes both back and resolves the whole batch: the member
 * gets its sum if the batch took effect, and runs alone once the batch can no longer take effect. See
 * docs/adr/0023-increment-batching.md.
 */

import { assert } from '../../../base/assert.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import { reached } from '../../../base/rare-paths.ts';
import {
  type Attempt,
  type BatchShare,
  formatAttempt,
  parseAttempt,
} from '../../../model/attempt.ts';
import type { ConditionalRequest, ConditionalResult } from '../../../model/request.ts';
import { batchSizeMax } from '../../../model/version.ts';
import { numberIn, numberValue } from './change.ts';

/** A conditional write with its caller. */
export interface PendingWrite {
  readonly request: ConditionalRequest;
  /** On the monotonic clock. */
  readonly deadlineMs: number;
  readonly resolve: (result: ConditionalResult) => void;
  readonly reject: (error: QuorateError) => void;
}

/** A queued conditional write and, if it is an increment, the later increments that joined it. */
export class IncrementBatch {
  /** How long the Paxos round is expected to take, judging by the one before it. */
  expectedMs = 0;
  /** The member with the earliest deadline, which is the deadline of the batch. */
  #first: PendingWrite;
  #members: PendingWrite[];

  constructor(first: PendingWrite) {
    this.#first = first;
    this.#members = [first];
  }

  get deadlineMs(): number {
    return this.#first.deadlineMs;
  }

  /** Whether other writes can join. */
  get mayGrow(): boolean {
    return isBatchable(this.#first.request);
  }

  /** Adds a write if it is compatible. */
  join(write: PendingWrite): boolean {
    const { request } = write;
    const first = this.#first.request;
    const fits =
      this.#members.length < batchSizeMax &&
      isBatchable(first) &&
      isBatchable(request) &&
      request.level === first.level &&
      request.change.ttlMs === first.change.ttlMs &&
      write.deadlineMs >= this.deadlineMs &&
      request.timeoutMs / 2 <= first.timeoutMs;
    if (!fits) return false;
    reached('cas: increment joins a batch');
    this.#members.push(write);
    return true;
  }

  /**
   * Fails the members that have too little time left, unless all have. Their deadline would end the
   * round for the other members too, and after a stall every later round would fail in the same way.
   */
  shedLate(nowMs: number): void {
    const hasTimeFor = (roundMs: number) => {
      return ({ deadlineMs, request: { timeoutMs } }: PendingWrite) =>
        deadlineMs - nowMs > Math.min(Math.max(roundMs, timeoutMs / 4), timeoutMs / 2);
    };
    const members = this.#members;
    // If no member has the expected time, those with a quarter of their timeout may still succeed.
    const hasTime = hasTimeFor(members.some(hasTimeFor(this.expectedMs)) ? this.expectedMs : 0);
    if (members.every(hasTime) || !members.some(hasTime)) return;
    reached('cas: late increment leaves its batch');
    this.#members = members.filter(hasTime);
    this.#first = this.#members.reduce((left, right) =>
      right.deadlineMs < left.deadlineMs ? right : left,
    );
    for (const member of members) if (!hasTime(member)) member.reject(overdue());
  }

  /**
   * Called when the batch's wait for the key's advisory lease times out, so that it would start anyway
   * and preempt the coordinator that holds it. That timeout follows from the oldest member's
   * deadline. If that member is shed, the batch can wait while half of the others have ample time.
   *
   * @returns the end of that wait, or `undefined` to proceed now.
   */
  extendWait(nowMs: number): number | undefined {
    const oldest = this.#first;
    this.shedLate(nowMs);
    if (this.#first === oldest) return undefined;
    const { deadlineMs, request } = this.#members[this.#members.length >> 1] ?? this.#first;
    const untilMs = Math.min(this.deadlineMs, deadlineMs - ampleShare * request.timeoutMs);
    return untilMs > nowMs ? untilMs : undefined;
  }

  /** Fails a batch that cannot start in time. @returns the members whose deadlines are much later. */
  expire(): readonly PendingWrite[] {
    const isLater = ({ deadlineMs, request }: PendingWrite) =>
      deadlineMs - this.deadlineMs > request.timeoutMs / 2;
    for (const member of this.#members) if (!isLater(member)) member.reject(overdue());
    return this.#members.filter(isLater);
  }

  /**
   * Returns one write that stands for all members.
   *
   * @param runAlone receives each member if the batch found no number or could overflow.
   */
  combine(runAlone: (write: PendingWrite) => void): PendingWrite {
    if (this.#members.length === 1) return this.#first;
    const { request, deadlineMs } = this.#first;
    let by = 0n;
    let headroom = 0n;
    const shares = this.#members
      .toReversed()
      .map((member, laterCount) => {
        const { change } = member.request;
        assert(change.kind === 'add', 'only increments are batched');
        const share = { laterCount, laterSum: by };
        by += change.by;
        headroom += change.by < 0n ? -change.by : change.by;
        return { member, share };
      })
      .reverse();
    return {
      request: { ...request, change: { kind: 'add', by, ttlMs: request.change.ttlMs, headroom } },
      deadlineMs,
      resolve: (result) => {
        for (const { member, share } of shares) member.resolve(resultFor(share, result));
      },
      reject: (error) => {
        for (const { member, share } of shares) {
          if (error.code === 'NOT_A_NUMBER' && !error.mayHaveApplied) runAlone(member);
          else member.reject(errorFor(share, error));
        }
      },
    };
  }
}

/** Adapts the retry of a batch member. Returns any other write unchanged. */
export function resumeMember(write: PendingWrite): PendingWrite {
  const { request, resolve, reject } = write;
  if (request.attempt?.share === undefined) return write;
  reached('cas: batch member is retried');
  const { share, requestId: batchId } = request.attempt;
  return {
    ...write,
    // If this member runs alone, the other members must not mistake its record for the batch's.
    request: { ...request, requestId: `${batchId}.${share.laterCount}` },
    resolve: (result) => {
      const isOfBatch = result.isApplied && result.record.origin?.requestId === batchId;
      resolve(isOfBatch ? resultFor(share, result) : result);
    },
    reject: (error) =>
      reject(attemptIn(error)?.requestId === batchId ? errorFor(share, error) : error),
  };
}

function overdue(): QuorateError {
  return new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: false });
}

/** The share of its timeout that the median member keeps when a wait is extended. */
const ampleShare = 0.4;
/** Keeps the total of a full batch within 64 bits. */
const amountBitsMax = 50;

/** A record holds one request id, so a request that may be retried by its own id needs its own record. */
function isBatchable({ change, requestId, attempt, isExplained }: ConditionalRequest): boolean {
  const isAnonymous = requestId === undefined && attempt === undefined;
  return (
    change.kind === 'add' &&
    isAnonymous &&
    !isExplained &&
    BigInt.asIntN(amountBitsMax, change.by) === change.by
  );
}

function resultFor(
  { laterCount, laterSum }: BatchShare,
  result: ConditionalResult,
): ConditionalResult {
  if (!result.isApplied || laterCount === 0) return result;
  const { version, value } = result.record;
  const total = value && numberIn(value);
  if (value === undefined || total === undefined) return result;
  const record = {
    ...result.record,
    version: { laterCount, ...version },
    value: { ...value, bytes: numberValue(BigInt.asIntN(64, total - laterSum), value.kind).bytes },
  };
  return { ...result, record };
}

function errorFor(share: BatchShare, error: QuorateError): QuorateError {
  const attempt = attemptIn(error);
  if (attempt === undefined) return error;
  const details = { ...error.details, attempt: formatAttempt({ ...attempt, share }) };
  return new QuorateError(error.code, details, error.message);
}

function attemptIn({ details }: QuorateError): Attempt | undefined {
  return parseAttempt(String(details['attempt']));
}
