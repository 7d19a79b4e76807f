import { QuorateError } from '../../base/quorate-error.ts';
import type { ClockReading } from '../../model/clock-reading.ts';
import { readClock } from '../../runtime/clock.ts';
import { drawId } from '../../runtime/random.ts';
import { jitteredBackoffMs, pause } from '../routing/backoff.ts';
import type { KeyEntry } from '../transport/responses.ts';
import { type HeldValue, isHeldBy, type RecipeContext } from './context.ts';

/** The result of `create`: the new key's holder and version, or the existing entry. */
export type Creation =
  | {
      readonly isCreated: true;
      readonly holder: string;
      readonly version: string;
      /** Lower bound on the key's creation time. */
      readonly since: ClockReading;
    }
  | { readonly isCreated: false; readonly current: KeyEntry<unknown> };

/** How long to keep retrying to resolve a put whose outcome is unknown. */
const resolveTimeoutMs = 10_000;

/**
 * Creates a key, if absent, with a unique holder ID. A put whose response is lost may have been
 * applied. A retry resolves this, because only the earlier put can have stored that holder ID.
 *
 * @param patienceMs how long to retry while the cluster is unavailable.
 * @throws QuorateError CANCELLED if the client is closing, or the put's error. If `mayHaveApplied`
 * is set, the key may exist until it expires without any process acting as its holder.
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
  let lost: { readonly error: QuorateError; readonly sentAt: ClockReading } | undefined;
  const startMs = clock.monotonicMs();
  for (let tries = 0; ; tries++) {
    const sentAt = readClock(clock);
    try {
      return await createOnce(context, key, holder, ttlMs, lost?.sentAt ?? sentAt);
    } catch (thrown: unknown) {
      const error = QuorateError.from(thrown);
      if (error.mayHaveApplied) lost ??= { error, sentAt };
      const deadlineMs =
        lost === undefined ? startMs + patienceMs : lost.sentAt.monotonicMs + resolveTimeoutMs;
      if (!error.retryable || clock.monotonicMs() >= deadlineMs) throw lost?.error ?? error;
    }
    await pause(context, jitteredBackoffMs(context, tries));
  }
}

async function createOnce(
  { keys }: RecipeContext,
  key: string,
  holder: string,
  ttlMs: number,
  since: ClockReading,
): Promise<Creation> {
  const value: HeldValue = { holder };
  const outcome = await keys.put(key, value, { ifAbsent: true, ttlMs });
  if (outcome.applied) return { isCreated: true, holder, version: outcome.version, since };
  const { current } = outcome;
  if (!isHeldBy(holder, current)) return { isCreated: false, current };
  return { isCreated: true, holder, version: current.version, since };
}
