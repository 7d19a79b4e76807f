import { QuorateError } from '../../base/quorate-error.ts';
import { leaderTtlMsDefault } from '../../locks/grant.ts';
import { jitteredBackoffMs, pause } from '../../runtime/backoff.ts';
import { callListener } from '../transport/call-listener.ts';
import { checkOnRead } from './check-on-read.ts';
import { Lease } from './lease.ts';
import type { LimitedContext } from './recipe-limiter.ts';

/** Options of `QuorateClient.lead`. */
export interface LeadOptions {
  /** Failover delay after a leader crashes. The default is 10,000, the minimum 2,000. */
  readonly ttlMs?: number | undefined;
  /** Aborting withdraws from the election and, on the leader, aborts the callback's signal. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Identifies the leader to observers and operators, for example by its address. At most 256 bytes.
   * Defaults to `hostname:pid`. The key `lead:NAME` holds `{ holder: 'LABEL:RANDOM' }`.
   */
  readonly label?: string | undefined;
  /** Called with each failure that the candidate retries, and with `undefined` once the cluster responds again. */
  readonly onProblem?: ((problem: QuorateError | undefined) => void) | undefined;
}

/** The leader's callback. `token` is the fencing token of its term. */
export type LeaderWork = (signal: AbortSignal, token: string) => Promise<void> | void;

/** Implements `QuorateClient.lead`: campaigns for a lease, and campaigns again after losing it. */
export async function lead(
  context: LimitedContext,
  name: string,
  { ttlMs = leaderTtlMsDefault, signal, label, onProblem: listener }: LeadOptions,
  work: LeaderWork,
): Promise<void> {
  let reported: QuorateError | undefined;
  const onProblem = (problem: QuorateError | undefined): void => {
    if (problem !== reported) callListener(() => listener?.(problem));
    reported = problem;
  };
  // Retry indefinitely, since no other candidate can lead while the cluster is down. Candidates do
  // not queue: a dead one would delay failover.
  const options = {
    ttlMs,
    signal,
    label,
    onProblem,
    retryForMs: Number.POSITIVE_INFINITY,
    isFair: false,
  };
  const isStopped = () => signal?.aborted || context.openWork.signal.aborted;
  for (let tries = 0; !isStopped(); tries++) {
    let termSignal: AbortSignal | undefined;
    try {
      const lease = await Lease.acquire(context, `lead:${name}`, options);
      const sources = signal === undefined ? [lease.signal] : [signal, lease.signal];
      const workSignal = checkOnRead(AbortSignal.any(sources), () => lease.signal.aborted);
      termSignal = workSignal;
      return await lease.hold(() => work(workSignal, lease.token));
    } catch (thrown: unknown) {
      if (termSignal === undefined && QuorateError.from(thrown).retryable) {
        // The limiter refused the campaign.
        onProblem(QuorateError.from(thrown));
        await pause(context, jitteredBackoffMs(context, tries), context.openWork.signal);
      } else if (!termSignal?.aborted && !isStopped()) {
        // Errors from a callback that was asked to stop are ignored.
        throw thrown;
      }
    }
  }
}
