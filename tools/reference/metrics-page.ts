/** Renders the metrics reference from a scrape of an in-process cluster. */
import { DescribeClusterResponse } from '../../generated/quorate/v1/cluster.ts';
import { writeZones } from '../../src/server/api/metrics/engine-metrics.ts';
import { PrometheusText } from '../../src/server/api/metrics/prometheus-text.ts';
import { TestCluster } from '../../src/testing/index.ts';
import { code, page, table } from './markdown.ts';

export async function metricsPage(): Promise<string> {
  // A test cluster has no zones.
  const zones = new PrometheusText();
  writeZones(zones, DescribeClusterResponse.fromPartial({ toleratesZoneFailure: true }));
  const text = `${await scrape()}${zones}`;
  const rows = [
    ...text.matchAll(/^# HELP ((?:quorate|grpc)_\w+) (.*)\n# TYPE \w+ (\w+)\n(?:\w+\{(.*)\})?/gm),
  ].map(([, name = '', help = '', type = '', pairs = '']) => {
    const labels = (pairs.match(/\w+(?==")/g) ?? []).filter((label) => label !== 'le');
    return [code(name), type, labels.map(code).join(', '), help];
  });
  return page('Metrics', 'src/server/api/metrics', [
    'Each node serves these at `/metrics`, along with the standard `process_*` and `nodejs_*` metrics. ' +
      'Boolean gauges are 0 or 1. Series that do not apply, such as certificate expiry without TLS, are omitted. ' +
      'See [monitoring](../operate/monitor.md) for alerts and dashboards.',
    table(['Metric', 'Type', 'Labels', 'Description'], rows.sort()),
  ]);
}

/** Writes a key while a replica is down, so that the request and hint series exist. */
async function scrape(): Promise<string> {
  const cluster = await TestCluster.start({ nodes: 3 });
  try {
    await cluster.kill('replica2');
    const origin = `http://${/[\d.]+:\d+/.exec(cluster.connectionString)?.[0]}`;
    const response = await fetch(`${origin}/quorate.v1.KeyValueService/Put`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ key: 1, value: 'value' }),
    });
    const body = await response.text();
    if (!response.ok) throw new Error(`the sample write failed: ${body}`);
    return await (await fetch(`${origin}/metrics`)).text();
  } finally {
    await cluster.stop();
  }
}
