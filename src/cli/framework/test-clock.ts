import { readFileSync } from 'node:fs';
import type { Logger } from '../../runtime/logger.ts';
import { SystemClock } from '../../runtime/system-clock.ts';

/**
 * For tests only: makes the clock of a running node wrong. If the environment names a file in
 * `QUORATE_TEST_CLOCK_OFFSET_FILE`, the milliseconds in it are added to the node's time of day. The
 * file is read again at most every 20 ms; while it is missing or not a number, the last offset
 * stays. It is not a flag and not in any help text, because no real node needs it.
 */
const rereadMs = 20;

/** The clock of this process, with an offset if a test asks for one. */
export function nodeClock(logger: Logger): SystemClock {
  const path = process.env['QUORATE_TEST_CLOCK_OFFSET_FILE'];
  if (path === undefined || path === '') return new SystemClock();
  logger.warn(
    'QUORATE_TEST_CLOCK_OFFSET_FILE shifts the clock of this node; unset it in production',
    { path },
  );
  const stopwatch = new SystemClock();
  let offsetMs = 0;
  let readAtMs = Number.NEGATIVE_INFINITY;
  return new SystemClock(() => {
    const nowMs = stopwatch.monotonicMs();
    if (nowMs - readAtMs >= rereadMs) {
      readAtMs = nowMs;
      offsetMs = readOffset(path) ?? offsetMs;
    }
    return offsetMs;
  });
}

function readOffset(path: string): number | undefined {
  try {
    const text = readFileSync(path, 'utf8').trim();
    return /^[-+]?\d+$/.test(text) ? Number(text) : undefined;
  } catch {
    return undefined;
  }
}
