import { readClock } from '../../../runtime/clock.ts';
import type { CoordinatorContext } from '../plan/context.ts';

/**
 * Makes the hybrid clock of a ballot or proposal, greater than `after`.
 *
 * @returns `undefined` while `after` is too far ahead, or the local wall clock may be.
 */
export function nextPaxosClock(
  { clock, clockMonitor, hybridClock }: CoordinatorContext,
  after: bigint | undefined,
): bigint | undefined {
  const now = readClock(clock);
  if (clockMonitor.mayBeFarAhead(now)) return undefined;
  if (after !== undefined && !hybridClock.observe(after, now.realtimeMs)) return undefined;
  return hybridClock.next(now.realtimeMs);
}
