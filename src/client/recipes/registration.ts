import { QuorateError } from '../../base/quorate-error.ts';
import type { RecipeContext } from '../../locks/context.ts';
import { jitteredBackoffMs, pause } from '../../runtime/backoff.ts';
import { abortWith } from '../../runtime/on-abort.ts';
import { anyKind } from '../keys/codec.ts';
import type { KeyView, WriteOptions } from '../keys/key-view.ts';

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

interface RegistrationContext extends Pick<RecipeContext, 'clock' | 'random' | 'openWork'> {
  /** Must write at QUORUM, because watches may miss weaker writes. */
  readonly keys: Pick<KeyView<unknown>, 'put' | 'delete'>;
}

const ttlMsDefault = 10_000;
const renewalMsMax = 2_000;

/**
 * Implements `QuorateClient.register`. Unlike a lease, a registration excludes no other process, so each
 * write replaces whatever the key holds. The writes are conditional nevertheless: they can then leave
 * a silent node, and a node that resumes cannot apply them over a later write or delete.
 */
export async function register(
  context: RegistrationContext,
  key: string,
  given: unknown,
  { ttlMs = ttlMsDefault }: RegisterOptions,
): Promise<Registration> {
  const { clock, keys, openWork } = context;
  openWork.signal.throwIfAborted();
  // A copy, so that later changes to the caller's object cannot make renewals fail.
  const value = anyKind.decode(anyKind.encode(given));
  const timeoutMs = Math.min(ttlMs / 4, renewalMsMax);
  const closing = new AbortController();
  let problem: QuorateError | undefined;
  let sentAtMs = clock.monotonicMs();
  /** The version of the latest write; `undefined` if a later one may have been applied. */
  let version: string | undefined = await overwrite(keys, key, value, undefined, { ttlMs });

  const renewUntilClosed = async (): Promise<void> => {
    for (let failures = 0; ; ) {
      const dueInMs = Math.max(0, sentAtMs + ttlMs / 3 - clock.monotonicMs());
      const delayMs = failures === 0 ? dueInMs : jitteredBackoffMs(context, failures);
      await pause(context, delayMs, closing.signal);
      if (closing.signal.aborted) return;
      sentAtMs = clock.monotonicMs();
      try {
        version = await overwrite(keys, key, value, version, { ttlMs, timeoutMs });
        problem = undefined;
        failures = 0;
      } catch (thrown: unknown) {
        // Retry after any error: an operator may fix even a missing permission.
        problem = QuorateError.from(thrown);
        if (problem.mayHaveApplied) version = undefined;
        failures++;
      }
    }
  };
  const remove = async (): Promise<void> => {
    problem = new QuorateError('CANCELLED', {}, 'the registration is closed');
    // The condition spares the key of a successor, such as a new process on the same address.
    const deletion =
      version === undefined
        ? keys.delete(key, { timeoutMs })
        : keys.delete(key, { timeoutMs, ifVersion: version });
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
  if (closing.signal.aborted) await closed;
  openWork.signal.throwIfAborted();
  return {
    get problem(): QuorateError | undefined {
      return problem;
    },
    close,
    [Symbol.asyncDispose]: close,
  };
}

/** @param guess the key's probable version; `undefined` if it is absent. @returns the new version. */
async function overwrite(
  keys: RegistrationContext['keys'],
  key: string,
  value: unknown,
  guess: string | undefined,
  options: WriteOptions,
): Promise<string> {
  for (let ifVersion = guess; ; ) {
    const outcome = await (ifVersion === undefined
      ? keys.put(key, value, { ...options, ifAbsent: true })
      : keys.put(key, value, { ...options, ifVersion }));
    if (outcome.applied) return outcome.version;
    ifVersion = outcome.current.value === undefined ? undefined : outcome.current.version;
  }
}
