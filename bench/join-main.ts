/** The command line of `npm run bench:join`; see {@link help}. */

import type { RecordableHistogram } from 'node:perf_hooks';
import { parseArgs } from 'node:util';
import { type Column, layOut } from '../src/cli/bench/columns.ts';
import { LatencyHistogram } from '../src/cli/bench/latency-histogram.ts';
import { readWholeNumber } from '../src/cli/framework/readers.ts';
import { formatTable } from '../src/cli/framework/table.ts';
import { say } from '../src/cli/framework/terminal.ts';
import { SystemClock } from '../src/runtime/system-clock.ts';
import type { Subject } from './load-clients.ts';
import { Loader } from './loader.ts';
import { runMain } from './main.ts';
import { figuresOfThreads } from './measure.ts';
import { usageOf } from './node-usage.ts';
import { withServers } from './servers.ts';

const help = `npm run bench:join -- [options]: measures how long a fifth node takes to join, and what clients notice of it

  --keys N     how many keys four nodes hold, with values of 100 bytes; 1000000
  --rate N[%]  calls a second meanwhile, half of them gets and half puts, at QUORUM; 2000.
               A percentage refers to the rate that 64 concurrent callers reach
  --seconds N  how long to measure before and after it; 20
  --json       print the result as JSON
`;

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '1000000' },
    rate: { type: 'string', default: '2000' },
    seconds: { type: 'string', default: '20' },
    json: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

const valueBytes = 100;
const warmUp = { kind: 'closed', inFlight: 64, durationMs: 5_000 } as const;
/** The load runs in intervals of this length until the node has joined. */
const pieceMs = 5_000;

interface Phase {
  readonly phase: 'before' | 'joining' | 'after';
  readonly seconds: number;
  readonly callsPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly failed: number;
  /** Processor time of all nodes. */
  readonly cores: number | undefined;
}

const columns: readonly Column<Phase>[] = [
  { head: '', cell: ({ phase }) => phase },
  { head: 'seconds', cell: ({ seconds }) => seconds },
  { head: 'calls/s', cell: ({ callsPerSecond }) => callsPerSecond },
  { head: 'p50 ms', cell: ({ p50Ms }) => p50Ms, digits: 1 },
  { head: 'p99 ms', cell: ({ p99Ms }) => p99Ms, digits: 1 },
  { head: 'failed', cell: ({ failed }) => failed },
  { head: 'cores of the nodes', cell: ({ cores }) => cores, digits: 2 },
];

await runMain(values.help ? help : undefined, async (signal) => {
  const keys = readWholeNumber(values.keys, '--keys', 1, 10_000_000);
  let perSecond = readWholeNumber(values.rate.replace(/%$/, ''), '--rate', 1, 100_000);
  const seconds = readWholeNumber(values.seconds, '--seconds', 1, 600);
  const clock = new SystemClock();
  const servers = { places: ['disk'], mode: 'BOTH', nodes: 4, echo: false } as const;
  const options = { ...servers, valueBytes, isKilling: true, say, signal };
  const phases = await withServers(clock, options, async ({ own: { disk } }) => {
    if (disk === undefined) return [];
    const loader = new Loader(clock, { connections: 1, keys, distribution: 'uniform', signal });
    const subject: Subject = {
      ...{ kind: 'cluster', path: 'pipelined', level: 'QUORUM', valueBytes },
      addresses: disk.addresses,
      actions: [
        { action: 'get', part: 0.5 },
        { action: 'put', part: 0.5 },
      ],
    };
    /** Runs the load for at least `leastMs`, and until `isOver` returns true. */
    const measure = async (phase: Phase['phase'], leastMs: number, isOver = () => true) => {
      const parts: RecordableHistogram[] = [];
      const [startMs, before] = [clock.monotonicMs(), usageOf(disk.pids())];
      let failed = 0;
      let tookMs = 0;
      do {
        const pace = { kind: 'open', perSecond, durationMs: pieceMs } as const;
        const { errors, latencies, wrong } = await loader.run(subject, pace, phase);
        parts.push(latencies);
        failed += Object.values(errors).reduce((sum, count) => sum + count, wrong);
        tookMs = clock.monotonicMs() - startMs;
      } while (!signal.aborted && (tookMs < leastMs || !isOver()));
      const after = usageOf(disk.pids());
      const all = LatencyHistogram.sum(parts);
      return {
        phase,
        seconds: tookMs / 1_000,
        callsPerSecond: (all.count * 1_000) / tookMs,
        p50Ms: all.percentileMs(0.5),
        p99Ms: all.percentileMs(0.99),
        failed,
        cores: before && after && (after.cpuMs - before.cpuMs) / tookMs,
      };
    };
    try {
      const puts = [{ action: 'put', part: 1 }] as const;
      await loader.writeKeys({ ...subject, actions: puts });
      await loader.run(subject, warmUp, 'warming up');
      if (values.rate.endsWith('%')) {
        const peak = figuresOfThreads(await loader.run(subject, warmUp, 'measuring the peak'));
        perSecond = (peak.callsPerSecond * perSecond) / 100;
      }
      const before = await measure('before', seconds * 1_000);
      const startMs = clock.monotonicMs();
      let joinedMs: number | undefined;
      const joined = disk.addNode().then(() => {
        joinedMs = clock.monotonicMs() - startMs;
      });
      const joining = await measure('joining', 0, () => joinedMs !== undefined);
      await joined;
      say(`bench: the node has joined after ${((joinedMs ?? 0) / 1_000).toFixed(1)} s`);
      return [before, joining, await measure('after', seconds * 1_000)];
    } finally {
      await loader.close();
    }
  });
  if (values.json) return JSON.stringify(phases);
  const { head, rows } = layOut(columns, phases ?? []);
  return formatTable(head, rows);
});
