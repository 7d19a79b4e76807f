import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import type uPlot from 'uplot';
import type { ActivitySample } from '../src/server/api/metrics/activity-sample.ts';
import { dotsOf, type Point, smoothed } from './activity-columns.ts';

interface ChartProps {
  readonly title: string;
  readonly unit?: string;
  readonly points: readonly ActivitySample[];
  /** `pick` returns `undefined` for an unknown value, and `null` for a zero that is not drawn. */
  readonly series: readonly (readonly [
    name: string,
    pick: (point: Point) => number | null | undefined,
  ])[];
  readonly format: (value: number) => string;
}

const height = 148;
const font = '11px Inter, system-ui, sans-serif';
const labelGap = 8;
const axisWidthMin = 46;
const secondsMin = 60;
const clock = new Intl.DateTimeFormat(undefined, {
  hour: '2-digit',
  minute: '2-digit',
  hourCycle: 'h23',
});
const exactClock = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium', hourCycle: 'h23' });

/** Plots the last 15 minutes of requests. All charts share one cursor. */
export function ActivityChart({ title, unit = '', points: seconds, series, format }: ChartProps) {
  const points = useMemo(() => smoothed(seconds), [seconds]);
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(undefined);
  const [cursor, setCursor] = useState<number>();
  // uPlot is half of the page's code, so the cluster's health is shown without waiting for it.
  const [library, setLibrary] = useState<{ readonly default: typeof uPlot }>();
  useEffect(() => void import('uplot').then(setLibrary), []);
  useEffect(() => {
    const container = box.current;
    if (container === null || library === undefined) return;
    const chart = new library.default(
      optionsOf(container, { series, format }, ({ cursor: { idx } }) =>
        setCursor(idx ?? undefined),
      ),
      [[], ...series.map(() => [])],
      container,
    );
    plot.current = chart;
    const resized = new ResizeObserver(() =>
      chart.setSize({ width: container.clientWidth, height }),
    );
    resized.observe(container);
    // uPlot reads the colours only when it draws.
    const scheme = matchMedia('(prefers-color-scheme: dark)');
    const redraw = () => chart.redraw(false, true);
    scheme.addEventListener('change', redraw);
    return () => {
      scheme.removeEventListener('change', redraw);
      resized.disconnect();
      chart.destroy();
    };
  }, [library]);
  useEffect(() => plot.current?.setData(columnsOf(points, series)), [library, points]);
  const shown = points[cursor ?? points.length - 1];
  const isIdle =
    (points.length === 0 || points.at(-1)?.reads !== undefined) &&
    series.every(([, pick]) => points.every((point) => !pick(point)));
  return (
    <section class="card chart">
      <h2>
        {title}
        {cursor !== undefined && shown && <time>{exactClock.format(shown.timeMs)}</time>}
      </h2>
      <dl>
        {series.map(([name, pick]) => {
          const value = shown && pick(shown);
          if (points.some((point) => pick(point) === null) && points.every((point) => !pick(point)))
            return null;
          return (
            <div key={name} class={name}>
              <dt>{name}</dt>
              <dd>
                {value === undefined ? '–' : format(value ?? 0)}
                <small>{unit}</small>
              </dd>
            </div>
          );
        })}
      </dl>
      <div ref={box} class="plot">
        {isIdle && <p>No recent requests</p>}
      </div>
    </section>
  );
}

/** Converts points to uPlot's columns: timestamps in seconds, then one column per series. */
function columnsOf(points: readonly Point[], series: ChartProps['series']): uPlot.AlignedData {
  return [
    points.map(({ timeMs }) => timeMs / 1_000),
    ...series.map(([, pick]) => points.map((point) => pick(point) ?? null)),
  ] as uPlot.AlignedData;
}

/** Fits the value axis to its widest label, which depends on the installed fonts. */
function axisWidth(labels: readonly string[]): number {
  const context = document.createElement('canvas').getContext('2d');
  if (context === null) return axisWidthMin;
  context.font = font;
  const widths = labels.map((label) => Math.ceil(context.measureText(label).width) + labelGap + 1);
  return Math.max(axisWidthMin, ...widths);
}

function optionsOf(
  container: Element,
  { series, format }: Pick<ChartProps, 'series' | 'format'>,
  onCursor: (chart: uPlot) => void,
): uPlot.Options {
  const colour = (name: string) => () => getComputedStyle(container).getPropertyValue(`--${name}`);
  const dots = {
    show: false,
    size: 5,
    filter: ({ data }: uPlot, at: number) =>
      dotsOf(Array.from(data[at] ?? [], (value) => value ?? null)),
  };
  return {
    width: container.clientWidth,
    height,
    legend: { show: false },
    padding: [8, 16, 0, 0],
    cursor: { y: false, drag: { x: false }, sync: { key: 'activity' }, points: { size: 7 } },
    hooks: { setCursor: [onCursor] },
    scales: {
      x: { range: (_, first, last) => [Math.min(first, last - secondsMin), last] },
      y: { range: (_, _min, max) => [0, Math.max(2, max * 1.1)] },
    },
    axes: [
      {
        stroke: colour('faint'),
        font,
        size: 24,
        gap: 6,
        space: 64,
        incrs: [60, 120, 300],
        grid: { show: false },
        ticks: { show: false },
        values: (_, seconds) => seconds.map((second) => clock.format(second * 1_000)),
      },
      {
        stroke: colour('faint'),
        font,
        size: (_, labels) => axisWidth(labels ?? []),
        gap: labelGap,
        space: 36,
        grid: { stroke: colour('line'), width: 1 },
        ticks: { show: false },
        values: (_, values) => values.map((value) => (value === 0 ? '0' : format(value))),
      },
    ],
    series: [
      {},
      ...series.map(([name]) => ({
        width: 1.5,
        stroke: colour(name),
        fill: colour(`${name}-area`),
        points: { ...dots, fill: colour(name) },
      })),
    ],
  };
}
