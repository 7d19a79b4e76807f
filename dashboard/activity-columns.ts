import type { ActivitySample } from '../src/server/api/metrics/activity-sample.ts';

/** One value per second. uPlot draws across `undefined` and leaves a gap at `null`. */
type Column = readonly (number | null | undefined)[];

/** Without smoothing, a line of 900 samples is too noisy to read. */
const smoothingSeconds = 5;
/** Latency is unknown while there are no requests, so longer idle periods become gaps. */
const bridgedSecondsMax = 60;
/** Shorter line segments are barely visible on a 900-second axis. */
const lineSecondsMin = 10;

/** Applies a moving average to request rates and a moving maximum to p99 latencies. */
export function smoothed(seconds: readonly ActivitySample[]): readonly ActivitySample[] {
  return seconds.map(({ timeMs }, index) => {
    const last = seconds.slice(Math.max(0, index + 1 - smoothingSeconds), index + 1);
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

/** Breaks the line wherever samples are missing for more than `bridgedSecondsMax`. */
export function withGaps(column: Column): Column {
  let lastIndex = 0;
  return column.map((value, index) => {
    if (typeof value === 'number') lastIndex = index;
    return value === undefined && index - lastIndex > bridgedSecondsMax ? null : value;
  });
}

/** Returns the last index of each segment that is too short to be visible without a dot. */
export function dotsOf(column: Column): number[] {
  const dots: number[] = [];
  let segment: number[] = [];
  [...column, null].forEach((value, index) => {
    if (typeof value === 'number') segment.push(index);
    if (value !== null) return;
    const [first = 0, last = 0] = [segment[0], segment.at(-1)];
    if (segment.length > 0 && last - first < lineSecondsMin) dots.push(last);
    segment = [];
  });
  return dots;
}
