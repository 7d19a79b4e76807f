import type { ListPage, ListRequest } from '../../../generated/quorate/v1/key_value.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { cancelled } from '../../runtime/cancelled.ts';
import { onAbort } from '../../runtime/on-abort.ts';
import { stoppedResponding } from './attempt-failures.ts';
import type { AnyAttempt } from './call-attempt.ts';
import type { PipelineSender } from './pipeline-sender.ts';

/**
 * Requests the first page of a list on a pipeline. Like a stream, it has no deadline, and its caller retries it.
 *
 * @param mayLeave whether to give up on a frozen node.
 * @throws QuorateError
 */
export function attemptList(
  sender: PipelineSender,
  request: ListRequest,
  { mayLeave, signal }: { readonly mayLeave: () => boolean; readonly signal: AbortSignal },
): Promise<ListPage> {
  const { promise, resolve, reject } = Promise.withResolvers<ListPage>();
  const abandon = (error: QuorateError): void => {
    sender.forget(attempt);
    reject(error);
  };
  const attempt: AnyAttempt = {
    outgoing: { kind: 'list', request },
    deadlineMs: Number.POSITIVE_INFINITY,
    state: 'queued',
    id: 0,
    queuedAtMs: 0,
    admittedAtMs: 0,
    sentAtMs: 0,
    onResponse: (response) => resolve(Promise.try(() => response.page?.() as ListPage)),
    onFailure: ({ error }) => reject(error),
    onFrozen: () => {
      if (mayLeave()) abandon(stoppedResponding(false));
    },
  };
  sender.send(attempt);
  return promise.finally(onAbort(signal, () => abandon(cancelled(signal))));
}

/** Whether a node has refused a pipelined call because its release does not know that kind of call. */
export function isUnknownKind(error: unknown): boolean {
  const { code, details } = QuorateError.from(error);
  return code === 'INVALID_ARGUMENT' && details['field'] === 'request';
}
