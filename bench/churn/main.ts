/** Measures memory and disk use under a steady stream of short-lived keys. */

import { randomUUID } from 'node:crypto';
import { type Column, layOut } from '../../src/cli/bench/columns.ts';
import { readWholeNumber } from '../../src/cli/framework/readers.ts';
import { formatTable } from '../../src/cli/framework/table.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import type { QuorateClient } from '../../src/client/index.ts';
import { type Clock, sleep } from '../../src/runtime/clock.ts';
import { readRate } from '../support/flags.ts';
import { runMain } from '../support/run-main.ts';
import { type RunScope, withRunScope } from '../support/run-scope.ts';
import { type Cluster, startCluster } from '../support/servers/cluster.ts';
import { usageOf } from '../support/servers/node-usage.ts';
import { connectClient } from '../support/stores/typed-client.ts';

const help = `npm run bench -- churn [options]: measures memory and disk use under a steady stream of short-lived keys

  --rate N      new keys per second, or a percentage of the peak rate, such as 70%; 70%
  --minutes N   duration; 60

Starts three nodes with default flags. Each key is new, has a 100-byte value and expires after 10 s.
Prints a row per minute, with the highest figure of any node. Needs Linux.
`;

const options = {
  rate: { type: 'string', default: '70%' },
  minutes: { type: 'string', default: '60' },
} as const;

const value = 'v'.repeat(100);
const ttlMs = 10_000;
const tickMs = 10;
const peakCallers = 256;
const peakMs = 30_000;
const mebibyte = 1024 * 1024;

interface Row {
  readonly minute: number;
  readonly puts: number;
  readonly failed: number;
  readonly privateBytes: number;
  readonly dataBytes: number;
  readonly records: number;
  readonly gcOverdueSeconds: number;
}

const columns: readonly Column<Row>[] = [
  { head: 'minute', cell: ({ minute }) => minute },
  { head: 'puts/s', cell: ({ puts }) => puts / 60 },
  { head: 'failed', cell: ({ failed }) => failed },
  { head: 'private MiB', cell: ({ privateBytes }) => privateBytes / mebibyte },
  { head: 'data file MiB', cell: ({ dataBytes }) => dataBytes / mebibyte },
  { head: 'records', cell: ({ records }) => records },
  { head: 'GC overdue s', cell: ({ gcOverdueSeconds }) => gcOverdueSeconds },
];

await runMain(help, options, async (values, scope) => {
  const rate = readRate(values.rate);
  const minutes = readWholeNumber(values.minutes, '--minutes', 1, 1_440);
  const perSecond =
    rate.kind === 'absolute'
      ? rate.perSecond
      : rate.ofPeak * (await withRunScope(scope.signal, measurePeak));
  const cluster = await startCluster(scope, { nodes: 3 });
  const client = await connectClient(scope, cluster);
  const rows: Row[] = [];
  for (let minute = 1; minute <= minutes && !scope.signal.aborted; minute++) {
    const counts = await putForMinute(scope, client, perSecond);
    const row = { minute, ...counts, ...(await sample(cluster)) };
    rows.push(row);
    say(columns.map(({ head, cell }) => `${head} ${Math.round(Number(cell(row)))}`).join(', '));
  }
  const table = layOut(columns, rows);
  return formatTable(table.head, table.rows);
});

function putNewKey(client: QuorateClient): Promise<unknown> {
  return client.put(`session:${randomUUID()}`, value, { ttlMs });
}

/** The rate that a separate, warm cluster reaches. */
async function measurePeak(scope: RunScope): Promise<number> {
  const client = await connectClient(scope, await startCluster(scope, { nodes: 3 }));
  await saturate(scope.clock, client);
  const perSecond = (await saturate(scope.clock, client)) / (peakMs / 1_000);
  say(`peak: ${Math.round(perSecond)} puts/s`);
  return perSecond;
}

/** @returns the number of puts. */
async function saturate(clock: Clock, client: QuorateClient): Promise<number> {
  const untilMs = clock.monotonicMs() + peakMs;
  let puts = 0;
  const call = async (): Promise<void> => {
    for (; clock.monotonicMs() < untilMs; puts++) await putNewKey(client);
  };
  await Promise.all(Array.from({ length: peakCallers }, call));
  return puts;
}

/** Sends puts at a constant rate without waiting for earlier ones. */
async function putForMinute(
  { clock, signal }: RunScope,
  client: QuorateClient,
  perSecond: number,
): Promise<Pick<Row, 'puts' | 'failed'>> {
  const counts = { puts: 0, failed: 0 };
  const pending = new Set<Promise<unknown>>();
  const startMs = clock.monotonicMs();
  for (let sent = 0; sent < 60 * perSecond && !signal.aborted; await sleep(clock, tickMs)) {
    const due = (Math.min(60_000, clock.monotonicMs() - startMs) * perSecond) / 1_000;
    for (; sent < due; sent++) {
      const call: Promise<unknown> = putNewKey(client)
        .then(
          () => counts.puts++,
          () => counts.failed++,
        )
        .finally(() => pending.delete(call));
      pending.add(call);
    }
  }
  await Promise.all(pending);
  return counts;
}

async function sample(cluster: Cluster): Promise<Omit<Row, 'minute' | 'puts' | 'failed'>> {
  const pages = await Promise.all(
    cluster.addresses.map(async (address) => (await fetch(`http://${address}/metrics`)).text()),
  );
  const highest = (name: string): number =>
    Math.max(...pages.map((page) => Number(new RegExp(`^${name} (.*)`, 'm').exec(page)?.[1])));
  return {
    privateBytes: usageOf(cluster.pids())?.privateBytes ?? Number.NaN,
    dataBytes: highest('quorate_disk_data_bytes'),
    records: highest('quorate_keys'),
    gcOverdueSeconds: highest('quorate_tombstone_gc_overdue_seconds'),
  };
}
