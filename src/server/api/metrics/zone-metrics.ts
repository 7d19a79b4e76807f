import type { DescribeClusterResponse } from '../../../../generated/quorate/v1/cluster.ts';
import type { PrometheusText } from './prometheus-text.ts';

/** Writes the zone metrics; a ring without zones has none. */
export function writeZones(text: PrometheusText, cluster: DescribeClusterResponse): void {
  if (cluster.toleratesZoneFailure === undefined) return;
  text.gauge(
    'quorate_zone_failure_tolerated',
    'Whether every key would stay available at QUORUM if any one zone failed now.',
    [[cluster.toleratesZoneFailure]],
  );
  const zone = cluster.nodes.find(({ name }) => name === cluster.node)?.zone ?? '';
  text.gauge('quorate_zone_info', 'The availability zone of this node.', [[1, { zone }]]);
}
