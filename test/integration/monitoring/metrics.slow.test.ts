/**
 * A node's Prometheus metrics, and the alerts and Grafana dashboard in deploy/. Additional checks
 * run if promtool is installed.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { QuorateClient } from '../../../src/client/index.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import { QuorateNode } from '../../../src/server/node/quorate-node.ts';
import { CertificateFolder } from '../../../src/tls/certificate-folder.ts';
import { freePorts, runCli, temporaryFolder, until } from '../../support/processes.ts';
import { skipWithoutLinux, skipWithoutTool } from '../../support/requirements.ts';

const root = fileURLToPath(new URL('../../../..', import.meta.url));
const alerts = 'deploy/prometheus/alerts.yml';
const alertsTest = 'test/fixtures/alerts-test.yml';
const board = 'deploy/grafana/quorate.json';
const skip = skipWithoutTool('promtool');

/** Runs promtool in the repository root. @returns its diagnostics. */
function promtool(args: readonly string[], input?: string): string {
  const { status, stdout, stderr } = spawnSync('promtool', args, {
    cwd: root,
    input,
    encoding: 'utf8',
  });
  // promtool exits with 3 for lint warnings and 1 for parse errors.
  return status === 0 ? stderr : `${stdout}${stderr}`;
}

interface Scrape {
  /** The type of each metric, by its name. */
  readonly types: ReadonlyMap<string, string>;
  /** The value of each series, by its name and labels as they are written. */
  readonly series: ReadonlyMap<string, number>;
}

/** Reads the text format strictly: each series once, below the type of its metric. */
function parseScrape(text: string): Scrape {
  assert.ok(text.endsWith('\n'));
  const types = new Map<string, string>();
  const series = new Map<string, number>();
  let current = '';
  for (const line of text.split('\n').slice(0, -1)) {
    const [, name = '', type = ''] = /^# TYPE (\w+) (counter|gauge|histogram)$/.exec(line) ?? [];
    if (type !== '') {
      assert.ok(!types.has(name), `${name} comes twice`);
      types.set(name, type);
      current = name;
    } else if (!/^# HELP \w+ [A-Z].*\.$/.test(line)) {
      const pattern = /^(\w+)(\{(?:[a-z_]+="(?:[^"\\]|\\[\\"n])*",?)+\})? (-?[\d.e+-]+|\+Inf|NaN)$/;
      const [, metric = '', labels = '', value] = pattern.exec(line) ?? assert.fail(line);
      const isPart = types.get(current) === 'histogram' && /_(bucket|sum|count)$/.test(metric);
      assert.equal(isPart ? metric.replace(/_[a-z]+$/, '') : metric, current);
      assert.ok(!series.has(`${metric}${labels}`), `${line} comes twice`);
      series.set(`${metric}${labels}`, Number(value));
    }
  }
  return { types, series };
}

/** Extracts Quorate and standard process metric names from PromQL expressions. */
function metricsIn(expressions: string): readonly string[] {
  const names = expressions.matchAll(/\b(?:quorate|grpc|process|nodejs)_\w+/g);
  return [...new Set([...names].map(([name]) => name))];
}

/** The metric names that have no series in the scrape. */
function unknownMetrics(names: readonly string[], { series }: Scrape): readonly string[] {
  const known = new Set([...series.keys()].map((key) => key.replace(/\{.*/s, '')));
  return names.filter((name) => !known.has(name));
}

describe('the metrics of a node', () => {
  const folder = temporaryFolder();
  const nodes: QuorateNode[] = [];
  /** What Prometheus gets from a node. */
  const text = async (node = nodes[0]) => {
    const response = await fetch(`http://${node?.address}/metrics`);
    assert.equal(response.headers.get('content-type'), 'text/plain; version=0.0.4; charset=utf-8');
    return response.text();
  };
  const scrape = async (node?: QuorateNode) => parseScrape(await text(node));

  before(async () => {
    const ports = await freePorts(2);
    const replicas = ports.map((port, index) => {
      return { name: `replica${index}`, host: '127.0.0.1', port };
    });
    const components = { clock: new SystemClock(), random: new SystemRandom() };
    const certificates = new CertificateFolder(components, folder.path, 'quorate');
    certificates.complete(replicas, []);
    for (const { name: node } of replicas) {
      const dataDirectory = join(folder.path, node);
      // Enable TLS so that the certificate expiry metric is exported.
      const tls = { certificate: certificates.pathOf('node', node), isRequired: false };
      const options = { node, replicas, mode: 'BOTH', dataDirectory, tls } as const;
      nodes.push(await QuorateNode.open({ logger: silentLogger }, options));
    }
    await Promise.all(nodes.map((node) => node.start()));
  });

  after(async () => {
    await Promise.all(nodes.map((node) => node.stop()));
    folder.remove();
  });

  it('count each unary or pipelined call once', async () => {
    const address = nodes[0]?.address ?? '';
    const counted = 'quorate_requests_total{method="Put",level="QUORUM",outcome="OK"}';
    const { code } = await runCli(['put', 'alone', '1', '-s', address]);
    assert.equal(code, 0);
    await using client = await QuorateClient.connect(`quorate://${address}`);
    await Promise.all(Array.from({ length: 50 }, (_, key) => client.put(key, 'together')));
    const both = await Promise.all(nodes.map(scrape));
    const puts = both.map(({ series }) => series.get(counted) ?? 0);
    assert.equal(
      puts.reduce((total, count) => total + count, 0),
      51,
    );
    const { series } = both[0] ?? assert.fail();
    const labels = 'grpc_type="unary",grpc_service="quorate.v1.KeyValueService",grpc_method="Put"';
    assert.equal(series.get(`grpc_server_started_total{${labels}}`), puts[0]);
    assert.equal(series.get(`grpc_server_handled_total{${labels},grpc_code="OK"}`), puts[0]);
    assert.equal(series.get(`grpc_server_handling_seconds_count{${labels}}`), puts[0]);
  });

  it('do not count a scrape as a call', async () => {
    const started = async () =>
      [...(await scrape()).series].filter(([key]) => key.startsWith('grpc_server_started_total'));
    assert.deepEqual(await started(), await started());
  });

  it('report garbage collections and event loop delay', async () => {
    // The node runs in this process, and starts monitoring on the first scrape.
    await scrape();
    const value = async (name: string) => (await scrape()).series.get(name) ?? 0;
    await until('the event loop is 100 ms late', async () => {
      await sleep(60);
      const endMs = performance.now() + 150;
      while (performance.now() < endMs);
      await sleep(60);
      return (await value('nodejs_eventloop_lag_max_seconds')) > 0.1;
    });
    await until('a collection of garbage', async () => {
      JSON.parse(JSON.stringify(Array.from({ length: 200_000 }, (_, index) => ({ index }))));
      return (await value('nodejs_gc_duration_seconds_count{kind="minor"}')) > 0;
    });
  });

  // An alert uses the file descriptor metrics, which come from /proc.
  it('include every metric used by the alerts and the Grafana dashboard', {
    skip: skipWithoutLinux,
  }, async () => {
    const expressions = readFileSync(join(root, alerts), 'utf8').replace(/^ *#.*/gm, '');
    const { panels } = JSON.parse(readFileSync(join(root, board), 'utf8')) as {
      readonly panels: readonly { readonly targets: readonly { readonly expr: string }[] }[];
    };
    const shown = panels.flatMap(({ targets }) => targets.map(({ expr }) => expr)).join('\n');
    const found = await scrape();
    assert.ok(metricsIn(expressions).length > 12 && metricsIn(shown).length > 10);
    assert.deepEqual(unknownMetrics(metricsIn(`${expressions}\n${shown}`), found), []);
    // The check must detect a renamed metric.
    assert.deepEqual(unknownMetrics(metricsIn('rate(quorate_renamed_total[5m])'), found), [
      'quorate_renamed_total',
    ]);
  });

  it('have alerts that each include an action and a test', () => {
    const [rules = '', tried = ''] = [alerts, alertsTest].map((path) => {
      return readFileSync(join(root, path), 'utf8');
    });
    const named = (pattern: RegExp, text: string) =>
      [...new Set([...text.matchAll(pattern)].map(([, name]) => name))].sort();
    const each = /- alert: (\w+)\n(?: {8}.*\n)*? {10}summary: .+\n {10}action: .+\.\n/g;
    assert.deepEqual(named(each, rules), named(/alert: (\w+)/g, rules));
    assert.deepEqual(named(/alertname: (\w+)/g, tried), named(/alert: (\w+)/g, rules));
  });

  it('pass promtool validation', { skip }, async () => {
    assert.equal(promtool(['check', 'metrics'], await text()), '');
    assert.match(promtool(['check', 'metrics'], 'quorate_ready yes\n'), /error/);
  });

  it('trigger exactly the expected alerts', { skip }, () => {
    assert.equal(promtool(['check', 'config', 'deploy/prometheus/prometheus.yml']), '');
    assert.equal(promtool(['test', 'rules', alertsTest]), '');
    assert.equal(promtool(['test', 'rules', 'test/fixtures/backup-alerts-test.yml']), '');
  });
});

it('counts nodes that left service discovery as down in Grafana', { skip }, (context) => {
  const folder = temporaryFolder();
  context.after(() => folder.remove());
  const [nodesDown] = JSON.parse(readFileSync(join(root, board), 'utf8')).panels;
  const expr = nodesDown.targets[0].expr.replaceAll('$job', 'quorate');
  const states = [
    [1, 1],
    [0, 1],
    [1, 0],
    [0, 0],
  ] as const;
  const tests = states.map(([peerUp, targetUp]) => ({
    input_series: [
      { series: 'up{job="quorate"}', values: '1' },
      { series: 'quorate_info{job="quorate",node="a"}', values: '1' },
      { series: 'quorate_peer_up{job="quorate",peer="b"}', values: String(peerUp) },
      { series: 'up{job="quorate",instance="c"}', values: String(targetUp) },
      { series: 'quorate_peer_up{job="quorate",peer="c"}', values: String(targetUp) },
    ],
    promql_expr_test: [{ expr, exp_samples: [{ labels: '{}', value: 2 - peerUp - targetUp }] }],
  }));
  const path = join(folder.path, 'test.yml');
  writeFileSync(path, JSON.stringify({ tests }));
  assert.equal(promtool(['test', 'rules', path]), '');
});
