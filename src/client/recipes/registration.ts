import { isDeepStrictEqual } from 'node:util';
import { Execution, withOutcome } from '../../base/execution.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { ConditionalOutcome, PutCondition } from '../../locks/context.ts';
import { jitteredBackoffMs, pause } from '../../runtime/backoff.ts';
import { cancelled } from '../../runtime/cancelled.ts';
import { abortWith } from '../../runtime/on-abort.ts';
import { anyKind } from '../keys/codec.ts';
import type { LimitedContext } from './recipe-limiter.ts';

/** Options of `QuorateClient.register`. */
export interface RegisterOptions {
  /** How long the key outlives a crashed process. The default is 10,000, the minimum 2,000. */
  readonly ttlMs?: number | undefined;
}

/** A key that the client keeps alive. `await using` closes it. */
export interface Registration extends AsyncDisposable {
  /** Why the latest renewal failed, or CANCELLED once closed; otherwise `undefined`. */
  readonly problem: QuorateError | undefined;
  /** Stops renewing and deletes the key. Never rejects: if the delete fails, the key expires. */
  close(): Promise<void>;
}

interface RegisteredKey {
  readonly key: string;
  readonly value: unknown;
  readonly ttlMs: number;
  /** Aborted when the registration closes. */
  readonly signal: AbortSignal;
}

const ttlMsDefault = 10_000;
const renewalMsMax = 2_000;

/**
 * Implements `QuorateClient.register`. Unlike a lease, a registration excludes no other process, so each
 * write replaces whatever the key holds. The writes are conditional nevertheless: they can then leave
 * a silent node, and a node that resumes cannot apply them over a later write or delete.
 *
 * @param firstTimeoutMs the timeout of the first write.
 */
export async function register(
  context: LimitedContext,
  key: string,
  given: unknown,
  { ttlMs = ttlMsDefault }: RegisterOptions,
  firstTimeoutMs: number,
): Promise<Registration> {
  const { clock, keys, limiter, openWork } = context;
  openWork.signal.throwIfAborted();
  // A copy, so that later changes to the caller's object cannot make renewals fail.
  const value = anyKind.decode(anyKind.encode(given));
  const timeoutMs = Math.min(ttlMs / 4, renewalMsMax);
  const closing = new AbortController();
  let problem: QuorateError | undefined;
  const registered = { key, value, ttlMs, signal: closing.signal };
  let sentAtMs = 0;
  /** The version of the latest acknowledged write. */
  let version = await limiter.admit(() => {
    sentAtMs = clock.monotonicMs();
    return overwrite(
      context,
      { ...registered, signal: openWork.signal },
      undefined,
      firstTimeoutMs,
    );
  }, openWork.signal);
  let mayHaveLaterWrite = false;

  const renewUntilClosed = async (): Promise<void> => {
    for (let failures = 0; ; ) {
      const dueInMs = Math.max(0, sentAtMs + ttlMs / 3 - clock.monotonicMs());
      const delayMs = failures === 0 ? dueInMs : jitteredBackoffMs(context, failures);
      await pause(context, delayMs, closing.signal);
      if (closing.signal.aborted) return;
      sentAtMs = clock.monotonicMs();
      try {
        version = await overwrite(context, registered, version, timeoutMs);
        mayHaveLaterWrite = false;
        problem = undefined;
        failures = 0;
      } catch (thrown: unknown) {
        // Retry after any error: an operator may fix even a missing permission.
        problem = QuorateError.from(thrown);
        mayHaveLaterWrite ||= problem.mayHaveApplied;
        failures++;
      }
    }
  };
  const remove = async (): Promise<void> => {
    problem = new QuorateError('CANCELLED', {}, 'the registration is closed');
    // The condition spares the key of a successor, such as a new process on the same address.
    const deletion = limiter.release(async () => {
      const outcome = await keys.delete(key, { ifVersion: version });
      if (outcome.applied || !mayHaveLaterWrite || outcome.current.value === undefined) return;
      await keys.delete(key, { ifVersion: outcome.current.version });
    });
    await deletion.catch(() => undefined);
  };

  const stopListening = abortWith(closing, [openWork.signal]);
  const closed = renewUntilClosed().finally(stopListening).then(remove);
  const close = (): Promise<void> => {
    closing.abort();
    return closed;
  };
  void openWork.add(closed);
  // A closing client waits only for work that had started, so the delete must finish in this call.
  if (closing.signal.aborted) {
    await closed;
    throw withOutcome(QuorateError.from(closing.signal.reason), true);
  }
  return {
    get problem(): QuorateError | undefined {
      return problem;
    },
    close,
    [Symbol.asyncDispose]: close,
  };
}

/**
 * Repeats a conditional put until it applies.
 *
 * @param guess the key's probable version; `undefined` if it is absent.
 * @returns the new version.
 * @throws QuorateError WRITE_TIMEOUT if the condition still fails after `timeoutMs`.
 */
function overwrite(
  context: LimitedContext,
  { key, value, ttlMs, signal }: RegisteredKey,
  guess: string | undefined,
  timeoutMs: number,
): Promise<string> {
  return Execution.of((execution) =>
    repeatUntilApplied(context, signal, guess, timeoutMs, async (condition) => {
      const outcome = await context.keys.put(key, value, { ...condition, ttlMs, timeoutMs });
      // A create that fails over may find the key that its first copy has stored.
      if (
        condition.ifAbsent &&
        !outcome.applied &&
        isDeepStrictEqual(outcome.current.value, value)
      ) {
        execution.noteEffect();
      }
      return outcome;
    }),
  );
}

async function repeatUntilApplied(
  context: LimitedContext,
  signal: AbortSignal,
  guess: string | undefined,
  timeoutMs: number,
  put: (condition: PutCondition) => Promise<ConditionalOutcome>,
): Promise<string> {
  const deadlineMs = context.clock.monotonicMs() + timeoutMs;
  for (let ifVersion = guess, conflicts = 0; ; conflicts++) {
    const outcome = await put(ifVersion === undefined ? { ifAbsent: true } : { ifVersion });
    if (outcome.applied) return outcome.version;
    ifVersion = outcome.current.value === undefined ? undefined : outcome.current.version;
    // A backoff makes the version stale, so it precedes only every second attempt.
    if (conflicts % 2 === 1)
      await pause(context, jitteredBackoffMs(context, conflicts >> 1), signal);
    if (signal.aborted) throw cancelled(signal);
    if (context.clock.monotonicMs() >= deadlineMs) {
      const message = `other writers or a lease kept the key from being registered for ${timeoutMs} ms`;
      throw new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: false }, message);
    }
  }
}
