import { QuorateError } from '../../base/quorate-error.ts';
import { drawId } from '../../runtime/random.ts';
import { pause, restMs } from '../routing/backoff.ts';
import type { KeyEntry } from '../transport/responses.ts';
import { type HeldValue, isHeldBy, type RecipeContext } from './context.ts';

/** Whether a key was created, or what is there instead. */
export type Creation =
  | {
      readonly isCreated: true;
      readonly holder: string;
      readonly version: string;
      /** A moment before the key was created, by the monotonic clock. */
      readonly sinceMs: number;
    }
  | { readonly isCreated: false; readonly current: KeyEntry<unknown> };

/** How long to go on asking whether a key was created, if the answer was lost. */
const lostPatienceMs = 10_000;

/**
 * Creates a key in the name of a new holder, and makes sure of the outcome. A create whose answer is lost
 * may have been applied. The next one tells: only it can have left a value with this holder.
 *
 * @param patienceMs how long to go on while the cluster does not answer.
 * @throws QuorateError CANCELLED if the client is closing, and others; if its `mayHaveApplied` is true the key may appear with a holder that is nobody.
 */
export async function create(
  context: RecipeContext,
  key: string,
  ttlMs: number,
  patienceMs: number,
): Promise<Creation> {
  const { clock, openWork, process, random } = context;
  openWork.signal.throwIfAborted();
  const holder = `${process}:${drawId(random)}`;
  let lost: { readonly error: QuorateError; readonly sentAtMs: number } | undefined;
  const startMs = clock.monotonicMs();
  for (let tries = 0; ; tries++) {
    const sentAtMs = clock.monotonicMs();
    try {
      return await createOnce(context, key, holder, ttlMs, lost?.sentAtMs ?? sentAtMs);
    } catch (thrown: unknown) {
      const error = QuorateError.from(thrown);
      if (error.mayHaveApplied) lost ??= { error, sentAtMs };
      const endMs = lost === undefined ? startMs + patienceMs : lost.sentAtMs + lostPatienceMs;
      if (!error.retryable || clock.monotonicMs() >= endMs) throw lost?.error ?? error;
    }
    await pause(context, restMs(context, tries));
  }
}

async function createOnce(
  { keys }: RecipeContext,
  key: string,
  holder: string,
  ttlMs: number,
  sinceMs: number,
): Promise<Creation> {
  const value: HeldValue = { holder };
  const outcome = await keys.put(key, value, { ifAbsent: true, ttlMs });
  if (outcome.applied) return { isCreated: true, holder, version: outcome.version, sinceMs };
  const { current } = outcome;
  if (!isHeldBy(holder, current)) return { isCreated: false, current };
  return { isCreated: true, holder, version: current.version, sinceMs };
}
