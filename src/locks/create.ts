import { QuorateError } from '../base/quorate-error.ts';
import type { ClockReading } from '../model/clock-reading.ts';
import { jitteredBackoffMs, pause } from '../runtime/backoff.ts';
import { readClock } from '../runtime/clock.ts';
import { drawId } from '../runtime/random.ts';
import { cleanUp } from './clean-up.ts';
import type { PutCondition, RecipeContext, StoredEntry } from './context.ts';
import { type Grant, type HeldValue, type Holding, isHeldBy, writeAsHolder } from './grant.ts';

/** The result of `create`: the new key's holder and version, or the existing entry. */
export type Creation =
  | ({ readonly isCreated: true } & Grant)
  | { readonly isCreated: false; readonly current: StoredEntry };

export interface CreateOptions {
  readonly ttlMs: number;
  /** How long to retry while the cluster is unavailable; 0 by default. */
  readonly retryForMs?: number;
  /** The readable start of the holder ID. Defaults to the name of this process. */
  readonly label?: string | undefined;
  /** A lease that its holder has given up. If set, the write replaces it and nothing else. */
  readonly replaced?: Holding | undefined;
  /** Whether the caller gives up if the key is held, so that a lease which may have no holder is an error. */
  readonly skipsIfHeld?: boolean | undefined;
  /** Ends the call with CANCELLED, unless a put may have been applied and its outcome is still open. */
  readonly signal?: AbortSignal | undefined;
  /** Receives the holder ID before it is written. */
  readonly onAttempt?: ((holder: string) => void) | undefined;
}

/** How long to keep retrying to resolve a put whose outcome is unknown. */
const resolveTimeoutMs = 10_000;

/**
 * Creates a key, if absent, with a unique holder ID. A put whose response is lost may have been
 * applied. A retry resolves this, because only the earlier put can have stored that holder ID.
 *
 * @throws QuorateError the put's error. If `mayHaveApplied` is set, the key may exist
 * without a holder until a background cleanup deletes it or it expires.
 */
export async function create(
  context: RecipeContext,
  key: string,
  options: CreateOptions,
): Promise<Creation> {
  const { clock, random } = context;
  const { label = context.process, retryForMs = 0 } = options;
  let { signal } = options;
  const holder = `${label}:${drawId(random)}`;
  options.onAttempt?.(holder);
  let lost: { readonly error: QuorateError; readonly sentAt: ClockReading } | undefined;
  const startMs = clock.monotonicMs();
  const abandon = (lastError: QuorateError): QuorateError => {
    if (lost === undefined) return lastError;
    cleanUp(context, options.ttlMs, () => remove(context, key, holder));
    return lost.error;
  };
  for (let tries = 0; ; tries++) {
    const sentAt = readClock(clock);
    try {
      return await createOnce(context, key, holder, { ...options, signal }, lost?.sentAt ?? sentAt);
    } catch (thrown: unknown) {
      const error = QuorateError.from(thrown);
      if (error.mayHaveApplied) {
        lost ??= { error, sentAt };
        signal = undefined;
      }
      const deadlineMs =
        lost === undefined ? startMs + retryForMs : lost.sentAt.monotonicMs + resolveTimeoutMs;
      if (!error.retryable || clock.monotonicMs() >= deadlineMs) throw abandon(error);
    }
    await pause(context, jitteredBackoffMs(context, tries), signal);
  }
}

async function remove({ keys }: RecipeContext, key: string, holder: string): Promise<void> {
  const current = await keys.getEntry(key);
  if (isHeldBy(holder, current)) await keys.delete(key, { ifVersion: current.version });
}

async function createOnce(
  { keys }: RecipeContext,
  key: string,
  holder: string,
  { ttlMs, replaced, skipsIfHeld, signal }: CreateOptions,
  since: ClockReading,
): Promise<Creation> {
  const value: HeldValue = { holder };
  const put = (condition: PutCondition) =>
    keys.put(key, value, { ttlMs, ...condition, ...(signal && { signal }) });
  const outcome = await (replaced === undefined
    ? put({ ifAbsent: true })
    : writeAsHolder(replaced, (ifVersion) => put({ ifVersion })));
  if (outcome.applied) return { isCreated: true, holder, version: outcome.version, since };
  const { current } = outcome;
  if (skipsIfHeld && !replaced && current.value === undefined) {
    const message =
      'a lease has expired, but a fault or a clock step has left its replicas unsure of its holder: retry later';
    throw new QuorateError(
      'WRITE_TIMEOUT',
      { mayHaveApplied: false, isHolderUnknown: true },
      message,
    );
  }
  if (!isHeldBy(holder, current)) return { isCreated: false, current };
  return { isCreated: true, holder, version: current.version, since };
}
