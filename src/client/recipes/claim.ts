import { QuorateError } from '../../base/quorate-error.ts';
import { abortableCreate } from './abortable-start.ts';
import { type HeldLock, Lease } from './lease.ts';
import type { LimitedContext } from './recipe-limiter.ts';

/** Options of `QuorateClient.claim`. */
export interface ClaimOptions {
  /**
   * How long a claim outlives a crashed process. The default is 30,000, the minimum 2,000. The
   * callback may run longer, because the claim is renewed automatically.
   */
  readonly ttlMs?: number | undefined;
  /** How long the result is kept for duplicate requests. Defaults to one day. */
  readonly keepMs?: number | undefined;
  /**
   * Aborting cancels the wait for the claim, which rejects with CANCELLED. A claim that arrives later is
   * released. The signal has no effect once the callback has started.
   */
  readonly signal?: AbortSignal | undefined;
}

/** The callback's result as `answer`, or `done: false` while another caller is still running it. */
export type Claimed<T> =
  | { readonly done: true; readonly answer: T }
  | { readonly done: false; readonly answer?: undefined };

const ttlMsDefault = 30_000;
const keepMsDefault = 86_400_000;
/** A message can quote the member names of a result, which may be too long to store. */
const messageLengthMax = 1_000;

/** Implements `QuorateClient.claim`: holds a lease while working, then stores the result in it. */
export async function claim<T>(
  context: LimitedContext,
  name: string,
  { ttlMs = ttlMsDefault, keepMs = keepMsDefault, signal }: ClaimOptions,
  work: (claim: HeldLock) => Promise<T> | T,
): Promise<Claimed<T>> {
  context.openWork.signal.throwIfAborted();
  const key = `claim:${name}`;
  const creation = await abortableCreate(context, key, { ttlMs, signal, skipsIfHeld: true });
  if (!creation.isCreated) return parseClaim<T>(creation.current.value ?? {});
  const lease = new Lease(context, key, ttlMs, creation);
  if (lease.signal.aborted) {
    // The lease expired before the response arrived.
    await lease.release();
    return claim(context, name, { ttlMs, keepMs, signal }, work);
  }
  let answer: T;
  try {
    answer = await work(lease);
  } catch (thrown: unknown) {
    // Let the next caller retry.
    await lease.release();
    throw thrown;
  }
  try {
    await lease.leave({ done: true, answer }, keepMs);
  } catch (thrown: unknown) {
    // The work has completed and must not be repeated, even if its result cannot be stored.
    if (thrown instanceof QuorateError && thrown.code === 'INVALID_VALUE') {
      const invalidValue = thrown.message.slice(0, messageLengthMax).toWellFormed();
      await lease.leave({ done: true, invalidValue }, keepMs);
    }
    throw thrown;
  }
  return { done: true, answer };
}

/** @throws QuorateError the first caller's error, if its result could not be stored. */
function parseClaim<T>(value: object): Claimed<T> {
  const { done, answer, invalidValue } = value as { done?: true; answer: T; invalidValue?: string };
  if (invalidValue === undefined) return done ? { done, answer } : { done: false };
  throw new QuorateError('INVALID_VALUE', { field: 'value', mayHaveApplied: true }, invalidValue);
}
