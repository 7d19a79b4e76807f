import { withOutcome } from '../../base/execution.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { jitteredBackoffMs, pause } from '../../runtime/backoff.ts';
import { abortWith } from '../../runtime/on-abort.ts';
import { jsonAsRead } from '../../wire/value-proto.ts';
import { anyKind } from '../keys/codec.ts';
import { abortableStart } from './abortable-start.ts';
import type { LimitedContext } from './recipe-limiter.ts';
import { RegisteredKey } from './registered-key.ts';

/** Options of `QuorateClient.register`. */
export interface RegisterOptions {
  /** How long the key outlives a crashed process. The default is 10,000, the minimum 2,000. */
  readonly ttlMs?: number | undefined;
  /**
   * Aborting cancels the wait for the first write, which rejects with CANCELLED. A write that succeeds
   * later is undone. The signal does not end a registration that `register` has returned: close it.
   */
  readonly signal?: AbortSignal | undefined;
}

/**
 * A key that the client keeps alive. `await using` closes it.
 *
 * Failed renewals are retried indefinitely. If another client deletes or overwrites the key, the next
 * renewal restores it. A conditional write or `update` with a similar TTL counts as a second process
 * instead, so its value can stay for one `ttlMs`, even after `close()`.
 *
 * Two processes with the same `ttlMs` may share a key during a reload, and the newer value wins. If the
 * newer process ends, the older value returns within `ttlMs`. Readers may see a short gap or the older
 * value if reloads follow each other within one TTL, or if the newer process exits soon after it starts.
 * With three or more processes, the key can alternate between their values.
 */
export interface Registration extends AsyncDisposable {
  /** Why the latest renewal failed, or CANCELLED once closed; otherwise `undefined`. */
  readonly problem: QuorateError | undefined;
  /**
   * Stops renewing and deletes the key, unless another process has registered it too. Never rejects:
   * if the delete fails, the key expires. It can take up to 4 s if the registration has just replaced
   * the entry of another process.
   */
  close(): Promise<void>;
}

const ttlMsDefault = 10_000;
const renewalMsMax = 2_000;

/**
 * Implements `QuorateClient.register`.
 *
 * @param firstTimeoutMs the timeout of the first write.
 */
export function register(
  context: LimitedContext,
  key: string,
  given: unknown,
  options: RegisterOptions,
  firstTimeoutMs: number,
): Promise<Registration> {
  const starting = startRegistration(context, key, given, options, firstTimeoutMs);
  return abortableStart(context, options.signal, starting, (late) => late.close());
}

async function startRegistration(
  context: LimitedContext,
  key: string,
  given: unknown,
  { ttlMs = ttlMsDefault, signal }: RegisterOptions,
  firstTimeoutMs: number,
): Promise<Registration> {
  const { clock, limiter, openWork } = context;
  openWork.signal.throwIfAborted();
  // A copy, so that later changes to the caller's object cannot make renewals fail.
  const stored = anyKind.encode(given);
  // It must equal what reads return, which is a `number` for a small `bigint`.
  const value = stored.kind === 'json' ? jsonAsRead(stored.json) : anyKind.decode(stored);
  const timeoutMs = Math.min(ttlMs / 4, renewalMsMax);
  const closing = new AbortController();
  let problem: QuorateError | undefined;
  const registered = new RegisteredKey(context, key, { value, ttlMs });
  let sentAtMs = 0;
  const waiting = new AbortController();
  const stopWaiting = abortWith(waiting, [openWork.signal, signal]);
  const writeFirst = (): Promise<void> => {
    sentAtMs = clock.monotonicMs();
    return registered.write(firstTimeoutMs, waiting.signal);
  };
  await limiter.admit(writeFirst, waiting.signal).finally(stopWaiting);

  const renewUntilClosed = async (): Promise<void> => {
    for (let failures = 0; ;) {
      const dueInMs = Math.max(0, sentAtMs + ttlMs / 3 - clock.monotonicMs());
      const delayMs = failures === 0 ? dueInMs : jitteredBackoffMs(context, failures);
      await pause(context, delayMs, closing.signal);
      if (closing.signal.aborted) return;
      sentAtMs = clock.monotonicMs();
      try {
        await registered.write(timeoutMs, closing.signal);
        problem = undefined;
        failures = 0;
      } catch (thrown: unknown) {
        // Retry after any error: an operator may fix even a missing permission.
        problem = QuorateError.from(thrown);
        failures++;
      }
    }
  };
  const remove = async (): Promise<void> => {
    problem = new QuorateError('CANCELLED', {}, 'the registration is closed');
    await registered.awaitPeer();
    await limiter.release(() => registered.remove()).catch(() => undefined);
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
