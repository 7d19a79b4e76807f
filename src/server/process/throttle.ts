import { type Clock, sleep } from '../../runtime/clock.ts';

/** Background scans sleep this many times as long as they work, to favour client requests. */
export const throttleFactor = 9;

const stepMsMax = 50;
/** Normal timer jitter. Any further delay indicates CPU contention. */
const timerJitterMs = 2;
const lagBackoffFactor = 20;
const lagMsMax = 25;

/**
 * Throttles background work in favour of client requests: sleeps for `times` the duration of the
 * step that started at `beganMs`. If the timer fires late, the CPU is contended, and the sleep is
 * extended by a multiple of the lag. Urgent work (`times` of 1) skips the extension.
 */
export async function throttleAfter(clock: Clock, beganMs: number, times = 1): Promise<void> {
  const sleepStartMs = clock.monotonicMs();
  const sleepMs = Math.min(stepMsMax, sleepStartMs - beganMs) * times;
  await sleep(clock, sleepMs);
  const lagMs = clock.monotonicMs() - sleepStartMs - sleepMs;
  if (lagMs <= timerJitterMs || times === 1) return;
  await sleep(clock, Math.min(lagMsMax, lagMs) * lagBackoffFactor);
}
