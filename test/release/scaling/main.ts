/** Checks that CPU time and memory grow at most in proportion to the input. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { describeMachine } from '../../../bench/support/machine.ts';
import { markdownTable } from '../../../bench/support/markdown-table.ts';
import { runMain } from '../../../bench/support/run-main.ts';
import { requireBuild, thisBuild } from '../../../bench/support/servers/cluster.ts';
import type { Column } from '../../../src/cli/bench/columns.ts';
import { usageError } from '../../../src/cli/framework/exit-code.ts';
import { formatCount } from '../../../src/cli/framework/progress-line.ts';
import { readWholeNumber } from '../../../src/cli/framework/readers.ts';
import { say } from '../../../src/cli/framework/terminal.ts';
import { nodeSuite } from './node-probes.ts';
import { type Probe, type Suite, titleOf } from './probe.ts';
import { isFailed, type Result, runSuite } from './run-suite.ts';
import { allProbes, suites } from './suites.ts';
import { type Growth, mebibyte, memoryGrowthMebibytesMax, ratioMax } from './verdict.ts';

const help = `npm run test:release -- scaling [options]: runs each operation on a usual input and on one ten times as large

Exits with 1 if a result is wrong, if the CPU time grows over ${ratioMax} times, or if the memory of a streaming
job grows by over ${memoryGrowthMebibytesMax} MiB, unless the probe states a reason. Needs Linux.

  --only REGEXP  runs only the probes whose titles match
  --attempts N   how often a probe is measured before it counts as failed; 2
  --build DIR    measures the command, client and nodes of the built checkout in DIR
  --nodes N      the usual size of the cluster in the probes by nodes; 1. Its tenfold needs idle cores.
  --port N       the first of the consecutive client ports; 9600

Probes:
${allProbes.map((probe) => `  ${titleOf(probe)}\n`).join('')}`;

const options = {
  only: { type: 'string', default: '' },
  attempts: { type: 'string', default: '2' },
  build: { type: 'string', default: thisBuild },
  nodes: { type: 'string', default: '1' },
  port: { type: 'string', default: '9600' },
} as const;

const columns: readonly Column<Result>[] = [
  { head: 'probe', cell: ({ probe }) => titleOf(probe), isText: true },
  { head: 'usual size', cell: ({ probe }) => probe.usual },
  { head: 'caller CPU ms', cell: ({ verdict }) => formatCpu(verdict?.caller) },
  { head: 'caller ×', cell: ({ verdict }) => verdict?.caller.ratio || undefined, digits: 1 },
  { head: 'node CPU ms', cell: ({ verdict }) => formatCpu(verdict?.nodes) },
  { head: 'node ×', cell: ({ verdict }) => verdict?.nodes.ratio || undefined, digits: 1 },
  { head: 'caller MiB', cell: (result) => formatMemory(result, 'callerBytes') },
  { head: 'node MiB', cell: (result) => formatMemory(result, 'nodeBytes') },
  { head: 'result', cell: formatOutcome, isText: true },
];

const notes = `- Pairs of figures are for the usual and the tenfold input.
- CPU time excludes the caller's cost for a tiny input, and the nodes' cost when idle. A ratio's divisor is at least the measurement's noise.
- Memory is the peak private resident memory of the largest process. Nodes keep some from earlier probes.
- The check itself makes the gRPC and HTTP calls, so only the nodes are judged there.
- Machine: ${describeMachine()}.`;

function formatPair(usual: number, large: number): string | undefined {
  return usual + large === 0 ? undefined : `${formatCount(usual)} → ${formatCount(large)}`;
}

function formatCpu(growth: Growth | undefined): string | undefined {
  return growth && formatPair(growth.usualMs, growth.largeMs);
}

function formatMemory({ samples }: Result, field: 'callerBytes' | 'nodeBytes'): string | undefined {
  return samples && formatPair(samples[1][field] / mebibyte, samples[2][field] / mebibyte);
}

function formatOutcome({ probe, verdict, error }: Result): string {
  if (verdict === undefined) return `FAILED ${error}`;
  if (verdict.excesses.length > 0) return `FAILED: ${verdict.excesses.join(', ')}`;
  if (verdict.exceptions.length > 0) return `exception: ${verdict.exceptions.join('; ')}`;
  return probe.streams ? 'ok, streams' : 'ok';
}

await runMain(help, options, async (values, { signal }) => {
  const attempts = readWholeNumber(values.attempts, '--attempts', 1, 10);
  const port = readWholeNumber(values.port, '--port', 1_024, 50_000);
  const build = resolve(values.build);
  requireBuild(build);
  if (!existsSync('/proc/self/stat')) throw usageError('this check needs the /proc of Linux');
  const sized = { ...suites, nodes: nodeSuite(readWholeNumber(values.nodes, '--nodes', 1, 3)) };
  const chosen = Object.values<Suite>(sized)
    .flatMap(({ probes }) => probes)
    .filter((probe) => new RegExp(values.only).test(titleOf(probe)));
  if (chosen.length === 0) throw usageError(`no probe matches ${values.only}: see --help`);

  const results = new Map<Probe, Result>();
  const onResult = (result: Result) => {
    results.set(result.probe, result);
    const cells = columns.flatMap(({ cell, digits }) => {
      const value = cell(result) ?? '-';
      return typeof value === 'number' ? value.toFixed(digits) : value;
    });
    say(`bench: ${results.size}/${chosen.length} ${cells.join(' | ')}`);
  };
  const isOpen = (probe: Probe) => {
    const result = results.get(probe);
    return result === undefined ? chosen.includes(probe) : isFailed(result);
  };
  for (let attempt = 0; attempt < attempts; attempt++) {
    for (const [name, suite] of Object.entries<Suite>(sized)) {
      const onSize = (factor: number) => say(`bench: ${name} at ${factor} times the usual size`);
      const probes = suite.probes.filter(isOpen);
      await runSuite({ ...suite, probes }, { build, port, signal, onResult, onSize });
    }
  }
  const failed = [...results.values()].filter(isFailed).length;
  if (failed > 0) process.exitCode = 1;
  const summary = `${chosen.length - failed} of ${chosen.length} probes passed`;
  return `${markdownTable(columns, [...results.values()])}\n\n${notes}\n\n${summary}`;
});
