/** The command line of `npm run bench:watch`; see {@link help}. */
import { createHistogram } from 'node:perf_hooks';
import { parseArgs } from 'node:util';
import { type Column, layOut } from '../src/cli/bench/columns.ts';
import { readNumber, readWholeNumber } from '../src/cli/framework/readers.ts';
import { formatTable } from '../src/cli/framework/table.ts';
import { say } from '../src/cli/framework/terminal.ts';
import { QuorateClient } from '../src/client/index.ts';
import { type Clock, sleep } from '../src/runtime/clock.ts';
import { SystemClock } from '../src/runtime/system-clock.ts';
import { readChoice } from './flags.ts';
import { runMain } from './main.ts';
import { usageOf } from './node-usage.ts';
import { places, withServers } from './servers.ts';
import { WatchLoad } from './watch-load.ts';

const help = `npm run bench:watch -- [options]: measures how soon watchers hear of writes, and what that costs the writes

  --watchers N  how many clients watch one prefix; 100
  --rate N      how many puts a second there are under that prefix, spread over 1,000 keys; 1000
  --seconds N   how long each phase takes; 10
  --storage A   where the cluster keeps its data, disk or memory; disk
  --json        print the result as JSON

Starts four nodes and warms them up. The first phase has no watchers, the second has them, and so on, four in all.
`;

const { values } = parseArgs({
  options: {
    watchers: { type: 'string', default: '100' },
    rate: { type: 'string', default: '1000' },
    seconds: { type: 'string', default: '10' },
    storage: { type: 'string', default: 'disk' },
    json: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

const keys = 1_000;
const tickMs = 10;
const warmUpSeconds = 8;
/** Nodes stay subscribed to a range for 10 s after its last watch closes. */
const lingerMs = 11_000;
const prefix = 'watched:';
/** How many puts were made. */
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
  { head: 'heard after p50 ms', cell: ({ heardP50Ms }) => heardP50Ms, digits: 1 },
  { head: 'p99 ms', cell: ({ heardP99Ms }) => heardP99Ms, digits: 1 },
  { head: 'messages/s', cell: ({ messagesPerSecond }) => messagesPerSecond },
  { head: 'cores of the nodes', cell: ({ nodeCpuPerSecond }) => nodeCpuPerSecond, digits: 2 },
  { head: 'failed', cell: ({ failed }) => failed },
];

await runMain(values.help ? help : undefined, async (signal) => {
  const watchers = readWholeNumber(values.watchers, '--watchers', 1, 10_000);
  const rate = readWholeNumber(values.rate, '--rate', 1, 100_000);
  const seconds = readNumber(values.seconds, '--seconds', 1, 600);
  const clock = new SystemClock();
  const place = readChoice(values.storage, places, '--storage');
  const servers = { places: [place], mode: 'BOTH', nodes: 4, echo: false } as const;
  const others = { valueBytes: 0, isKilling: false, say, signal };
  const results = await withServers(clock, { ...servers, ...others }, async ({ own }) => {
    const { addresses = [], pids = () => [] } = own[place] ?? {};
    const client = await QuorateClient.connect(`quorate://${addresses.join(',')}`);
    const measured: PhaseResult[] = [];
    try {
      const phase = { addresses, pids, rate };
      // Warm up the JIT compiler.
      await measurePhase(clock, client, { ...phase, count: watchers, seconds: warmUpSeconds });
      for (const count of [0, watchers, 0, watchers]) {
        if (count === 0) await sleep(clock, lingerMs);
        if (signal.aborted) break;
        measured.push(await measurePhase(clock, client, { ...phase, count, seconds }));
      }
      return measured;
    } finally {
      await client.close();
    }
  });
  if (values.json) return JSON.stringify(results);
  const { head, rows } = layOut(columns, results ?? []);
  return formatTable(head, rows);
});

interface Phase {
  readonly addresses: readonly string[];
  readonly pids: () => readonly number[];
  readonly count: number;
  readonly rate: number;
  readonly seconds: number;
}

async function measurePhase(
  clock: Clock,
  client: QuorateClient,
  { addresses, pids, count, rate, seconds }: Phase,
): Promise<PhaseResult> {
  const load = new WatchLoad(clock);
  if (count > 0) await load.open(addresses, count, prefix);
  const before = usageOf(pids());
  const puts = await putFor(clock, client, rate, seconds * 1_000, (value) =>
    load.acknowledged(value),
  );
  const after = usageOf(pids());
  await sleep(clock, 500);
  load.close();
  const heardAt = (percent: number) =>
    count === 0 ? undefined : load.delays.percentile(percent) / 1_000;
  return {
    watchers: count,
    putsPerSecond: puts.latencies.count / seconds,
    putP50Ms: puts.latencies.percentile(50) / 1_000,
    putP99Ms: puts.latencies.percentile(99) / 1_000,
    heardP50Ms: heardAt(50),
    heardP99Ms: heardAt(99),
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
  const open = new Set<Promise<void>>();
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
  for (let sent = 0; ; ) {
    const elapsedMs = clock.monotonicMs() - startMs;
    if (elapsedMs >= durationMs) break;
    for (; sent < (elapsedMs * rate) / 1_000; sent++) {
      const number = sequence++;
      const call = put(String(number), `${prefix}${number % keys}`);
      open.add(call);
      void call.then(() => open.delete(call));
    }
    await sleep(clock, tickMs);
  }
  await Promise.all(open);
  return { latencies, failed };
}
