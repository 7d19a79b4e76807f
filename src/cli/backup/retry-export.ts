import { QuorateError } from '../../base/quorate-error.ts';
import { pause } from '../../runtime/backoff.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Session } from '../framework/session.ts';

const scansMax = 3;
const outageMsMax = 30_000;
const retryDelayMs = 1_000;

/**
 * Repeats an export after retryable failures. An attempt that has received keys may have read most of
 * the cluster, so such attempts are limited by number. During an outage, attempts fail at once and
 * cost nothing, so those are limited by time.
 *
 * @param attempt calls `onKeys` whenever it has received keys.
 */
export async function retryExport(
  clock: Clock,
  session: Pick<Session, 'say' | 'interruption'>,
  attempt: (onKeys: () => void) => Promise<void>,
): Promise<void> {
  let scans = 0;
  let outage: { readonly endMs: number; readonly causes: Set<string> } | undefined;
  const onKeys = (): void => {
    if (scans === 0 || outage !== undefined) scans++;
    outage = undefined;
  };
  for (;;) {
    try {
      return await attempt(onKeys);
    } catch (error: unknown) {
      const { code, retryable, message } = QuorateError.from(error);
      outage ??= { endMs: clock.monotonicMs() + outageMsMax, causes: new Set() };
      if (!retryable || scans === scansMax || clock.monotonicMs() >= outage.endMs) throw error;
      if (!outage.causes.has(code))
        session.say(`quorate: trying the export again after this failure: ${message}`);
      outage.causes.add(code);
    }
    await pause({ clock }, retryDelayMs, session.interruption);
    session.interruption.throwIfAborted();
  }
}
