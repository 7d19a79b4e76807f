import type { ActivitySample } from '../src/server/api/metrics/activity-sample.ts';

/** One value per point. uPlot leaves a gap at `null`. */
type Column = readonly (number | null)[];

/** A second in the charts. It lacks the values that the node does not know. */
export type Point = Pick<ActivitySample, 'timeMs'> & Partial<ActivitySample>;

/** Without smoothing, a line of 900 samples is too noisy to read. */
const smoothingSeconds = 5;
/** A busy node may skip a sample. A longer interval means that it was not running. */
const intervalMsMax = 2_000;
/** The first samples of a node that is back lack its peers' requests. */
const incompleteSeconds = 3;
/** Shorter line segments are barely visible on a 900-second axis. */
const lineSecondsMin = 10;

/**
 * Applies a moving average to request rates and a moving maximum to p99 latencies. The lines break where the
 * node was down or reached no peer, except that of the requests that it failed itself.
 */
export function smoothed(seconds: readonly ActivitySample[]): readonly Point[] {
  let firstComplete = 0;
  return seconds.map(({ timeMs, failed, isIsolated }, index) => {
    const wasDown = timeMs - (seconds[index - 1]?.timeMs ?? timeMs) > intervalMsMax;
    if (wasDown || isIsolated) firstComplete = index + incompleteSeconds;
    if (isIsolated && !wasDown) return { timeMs, failed };
    if (index < firstComplete) return { timeMs };
    const last = seconds.slice(Math.max(firstComplete, index + 1 - smoothingSeconds), index + 1);
    return {
      timeMs,
      reads: mean(last.map(({ reads }) => reads)),
      writes: mean(last.map(({ writes }) => writes)),
      failed: mean(last.map(({ failed }) => failed)),
      readMsP99: slowest(last.map(({ readMsP99 }) => readMsP99)),
      writeMsP99: slowest(last.map(({ writeMsP99 }) => writeMsP99)),
    };
  });
}

const mean = (values: readonly number[]) =>
  values.reduce((total, value) => total + value, 0) / values.length;

function slowest(values: readonly (number | undefined)[]): number | undefined {
  const known = values.filter((value) => value !== undefined);
  return known.length === 0 ? undefined : Math.max(...known);
}

/** Returns the last index of each segment that is too short to be visible without a dot. */
export function dotsOf(column: Column): number[] {
  const dots: number[] = [];
  let segment: number[] = [];
  [...column, null].forEach((value, index) => {
    if (value !== null) {
      segment.push(index);
      return;
    }
    const [first = 0, last = 0] = [segment[0], segment.at(-1)];
    if (segment.length > 0 && last - first < lineSecondsMin) dots.push(last);
    segment = [];
  });
  return dots;
}
