/** Operation mixes, ratios and reports of the workload and hot-key benchmarks. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parseVariant } from '../../bench/flags.ts';
import { loadHotKey, sustainedRate } from '../../bench/hot-key-load.ts';
import { markdownTable } from '../../bench/markdown-table.ts';
import { measure } from '../../bench/measure.ts';
import { mainThreadCpuMsOf, usageOf } from '../../bench/node-usage.ts';
import { withRunScope } from '../../bench/run-scope.ts';
import { drawChart } from '../../bench/workloads/chart.ts';
import { retryUntilApplied } from '../../bench/workloads/compare-and-set.ts';
import { workloadClient } from '../../bench/workloads/node-driver.ts';
import { formatWorkloads, workloadResults } from '../../bench/workloads/report.ts';
import { presetScenarios, type Scenario, scenariosOf } from '../../bench/workloads/scenarios.ts';
import { defaultWorkloadNames, value, workloads } from '../../bench/workloads/workload.ts';
import { benchKey } from '../../src/cli/bench/load.ts';
import { skipWithoutLinux } from '../support/requirements.ts';

describe('the workload benchmark', () => {
  const mixes = [
    ['put', 0, 100],
    ['get', 100, 0],
    ['ycsb-a', 50, 50],
    ['ycsb-b', 95, 5],
    ['ycsb-f', 100, 50],
  ] as const;
  for (const [name, gets, puts] of mixes) {
    it(`makes ${gets} gets and ${puts} puts in 100 operations of ${name}`, async ({ mock }) => {
      const store = { get: mock.fn(async () => value), put: mock.fn(async () => undefined) };
      for (let index = 0; index < 100; index++) {
        const client = workloadClient({ fraction: () => index / 100 }, store, workloads[name]);
        assert.equal(await client.call(benchKey(index)), true);
      }
      assert.deepEqual([store.get.mock.callCount(), store.put.mock.callCount()], [gets, puts]);
    });
  }

  it('counts a missing key as a wrong result', async ({ mock }) => {
    const store = { get: mock.fn(async () => undefined), put: async () => undefined };
    assert.equal(
      await workloadClient({ fraction: () => 0 }, store, workloads.get).call(benchKey(7)),
      false,
    );
    assert.deepEqual(store.get.mock.calls[0]?.arguments, ['bench:000007']);
  });

  it('alternates the order, takes ratios within rounds, and charts them to scale', async () => {
    const contenders = [
      { name: 'Quorate <a>', store: 'quorate' },
      { name: 'etcd', store: 'etcd' },
    ] as const;
    const rates = [100, 200, 600, 300];
    const phases = contenders.map(
      (contender) => ({ client: 'node', workload: 'put', callers: 1, contender }) as const,
    );
    const rows = await measure(phases, {
      rounds: 2,
      reversesEvenRounds: true,
      signal: new AbortController().signal,
      say: () => undefined,
      describe: () => '',
      pidsOf: () => [],
      load: async () => ({ answers: 1, callsPerSecond: rates.shift() ?? 0, errors: {}, wrong: 0 }),
    });
    const results = workloadResults(rows);
    assert.deepEqual(
      results.map(({ ratio }) => ratio),
      [0.5, undefined],
    );
    assert.match(
      drawChart(results),
      /Quorate &#60;a&#62;.*width="65".*>200 \(0\.50×\)<.*width="130".*>400</s,
    );
  });

  const labelsOf = (scenarios: readonly Scenario[]) =>
    scenarios.map(({ client, workload, callers }) => `${client} ${workload} ${callers}`);

  it('runs each workload only through the clients that implement it', () => {
    assert.deepEqual(labelsOf(scenariosOf(['grpc-go-pipeline'], defaultWorkloadNames, [1])), [
      'grpc-go-pipeline put 1',
      'grpc-go-pipeline get 1',
    ]);
    assert.deepEqual(labelsOf(scenariosOf(['grpc-go', 'node'], ['cas', 'list'], [1])), [
      'grpc-go list 1',
      'node cas 1',
    ]);
    assert.throws(() => scenariosOf(['node'], ['lock'], [1]), /lock needs --clients grpc-go/);
  });

  it('counts --in-flight for each of four connections in a preset', () => {
    assert.deepEqual(labelsOf(presetScenarios('h2load', [16])), [
      'grpc-go put-one-key 64',
      'grpc-go get-one-key 64',
    ]);
  });

  it('retries a compare-and-set with the version of each conflict, and remembers it', async () => {
    const attempts: (string | undefined)[] = [];
    let version = 7;
    const compareAndSet = retryUntilApplied(async (_key, expected) => {
      attempts.push(expected);
      const isApplied = expected === String(version);
      return { isApplied, version: String(isApplied ? ++version : version) };
    });
    await compareAndSet('key');
    await compareAndSet('key');
    assert.deepEqual(attempts, [undefined, '7', '8']);
  });

  it('splits a variant into leading environment assignments and flags', () => {
    assert.deepEqual(parseVariant(`A=1 NODE_OPTIONS='--b=2 --c' --workers 2 D=3`), {
      env: { A: '1', NODE_OPTIONS: '--b=2 --c' },
      flags: ['--workers', '2', 'D=3'],
    });
    assert.deepEqual(parseVariant('A='), { env: { A: '' }, flags: [] });
    assert.deepEqual(parseVariant(''), { env: {}, flags: [] });
  });

  it('measures the main thread as part of its process', {
    skip: skipWithoutLinux,
  }, () => {
    const mainMs = mainThreadCpuMsOf([process.pid]) ?? 0;
    assert.ok(mainMs > 0 && mainMs <= (usageOf([process.pid])?.cpuMs ?? 0));
    assert.equal(mainThreadCpuMsOf([]), undefined);
  });

  it('explains the ratios above the tables, and states whether TLS is used', () => {
    const sizes = { keys: 1, nodes: 3, rounds: 1, seconds: 1, etcdNodes: 3 };
    const choices = { scenarios: [], skipsMissingTools: false, variants: [''], baselines: [] };
    const format = (tls: boolean) => formatWorkloads({ ...sizes, ...choices, tls }, []);
    assert.match(format(true), /^Each ratio is taken within a round.*## Method.*mutual TLS/s);
    assert.match(format(false), /Neither store uses TLS/);
  });

  it('escapes pipes in Markdown cells', () => {
    const table = markdownTable([{ head: 'name', cell: String, isText: true }], ['a|b']);
    assert.equal(table, '| name |\n| ---- |\n| a\\|b |');
  });
});

describe('the hot-key benchmark', () => {
  it('separates successes, errors, and repeated or impossible counts', async () => {
    const counts = [1, 2, 2, 9];
    const stop = new AbortController();
    const increment = async () => {
      const count = counts.shift();
      if (count !== undefined) return { value: count };
      stop.abort();
      throw Object.assign(new Error('busy'), { code: 'OVERLOADED' });
    };
    const { answers, wrong, errors } = await withRunScope(stop.signal, (scope) =>
      loadHotKey(scope, increment, { kind: 'closed', inFlight: 1, durationMs: 60_000 }),
    );
    assert.deepEqual([answers, wrong, errors], [2, 2, { OVERLOADED: 1 }]);
  });

  it('excludes the first half and the drain from the sustained rate', () => {
    assert.equal(sustainedRate([90, 90, 4, 6, 90], 400), 50);
    assert.equal(sustainedRate([90], 400), 0);
  });
});
