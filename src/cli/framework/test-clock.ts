/**
 * Injects clock skew into a running node, for tests only, so there is no flag for it.
 *
 * The file named by `QUORATE_TEST_CLOCK_OFFSET_FILE` holds milliseconds to add to the wall clock.
 * While the file is missing or invalid, the previous offset applies.
 */
import { readFileSync } from 'node:fs';
import type { Logger } from '../../runtime/logger.ts';
import { MachineClock } from '../../runtime/machine-clock.ts';
import { SystemClock } from '../../runtime/system-clock.ts';

const rereadMs = 20;

/** The clock of this process, with an offset if a test asks for one. */
export function nodeClock(logger: Logger): MachineClock {
  const path = process.env['QUORATE_TEST_CLOCK_OFFSET_FILE'];
  if (path === undefined || path === '') return new MachineClock();
  logger.warn(
    'QUORATE_TEST_CLOCK_OFFSET_FILE shifts the clock of this node; unset it in production',
    { path },
  );
  const stopwatch = new SystemClock();
  let offsetMs = 0;
  let readAtMs = Number.NEGATIVE_INFINITY;
  return new MachineClock(() => {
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
