/**
 * Failover for the `ifAbsent` puts with which recipes acquire locks.
 *
 * Such a put cannot be repeated in general, but a recipe stores a unique holder ID and recognizes it
 * in the outcome of a failed condition. When the put waits for a frozen node, a copy therefore goes to
 * another node, and the first outcome counts. `register` stores no holder ID and needs none, because
 * it overwrites any key that it finds.
 *
 * The frozen node may resume after the lock was released, and create the key again without a holder.
 * Its late response then causes that key to be deleted. If the connection has ended by then, the key
 * remains until it expires.
 */
import { QuorateError } from '../../base/quorate-error.ts';
import type { OpenWork } from '../../runtime/open-work.ts';
import { type OutgoingRequest, outgoingRequest } from '../../wire/codecs/outgoing-request.ts';
import type { CallResponse } from './call-attempt.ts';
import type { Calls } from './calls.ts';

/** Wraps the calls of a client for its recipes. `openWork` tracks the puts and their cleanup. */
export function withCreateFailover(
  calls: Calls,
  openWork: OpenWork,
): Pick<Calls, 'make' | 'follow' | 'clock' | 'random'> {
  return {
    clock: calls.clock,
    random: calls.random,
    follow: (...args) => calls.follow(...args),
    make: (outgoing, ...rest) =>
      isCreate(outgoing)
        ? create({ calls, openWork }, outgoing, rest[0], rest[1], rest[2])
        : calls.make(outgoing, ...rest),
  };
}

function isCreate({ kind, conditional }: OutgoingRequest): boolean {
  return kind === 'put' && conditional !== undefined && conditional.version === undefined;
}

function create<Result>(
  { calls, openWork }: { readonly calls: Calls; readonly openWork: OpenWork },
  put: OutgoingRequest,
  timeoutMs: number,
  firstSignal: AbortSignal | undefined,
  take: (response: CallResponse) => Result,
): Promise<Result> {
  const deadlineMs = calls.clock.monotonicMs() + timeoutMs;
  /** The version in the outcome that the caller received. */
  let reported: string | undefined;
  let failure: QuorateError | undefined;
  let open = 0;
  return new Promise((resolve, reject) => {
    const onOutcome = (response: CallResponse): Promise<void> | undefined => {
      const outcome = response.outcome();
      const { version } = outcome.applied ? outcome : outcome.current;
      if (reported === undefined) resolve(take(response));
      reported ??= version;
      if (!outcome.applied || version === reported) return undefined;
      const remove = outgoingRequest('delete', put.key, undefined, put.level, {}, { version });
      return calls.make(remove, timeoutMs, undefined, () => undefined);
    };
    const onError = (thrown: unknown): void => {
      if (!failure?.mayHaveApplied) failure = QuorateError.from(thrown);
      if (--open === 0) reject(failure);
    };
    const send = (leftMs: number, signal?: AbortSignal): void => {
      let isRepeated = false;
      open++;
      const call = calls.make(put, leftMs, signal, onOutcome, {
        onStuck: () => {
          if (isRepeated || reported !== undefined) return;
          isRepeated = true;
          // The copy has no signal: without its outcome, the key of a late first put would never be deleted.
          send(deadlineMs - calls.clock.monotonicMs());
        },
        onLateResponse: (response) => {
          // A caller without an outcome retries with the same holder ID, and may adopt the key.
          if (reported !== undefined) onOutcome(response)?.catch(() => undefined);
        },
      });
      void openWork.add(call.catch(onError));
    };
    send(timeoutMs, firstSignal);
  });
}
