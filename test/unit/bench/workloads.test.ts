/** Operation mixes, ratios and reports of the workloads benchmark. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parseVariant } from '../../../bench/support/flags.ts';
import { markdownTable } from '../../../bench/support/markdown-table.ts';
import { mainThreadCpuMsOf, usageOf } from '../../../bench/support/servers/node-usage.ts';
import { jsonValue, textValue, value } from '../../../bench/support/values.ts';
import { drawChart } from '../../../bench/workloads/chart.ts';
import { retryUntilApplied } from '../../../bench/workloads/compare-and-set.ts';
import { measureTurns } from '../../../bench/workloads/measure-turns.ts';
import { workloadClient } from '../../../bench/workloads/node-driver.ts';
import { formatWorkloads, workloadResults } from '../../../bench/workloads/report.ts';
import { type Scenario, scenariosOf } from '../../../bench/workloads/scenarios.ts';
import { defaultWorkloadNames } from '../../../bench/workloads/workload.ts';
import { benchKey } from '../../../src/cli/bench/load.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';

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
        const client = workloadClient({ fraction: () => index / 100 }, store, name);
        assert.equal(await client.call(benchKey(index)), true);
      }
      assert.deepEqual([store.get.mock.callCount(), store.put.mock.callCount()], [gets, puts]);
    });
  }

  it('counts a missing key as a wrong result', async ({ mock }) => {
    const store = { get: mock.fn(async () => undefined), put: async () => undefined };
    assert.equal(
      await workloadClient({ fraction: () => 0 }, store, 'get').call(benchKey(7)),
      false,
    );
    assert.deepEqual(store.get.mock.calls[0]?.arguments, ['bench:000007']);
  });

  const scenario = { client: 'node', workload: 'put', callers: 1 } as const;
  const sizes = { keys: 1, nodes: 3, rounds: 3, seconds: 1 };
  const settings = {
    ...sizes,
    scenarios: [scenario],
    variants: [''],
    baselines: [],
    tls: false,
    roundTripMs: 0,
  };

  it('charges deferred CPU time to the turn before it, and prints the quotient of the medians', async () => {
    const clusterOf = (name: string, store: 'quorate' | 'etcd', rates: number[]) => ({
      ...{ name, store, rates, cpuMs: 0, deferredMs: 0 },
      pids: () => [],
    });
    const clusters = [
      clusterOf('Quorate', 'quorate', [100, 200, 400]),
      clusterOf('etcd', 'etcd', [400, 500, 1_600]),
    ];
    const doDeferredWork = async () => {
      for (const cluster of clusters) cluster.cpuMs += cluster.deferredMs;
      for (const cluster of clusters) cluster.deferredMs = 0;
    };
    const rows = await measureTurns(clusters, {
      rounds: 3,
      signal: new AbortController().signal,
      settle: doDeferredWork,
      cpuMsOf: ({ cpuMs }) => cpuMs,
      async run(cluster) {
        await doDeferredWork();
        cluster.cpuMs += 600;
        cluster.deferredMs = 400;
        const answers = cluster.rates.shift() ?? 0;
        return { answers, callsPerSecond: answers, p99Ms: 7, errors: {}, wrong: 0 };
      },
    });
    const cpuTimes = rows.flatMap(({ samples }) => samples.map(({ serverCpuMs }) => serverCpuMs));
    assert.deepEqual(cpuTimes, Array(6).fill(1_000));
    const results = workloadResults(scenario, rows);
    assert.match(drawChart(results), /width="52".*>200 \(0\.40×\)<.*width="130".*>500</s);
    const [head, , line, end] = formatWorkloads(settings, results).replace(/ +/g, ' ').split('\n');
    assert.deepEqual(
      [head, line, end],
      [
        '| Workload | Callers | Calls/s: Quorate | etcd | Range: Quorate | CPU µs: Quorate | etcd | p99 ms: Quorate | etcd |',
        '| Put, typed client | 1 | 200 (0.40) | 500 | 0.25 to 0.40 | 5,000 (2.50) | 2,000 | 7 | 7 |',
        '',
      ],
    );
  });

  it('divides the figures as they are printed', () => {
    const usage = { clientCpuMs: 0, serverCpuMs: 1, bytesMax: 1, privateBytes: 1 };
    const rowOf = (store: 'quorate' | 'etcd', callsPerSecond: number) => ({
      phase: { name: store, store },
      samples: [{ ...usage, answers: 1, callsPerSecond, errors: {}, wrong: 0 }],
    });
    const results = workloadResults(scenario, [rowOf('quorate', 100.4), rowOf('etcd', 9.6)]);
    assert.match(formatWorkloads(settings, results), /100 \(10\.00\) \| +10 \| +10\.00 to 10\.00 /);
  });

  it('states failed calls, wrong results and the use of TLS below the table', () => {
    const usage = { clientCpuMs: 0, serverCpuMs: 1, bytesMax: 1, privateBytes: 1 };
    const samples = [{ ...usage, answers: 0, callsPerSecond: 0, errors: { Aborted: 3 }, wrong: 2 }];
    const phase = { name: 'Quorate', store: 'quorate' } as const;
    const results = workloadResults(scenario, [{ phase, samples }]);
    assert.match(formatWorkloads(settings, results), /no TLS.*Aborted 3, wrong results 2/s);
    assert.match(formatWorkloads({ ...settings, tls: true }, results), /mutual TLS/);
  });

  const labelsOf = (scenarios: readonly Scenario[]) =>
    scenarios.map(({ client, workload, callers }) => `${client} ${workload} ${callers}`);

  it('runs each workload only through the clients that implement it', () => {
    assert.deepEqual(labelsOf(scenariosOf(['grpc-go-pipeline'], defaultWorkloadNames, [1])), [
      'grpc-go-pipeline put 1',
      'grpc-go-pipeline get 1',
    ]);
    assert.deepEqual(labelsOf(scenariosOf(['grpc-go', 'node'], ['cas', 'lock'], [1])), [
      'grpc-go lock 1',
      'node cas 1',
    ]);
    assert.throws(() => scenariosOf(['node'], ['lock'], [1]), /lock needs --clients grpc-go/);
  });

  it('defaults to 1, 16 and 256 callers, except for workloads that would overload a cluster', () => {
    assert.deepEqual(labelsOf(scenariosOf(['grpc-go'], ['lock', 'get-512k', 'watch'])), [
      'grpc-go lock 1',
      'grpc-go lock 16',
      'grpc-go lock 256',
      'grpc-go get-512k 16',
      'grpc-go watch 1',
    ]);
  });

  it('generates values of the stated size', () => {
    assert.match(textValue(1_024), /^[a-z]{1024}$/);
    for (const bytes of [1_024, 65_536]) {
      const { length } = jsonValue(bytes);
      assert.ok(length > 0.9 * bytes && length < 1.05 * bytes, `${length} of ${bytes} bytes`);
    }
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

  it('escapes pipes in Markdown cells', () => {
    const table = markdownTable([{ head: 'name', cell: String, isText: true }], ['a|b']);
    assert.equal(table, '| name |\n| ---- |\n| a\\|b |');
  });
});
