import { QuorateError } from '../../base/quorate-error.ts';
import { type Clock, sleep } from '../../runtime/clock.ts';
import { summarizeHealth } from '../../server/status/health-summary.ts';
import type { ObservedCluster } from '../../server/status/observed-cluster.ts';
import { failureLines } from '../../server/status/request-failures.ts';
import { type ExitCode, exitCodes } from '../framework/exit-code.ts';
import type { Session } from '../framework/session.ts';

const pollMs = 500;

/** 0 if the cluster is healthy, 1 if it is degraded but serves QUORUM, 3 if requests fail. */
export function healthExitCode(cluster: ObservedCluster): ExitCode {
  const { tone } = summarizeHealth(cluster);
  if (tone === 'good') return exitCodes.ok;
  const isFailing =
    tone === 'bad' || cluster.status !== 'ready' || failureLines(cluster).length > 0;
  return isFailing ? exitCodes.retryable : exitCodes.unmet;
}

/**
 * Polls until the cluster is healthy or `limitMs` has passed, and prints each new state.
 *
 * @returns the last description, healthy or not.
 * @throws QuorateError if the last poll failed, or at once if retrying cannot help.
 */
export async function waitUntilHealthy<Cluster extends ObservedCluster>(
  describe: () => Promise<Cluster>,
  limitMs: number,
  clock: Clock,
  session: Pick<Session, 'say' | 'interruption'>,
): Promise<Cluster> {
  const untilMs = clock.monotonicMs() + limitMs;
  for (let shown = ''; ; await sleep(clock, pollMs)) {
    const result = await describe().catch((error: unknown) => QuorateError.from(error));
    const { state, isFinal } = progressOf(result);
    const isOver = clock.monotonicMs() >= untilMs || session.interruption.aborted;
    if (isOver && !isFinal) session.say('quorate: stopped waiting; the cluster is not healthy');
    if (isFinal || isOver) {
      if (result instanceof QuorateError) throw result;
      return result;
    }
    if (state !== shown) session.say(`waiting: ${state}`);
    shown = state;
  }
}

function progressOf(result: ObservedCluster | QuorateError): { state: string; isFinal: boolean } {
  if (result instanceof QuorateError) {
    return { state: `no node responds (${result.code})`, isFinal: !result.retryable };
  }
  const { state, tone } = summarizeHealth(result);
  return { state, isFinal: tone === 'good' };
}
