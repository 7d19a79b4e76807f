/** The command line of `npm run bench:workloads`; see {@link help}. */

import { readNumber, readWholeNumber } from '../src/cli/framework/readers.ts';
import { readChoices, readNumbers } from './flags.ts';
import { runMain } from './main.ts';
import { compareWorkloads } from './workloads/comparison.ts';
import { keysMax } from './workloads/driver.ts';
import { formatWorkloads, type WorkloadSettings } from './workloads/report.ts';
import { selectScenarios } from './workloads/scenarios.ts';
import { clientNames, workloadNames, workloads } from './workloads/workload.ts';

const workloadLines = workloadNames.map((name) => `  ${name.padEnd(19)}${workloads[name].title}`);

const help = `npm run bench:workloads -- [options]: compares builds of Quorate with etcd, in one table

  --baseline DIR     also measure the built checkout in DIR; repeatable
  --variant="FLAGS"  also measure a cluster of this build with these node flags, such as
                     --variant="--workers 2". Environment assignments may come first, as in
                     --variant="MALLOC_ARENA_MAX=1 --workers 2". NODE=PATH selects another Node.js.
                     Repeatable
  --workloads A,B    the workloads to measure, from the list below
  --callers N,N      concurrent callers
  --clients A,B      grpc-go (unary calls), grpc-go-pipeline (Pipeline streams to Quorate; put and
                     get only), node (the typed client and the etcd3 package; put, get, YCSB and CAS)
  --keys N           keys with 100-byte values in each cluster; 100000
  --nodes N          nodes in each cluster; 3
  --rounds N         turns of each cluster per row; 3
  --seconds N        length of a turn, to which the warm-up is proportional; 0.75
  --tls              use mutual TLS for the clients and peers of both stores
  --workers N        worker processes per node of this build (alias --doors); 0
  --json             print the result as JSON, which adds each round's rate and main-thread CPU time

By default, the workloads, callers and clients are those of the table in docs/performance.md.

${workloadLines.join('\n')}

Needs "etcd" on the path, and "go" for the grpc-go clients. Data is stored under TMPDIR. Takes
about five minutes, and three more for each baseline or variant. Exits with 1 if a result is wrong.
`;

const options = {
  keys: { type: 'string', default: '100000' },
  nodes: { type: 'string', default: '3' },
  rounds: { type: 'string', default: '3' },
  seconds: { type: 'string', default: '0.75' },
  callers: { type: 'string' },
  workloads: { type: 'string' },
  clients: { type: 'string' },
  workers: { type: 'string' },
  doors: { type: 'string', default: '0' },
  tls: { type: 'boolean', default: false },
  variant: { type: 'string', multiple: true },
  baseline: { type: 'string', multiple: true },
  json: { type: 'boolean' },
} as const;

await runMain(help, options, async (values, scope) => {
  const workers = readWholeNumber(values.workers ?? values.doors, '--workers', 0, 16);
  const commonFlags = workers === 0 ? '' : `--workers ${workers}`;
  const variants = ['', ...(values.variant ?? [])].map((flags) => `${flags} ${commonFlags}`.trim());
  const { workloads: names, clients, callers } = values;
  const settings: WorkloadSettings = {
    keys: readWholeNumber(values.keys, '--keys', 1, keysMax),
    nodes: readWholeNumber(values.nodes, '--nodes', 3, 16),
    rounds: readWholeNumber(values.rounds, '--rounds', 1, 20),
    seconds: readNumber(values.seconds, '--seconds', 0.1, 60),
    scenarios: selectScenarios({
      names: names === undefined ? undefined : readChoices(names, workloadNames, '--workloads'),
      clients: clients === undefined ? undefined : readChoices(clients, clientNames, '--clients'),
      callers: callers === undefined ? undefined : readNumbers(callers, '--callers', 4_096),
    }),
    tls: values.tls,
    variants: [...new Set(variants)],
    baselines: values.baseline ?? [],
  };
  const results = await compareWorkloads(scope, settings);
  if (results.some(({ wrong }) => wrong > 0)) process.exitCode = 1;
  return values.json
    ? JSON.stringify({ ...settings, results })
    : formatWorkloads(settings, results);
});
