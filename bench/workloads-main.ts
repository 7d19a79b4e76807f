/** The command line of `npm run bench:workloads`; see {@link help}. */

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readNumber, readWholeNumber } from '../src/cli/framework/readers.ts';
import { say } from '../src/cli/framework/terminal.ts';
import { readChoices, readNumbers } from './flags.ts';
import { type FlagValues, runMain } from './main.ts';
import { drawChart } from './workloads/chart.ts';
import { compareWorkloads } from './workloads/comparison.ts';
import { formatWorkloads, type WorkloadSettings } from './workloads/report.ts';
import { presetNames, presetScenarios, type Scenario, scenariosOf } from './workloads/scenarios.ts';
import { clientNames, defaultWorkloadNames, keysMax, workloadNames } from './workloads/workload.ts';

const help = `npm run bench:workloads -- [options]: compares Quorate with etcd on many keys

  --keys N           keys in each cluster; 100000
  --nodes N          nodes in each cluster; 3
  --rounds N         measurements per row; 5
  --seconds N        length of one measurement; 2
  --callers N,N      concurrent callers; 1,16,256
  --workloads A,B    ${defaultWorkloadNames.join(', ')}; all of these. Also:
                     cas, cas-one-key: compare-and-set with retries (node client only)
                     create: put if absent with a TTL, on new keys (grpc-go only)
                     increment, increment-one-key: --keys counters or one counter (grpc-go only)
                     list, put-one-key, get-one-key: calls to a single node (grpc-go only)
                     lock, lock-any-node, lock-one-node: acquire and release one lock through a
                     fixed node per caller, random nodes or one shared node (grpc-go only)
  --clients A,B      grpc-go (unary calls), grpc-go-pipeline (Pipeline streams to Quorate; put and
                     get only), node (the typed client and the etcd3 package); all
  --tls              use mutual TLS for the clients and peers of both stores
  --workers N        worker processes per node of this build (alias --doors); 0
  --variant="FLAGS"  also measure a Quorate cluster with these node flags, such as
                     --variant="--workers 2". Environment assignments may come first, as in
                     --variant="MALLOC_ARENA_MAX=1 --workers 2". NODE=PATH selects another Node.js.
                     Repeatable
  --baseline DIR     also measure the built checkout in DIR; repeatable
  --out DIR          write DIR/benchmark.md and DIR/images/benchmark.svg
  --json             print the result as JSON

Requires "etcd" on the path, and "go" for the grpc-go clients. Data is stored under TMPDIR.
Takes about 20 minutes, or 9 with --rounds 3 --seconds 1.

npm run bench:compare is an alias with --tools all --keys 1000 --nodes 4 --seconds 3:

  --tools A,B        presets that replace --clients, --workloads and --callers; "all" selects each.
                     etcd has three nodes, and rows are omitted if etcd or Go is missing
                     conditional: cas-one-key with 1, 3 and 9 callers, and cas with 64 and 256
                     lists: list with 4 and 16 callers
                     "typed client": put and get through node with 1,024 callers
                     grpc-js: put and get through grpc-go
                     h2load: put-one-key and get-one-key through grpc-go
  --in-flight N,N    the last two presets have four times this many callers; 16,64
`;

const options = {
  keys: { type: 'string', default: '100000' },
  nodes: { type: 'string', default: '3' },
  rounds: { type: 'string', default: '5' },
  seconds: { type: 'string', default: '2' },
  callers: { type: 'string', default: '1,16,256' },
  workloads: { type: 'string', default: defaultWorkloadNames.join(',') },
  clients: { type: 'string', default: clientNames.join(',') },
  tools: { type: 'string' },
  'in-flight': { type: 'string', default: '16,64' },
  workers: { type: 'string' },
  doors: { type: 'string', default: '0' },
  tls: { type: 'boolean', default: false },
  variant: { type: 'string', multiple: true },
  baseline: { type: 'string', multiple: true },
  out: { type: 'string' },
  json: { type: 'boolean' },
} as const;

await runMain(help, options, async (values, scope) => {
  const hasPresets = values.tools !== undefined;
  const nodes = readWholeNumber(values.nodes, '--nodes', 3, 16);
  const workers = readWholeNumber(values.workers ?? values.doors, '--workers', 0, 16);
  const commonFlags = workers === 0 ? '' : `--workers ${workers}`;
  const variants = ['', ...(values.variant ?? [])].map((flags) => `${flags} ${commonFlags}`.trim());
  const settings: WorkloadSettings = {
    keys: readWholeNumber(values.keys, '--keys', 1, keysMax),
    nodes,
    etcdNodes: hasPresets ? 3 : nodes,
    rounds: readWholeNumber(values.rounds, '--rounds', 1, 20),
    seconds: readNumber(values.seconds, '--seconds', 0.1, 60),
    scenarios: readScenarios(values),
    skipsMissingTools: hasPresets,
    tls: values.tls,
    variants: [...new Set(variants)],
    baselines: values.baseline ?? [],
  };
  const { out } = values;
  if (out !== undefined) mkdirSync(join(out, 'images'), { recursive: true });
  const results = await compareWorkloads(scope, settings);
  const report = formatWorkloads(settings, results);
  if (results.some(({ wrong }) => wrong > 0)) process.exitCode = 1;
  if (out !== undefined && !scope.signal.aborted) {
    const chart = 'images/benchmark.svg';
    const page = [
      '# Comparison with etcd',
      'Generated by `npm run bench:workloads`.',
      `![Throughput of Quorate and etcd](${chart})`,
      report,
    ];
    writeFileSync(join(out, 'benchmark.md'), `${page.join('\n\n')}\n`);
    writeFileSync(join(out, chart), drawChart(results));
    say(`bench: wrote benchmark.md and ${chart} in ${out}`);
  }
  return values.json ? JSON.stringify({ ...settings, results }) : report;
});

function readScenarios(values: FlagValues<typeof options>): readonly Scenario[] {
  const { tools } = values;
  if (tools === undefined) {
    return scenariosOf(
      readChoices(values.clients, clientNames, '--clients'),
      readChoices(values.workloads, workloadNames, '--workloads'),
      readNumbers(values.callers, '--callers', 4_096),
    );
  }
  const presets = tools === 'all' ? presetNames : readChoices(tools, presetNames, '--tools');
  const inFlights = readNumbers(values['in-flight'], '--in-flight', 256);
  return presets.flatMap((name) => presetScenarios(name, inFlights));
}
