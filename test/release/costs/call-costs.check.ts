/**
 * Compares the costs of a call with those of the latest release, or
 * of the commit in `QUORATE_TEST_BASELINE`. It judges counts, because CPU time differs by a tenth between
 * clusters of one build. Counts depend on batching, so both builds are loaded at the same time.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { median } from '../../../bench/support/median.ts';
import { latestRelease, releaseProgram } from '../../compatibility/upgrade/release-build.ts';
import { type CliProcess, mainPath } from '../../support/processes.ts';
import type { Load } from './caller-main.ts';
import { type Build, responseOf, run, start } from './measured-build.ts';
import type { Usage } from './usage-probe.ts';

const costNames = [
  'write system calls',
  'bytes allocated by nodes',
  'bytes allocated by the client',
] as const;
type Costs = Record<(typeof costNames)[number], number>;

const baseline = process.env['QUORATE_TEST_BASELINE'] || latestRelease;
const ratioMax = 1.25;
const rounds = 7;
const loads: readonly (Load & { readonly warmUpCalls: number })[] = [
  { workload: 'get or put', callers: 64, calls: 2_000, warmUpCalls: 30_000 },
  { workload: 'conditional put', callers: 16, calls: 800, warmUpCalls: 10_000 },
  { workload: 'session save', callers: 16, calls: 400, warmUpCalls: 4_000 },
];

async function measure(build: Build, load: Load): Promise<Costs> {
  const { cluster, caller } = build;
  const usageOf = async (child: CliProcess): Promise<Usage> =>
    JSON.parse(await responseOf(child, () => child.signal('SIGUSR2')));
  const takeUsage = () =>
    Promise.all([usageOf(caller), ...cluster.names.map((name) => usageOf(cluster.node(name)))]);
  await takeUsage();
  await run(build, load);
  const [client, ...nodes] = await takeUsage();
  const perCall = (name: keyof Usage) =>
    nodes.reduce((sum, node) => sum + node[name], 0) / load.calls;
  return {
    'write system calls': perCall('writeCalls'),
    'bytes allocated by nodes': perCall('allocatedBytes'),
    'bytes allocated by the client': client.allocatedBytes / load.calls,
  };
}

describe(`compared with ${baseline}`, () => {
  const builds: Build[] = [];

  before(async () => {
    for (const program of [releaseProgram(baseline), mainPath]) {
      builds.push(await start(program, 'usage-probe.js'));
    }
    for (const { workload, warmUpCalls: calls } of loads) {
      await Promise.all(builds.map((build) => run(build, { workload, callers: 128, calls })));
    }
  });
  after(() =>
    Promise.all(builds.flatMap(({ cluster, caller }) => [caller.kill(), cluster.stop()])),
  );

  for (const load of loads) {
    it(`a ${load.workload} costs at most ${ratioMax} times as much`, async (context) => {
      const pairs: { readonly old: Costs; readonly current: Costs }[] = [];
      while (pairs.length < rounds) {
        const [old, current] = await Promise.all(builds.map((build) => measure(build, load)));
        assert.ok(old && current);
        pairs.push({ old, current });
      }
      const regressions: string[] = [];
      for (const name of costNames) {
        const ratio = median(pairs.map(({ old, current }) => current[name] / old[name]));
        const format = (build: 'old' | 'current') =>
          Number(median(pairs.map((pair) => pair[build][name])).toPrecision(3));
        const line = `${name}: ${format('old')} before, ${format('current')} now, ratio ${ratio.toFixed(2)}`;
        context.diagnostic(line);
        // A ratio of zero or NaN means that nothing was measured.
        if (!(ratio > 0 && ratio <= ratioMax)) regressions.push(line);
      }
      assert.deepEqual(regressions, []);
    });
  }
});
