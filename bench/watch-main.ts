/** The command line of `npm run bench:watch`; see {@link help}. */

import { createHistogram } from 'node:perf_hooks';
import { type Column, layOut } from '../src/cli/bench/columns.ts';
import { readNumber, readWholeNumber } from '../src/cli/framework/readers.ts';
import { formatTable } from '../src/cli/framework/table.ts';
import type { QuorateClient } from '../src/client/index.ts';
import { type Clock, sleep } from '../src/runtime/clock.ts';
import { readChoice } from './framework/flags.ts';
import { runMain } from './framework/main.ts';
import { WatchLoad } from './scenarios/watch-load.ts';
import { type Cluster, startCluster, storages } from './servers/cluster.ts';
import { usageOf } from './servers/node-usage.ts';
import { connectClient } from './stores/typed-client.ts';

const help = `npm run bench:watch -- [options]: measures event latency, and the effect of watchers on puts

  --watchers N  watchers of one prefix; 100
  --rate N      puts per second under that prefix, spread over 1,000 keys; 1000
  --seconds N   duration of each phase; 10
  --storage A   where the cluster keeps its data, disk or memory; disk
  --json        print the result as JSON

Starts four nodes and warms them up. Four phases follow, alternately without and with watchers.
`;

const options = {
  watchers: { type: 'string', default: '100' },
  rate: { type: 'string', default: '1000' },
  seconds: { type: 'string', default: '10' },
  storage: { type: 'string', default: 'disk' },
  json: { type: 'boolean', default: false },
} as const;

const keys = 1_000;
const tickMs = 10;
const warmUpSeconds = 8;
/** Nodes stay subscribed to a range for 10 s after its last watch closes. */
const lingerMs = 11_000;
const prefix = 'watched:';
/** The sequence number of the next put. */
let sequence = 0;

interface PhaseResult {
  readonly watchers: number;
  readonly putsPerSecond: number;
  readonly putP50Ms: number;
  readonly putP99Ms: number;
  readonly heardP50Ms: number | undefined;
  readonly heardP99Ms: number | undefined;
  readonly messagesPerSecond: number | undefined;
  readonly nodeCpuPerSecond: number | undefined;
  readonly failed: number;
}

const columns: readonly Column<PhaseResult>[] = [
  { head: 'watchers', cell: ({ watchers }) => watchers },
  { head: 'puts/s', cell: ({ putsPerSecond }) => putsPerSecond },
  { head: 'put p50 ms', cell: ({ putP50Ms }) => putP50Ms, digits: 1 },
  { head: 'put p99 ms', cell: ({ putP99Ms }) => putP99Ms, digits: 1 },
  { head: 'event p50 ms', cell: ({ heardP50Ms }) => heardP50Ms, digits: 1 },
  { head: 'event p99 ms', cell: ({ heardP99Ms }) => heardP99Ms, digits: 1 },
  { head: 'messages/s', cell: ({ messagesPerSecond }) => messagesPerSecond },
  { head: 'server cores', cell: ({ nodeCpuPerSecond }) => nodeCpuPerSecond, digits: 2 },
  { head: 'failed', cell: ({ failed }) => failed },
];

await runMain(help, options, async (values, scope) => {
  const { clock, signal } = scope;
  const watchers = readWholeNumber(values.watchers, '--watchers', 1, 10_000);
  const rate = readWholeNumber(values.rate, '--rate', 1, 100_000);
  const seconds = readNumber(values.seconds, '--seconds', 1, 600);
  const storage = readChoice(values.storage, storages, '--storage');
  const cluster = await startCluster(scope, { nodes: 4, storage });
  const client = await connectClient(scope, cluster);
  // Warm up the JIT compiler.
  await measurePhase(clock, client, { cluster, rate, count: watchers, seconds: warmUpSeconds });
  const results: PhaseResult[] = [];
  for (const count of [0, watchers, 0, watchers]) {
    if (count === 0) await sleep(clock, lingerMs);
    if (signal.aborted) break;
    results.push(await measurePhase(clock, client, { cluster, rate, count, seconds }));
  }
  if (values.json) return JSON.stringify(results);
  const { head, rows } = layOut(columns, results);
  return formatTable(head, rows);
});

interface Phase {
  readonly cluster: Cluster;
  readonly count: number;
  readonly rate: number;
  readonly seconds: number;
}

async function measurePhase(
  clock: Clock,
  client: QuorateClient,
  { cluster, count, rate, seconds }: Phase,
): Promise<PhaseResult> {
  const load = new WatchLoad(clock);
  if (count > 0) await load.open(cluster.addresses, count, prefix);
  const before = usageOf(cluster.pids());
  const puts = await putFor(clock, client, rate, seconds * 1_000, (value) =>
    load.acknowledged(value),
  );
  const after = usageOf(cluster.pids());
  await sleep(clock, 500);
  load.close();
  const eventDelayMs = (percent: number) =>
    count === 0 ? undefined : load.delays.percentile(percent) / 1_000;
  return {
    watchers: count,
    putsPerSecond: puts.latencies.count / seconds,
    putP50Ms: puts.latencies.percentile(50) / 1_000,
    putP99Ms: puts.latencies.percentile(99) / 1_000,
    heardP50Ms: eventDelayMs(50),
    heardP99Ms: eventDelayMs(99),
    messagesPerSecond: count === 0 ? undefined : load.messages / seconds,
    nodeCpuPerSecond: before && after && (after.cpuMs - before.cpuMs) / seconds / 1_000,
    failed: puts.failed,
  };
}

/** Sends puts at a constant rate without waiting for earlier ones. */
async function putFor(
  clock: Clock,
  client: QuorateClient,
  rate: number,
  durationMs: number,
  onAcknowledged: (value: string) => void,
) {
  const latencies = createHistogram();
  const pending = new Set<Promise<void>>();
  const startMs = clock.monotonicMs();
  let failed = 0;
  const put = async (value: string, key: string) => {
    const sentMs = clock.monotonicMs();
    try {
      await client.put(key, value);
      onAcknowledged(value);
      latencies.record(Math.max(1, Math.round((clock.monotonicMs() - sentMs) * 1_000)));
    } catch {
      failed++;
    }
  };
  for (let sent = 0; ;) {
    const elapsedMs = clock.monotonicMs() - startMs;
    if (elapsedMs >= durationMs) break;
    for (; sent < (elapsedMs * rate) / 1_000; sent++) {
      const number = sequence++;
      const call = put(String(number), `${prefix}${number % keys}`);
      pending.add(call);
      void call.then(() => pending.delete(call));
    }
    await sleep(clock, tickMs);
  }
  await Promise.all(pending);
  return { latencies, failed };
}
