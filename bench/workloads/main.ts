/** Compares the throughput and CPU time of many kinds of calls with etcd's. */

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readNumber, readWholeNumber } from '../../src/cli/framework/readers.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import { readChoices, readNumbers } from '../support/flags.ts';
import { type FlagValues, runMain } from '../support/run-main.ts';
import { drawChart } from './chart.ts';
import { compareWorkloads } from './comparison.ts';
import { keysMax } from './driver.ts';
import { formatWorkloads, type WorkloadSettings } from './report.ts';
import { type Scenario, scenariosOf, tableScenarios } from './scenarios.ts';
import { clientNames, defaultWorkloadNames, workloadNames, workloads } from './workload.ts';

const workloadLines = workloadNames.map((name) => `  ${name.padEnd(20)}${workloads[name].title}`);

const help = `npm run bench -- workloads [options]: compares builds of Quorate with etcd, in one table

  --table            measure the rows of docs/reference/performance.md, in about 20 minutes; replaces
                     --workloads, --callers and --clients
  --baseline DIR     also measure the built checkout in DIR; repeatable
  --variant="FLAGS"  also measure a cluster of this build with these node flags, such as
                     --variant="--workers 2". Environment assignments may come first, as in
                     --variant="MALLOC_ARENA_MAX=1 --workers 2". NODE=PATH selects another Node.js.
                     Repeatable
  --workloads A,B    workloads from the list below; ${defaultWorkloadNames.join(',')}
  --callers N,N      concurrent callers; 1,16,256, but 16 for large values and JSON, and 1 for watch
  --clients A,B      grpc-go (unary calls), grpc-go-pipeline (Pipeline streams to Quorate; put and
                     get only), node (the typed client and the etcd3 package; no JSON, creates,
                     counters, locks or watches); all
  --keys N           keys with 100-byte values in each cluster; 100000
  --nodes N          nodes in each cluster; 3
  --rounds N         turns of each cluster per row; 5
  --seconds N        length of a turn, to which the warm-up is proportional; 2
  --round-trip-ms N  delay the clients' connections, which then all go to one node: Quorate's first,
                     or etcd's leader; 0
  --tls              use mutual TLS for the clients and peers of both stores
  --workers N        worker processes per node of this build (alias --doors); 0
  --out DIR          write DIR/benchmark.md and DIR/images/benchmark.svg
  --json             print the result as JSON, which adds each round's rate and main-thread CPU time

${workloadLines.join('\n')}

Needs "etcd" on the path, and "go" for the grpc-go clients and for workloads with their own keys.
Data is stored under TMPDIR.
Exits with 1 if a result is wrong.
`;

const options = {
  table: { type: 'boolean', default: false },
  keys: { type: 'string', default: '100000' },
  nodes: { type: 'string', default: '3' },
  rounds: { type: 'string', default: '5' },
  seconds: { type: 'string', default: '2' },
  'round-trip-ms': { type: 'string', default: '0' },
  callers: { type: 'string' },
  workloads: { type: 'string' },
  clients: { type: 'string' },
  workers: { type: 'string' },
  doors: { type: 'string', default: '0' },
  tls: { type: 'boolean', default: false },
  variant: { type: 'string', multiple: true },
  baseline: { type: 'string', multiple: true },
  out: { type: 'string' },
  json: { type: 'boolean' },
} as const;

await runMain(help, options, async (values, scope) => {
  const workers = readWholeNumber(values.workers ?? values.doors, '--workers', 0, 16);
  const commonFlags = workers === 0 ? '' : `--workers ${workers}`;
  const variants = ['', ...(values.variant ?? [])].map((flags) => `${flags} ${commonFlags}`.trim());
  const { table, rounds, seconds, out } = values;
  const settings: WorkloadSettings = {
    keys: readWholeNumber(values.keys, '--keys', 1, keysMax),
    nodes: readWholeNumber(values.nodes, '--nodes', 3, 16),
    rounds: readWholeNumber(rounds, '--rounds', 1, 20),
    seconds: readNumber(seconds, '--seconds', 0.1, 60),
    scenarios: table ? tableScenarios : readScenarios(values),
    tls: values.tls,
    roundTripMs: readNumber(values['round-trip-ms'], '--round-trip-ms', 0, 1_000),
    variants: [...new Set(variants)],
    baselines: values.baseline ?? [],
  };
  if (out !== undefined) mkdirSync(join(out, 'images'), { recursive: true });
  const results = await compareWorkloads(scope, settings);
  const report = formatWorkloads(settings, results);
  if (results.some(({ wrong }) => wrong > 0)) process.exitCode = 1;
  if (out !== undefined && !scope.signal.aborted) {
    writeFileSync(join(out, 'benchmark.md'), `# Comparison with etcd\n\n${report}\n`);
    writeFileSync(join(out, 'images/benchmark.svg'), drawChart(results));
    say(`bench: wrote benchmark.md and images/benchmark.svg in ${out}`);
  }
  return values.json ? JSON.stringify({ ...settings, results }) : report;
});

function readScenarios(values: FlagValues<typeof options>): readonly Scenario[] {
  const { clients, workloads: names, callers } = values;
  return scenariosOf(
    clients === undefined ? clientNames : readChoices(clients, clientNames, '--clients'),
    names === undefined ? defaultWorkloadNames : readChoices(names, workloadNames, '--workloads'),
    callers === undefined ? undefined : readNumbers(callers, '--callers', 4_096),
  );
}
