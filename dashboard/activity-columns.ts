import type { ActivityPoint } from '../src/server/api/http/routes/dashboard-state.ts';

/** One line of a chart, a value for each second. uPlot joins what `undefined` parts, and not what `null` does. */
type Column = readonly (number | null | undefined)[];

/** A line through 900 single seconds is a hedge. */
const secondsTogether = 5;
/** Nobody knows how fast calls would have been while there were none for longer. */
const secondsJoined = 60;
/** A shorter line is hard to see among 900 seconds. */
const lineSecondsMin = 10;

/** For each second the mean of the calls in the last few, and the slowest of their percentiles. */
export function smoothed(seconds: readonly ActivityPoint[]): readonly ActivityPoint[] {
  return seconds.map(({ timeMs }, index) => {
    const last = seconds.slice(Math.max(0, index + 1 - secondsTogether), index + 1);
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

/** Parts the line where nothing was known for long. */
export function parted(column: Column): Column {
  let lastIndex = 0;
  return column.map((value, index) => {
    if (typeof value === 'number') lastIndex = index;
    return value === undefined && index - lastIndex > secondsJoined ? null : value;
  });
}

/** Where a part of the line is so short that it takes a dot to be seen. */
export function dotsOf(column: Column): number[] {
  const dots: number[] = [];
  let part: number[] = [];
  [...column, null].forEach((value, index) => {
    if (typeof value === 'number') part.push(index);
    if (value !== null) return;
    const [first = 0, last = 0] = [part[0], part.at(-1)];
    if (part.length > 0 && last - first < lineSecondsMin) dots.push(last);
    part = [];
  });
  return dots;
}
