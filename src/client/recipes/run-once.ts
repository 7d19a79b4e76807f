import { abortableCreate } from './abortable-start.ts';
import type { LimitedContext } from './recipe-limiter.ts';

/** Options of `QuorateClient.runOnce`. */
export interface RunOnceOptions {
  /** How long the cluster remembers that the job was started. Defaults to 30 days. */
  readonly ttlMs?: number | undefined;
  /**
   * Aborting cancels the wait, which rejects with CANCELLED, and has no effect once the job has started.
   * With `mayHaveApplied`, the client tries to delete the job's record, but other callers may skip the job.
   */
  readonly signal?: AbortSignal | undefined;
}

/** The job's result, or `ran: false` if another caller had already started the job or held its lock. */
export type Run<T> =
  { readonly ran: true; readonly value: T } | { readonly ran: false; readonly value?: undefined };

const ttlMsDefault = 30 * 86_400_000;
/** How long to retry while the cluster is unavailable. Nothing reschedules a missed job. */
const retryForMs = 10_000;

/** Implements `QuorateClient.runOnce`: the caller that creates the job's key runs the job. */
export async function runOnce<T>(
  context: LimitedContext,
  name: string,
  { ttlMs = ttlMsDefault, signal }: RunOnceOptions,
  job: () => Promise<T> | T,
): Promise<Run<T>> {
  context.openWork.signal.throwIfAborted();
  const { isCreated } = await abortableCreate(context, `once:${name}`, {
    ttlMs,
    signal,
    retryForMs,
  });
  return isCreated ? { ran: true, value: await job() } : { ran: false };
}
