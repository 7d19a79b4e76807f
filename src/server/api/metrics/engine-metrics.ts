import {
  type DescribeClusterResponse,
  DescribeClusterResponse_ClockVerdict,
  type NodeDescription,
  NodeDescription_Liveness,
} from '../../../../generated/quorate/v1/cluster.ts';
import { durationToMs, timestampToMs } from '../../../wire/version-proto.ts';
import { programVersion } from '../../process/program-version.ts';
import type { EngineService, EngineStats } from '../request/engine.ts';
import { writeHealth } from './health-metrics.ts';
import type { PrometheusText, Sample } from './prometheus-text.ts';
import { writeZones } from './zone-metrics.ts';

const context = { timeoutMs: 1_000 };

/** What the node knows of itself, of the others, and of what they may lack. */
export async function writeEngine(text: PrometheusText, engine: EngineService): Promise<void> {
  const { handlers, health } = engine;
  const [cluster, hints, numbers] = await Promise.all([
    handlers.describeCluster({}, context),
    handlers.listHints({}, context),
    engine.numbers(),
  ]);
  const version = programVersion();
  const { node, clusterName, storage, mode, membership } = cluster;
  text.gauge('quorate_info', 'What runs here.', [
    [1, { version, node, cluster: clusterName, storage, mode, membership }],
  ]);
  text.gauge('quorate_ready', 'Whether the node takes requests.', [[health.isReady]]);
  text.gauge('quorate_membership_current', 'Whether ZooKeeper, if there is one, can be reached.', [
    [health.isMembershipCurrent],
  ]);
  text.gauge('quorate_keys', 'Keys that the node holds, tombstones included.', [
    [Number(cluster.entries)],
  ]);
  writeCopies(text, cluster);
  text.gauge('quorate_rebuilding', 'Whether the node copies what a lost disk held.', [
    [cluster.rebuild !== undefined],
  ]);
  const isApart = cluster.clock === DescribeClusterResponse_ClockVerdict.APART;
  text.gauge('quorate_clock_apart', 'Whether the clock is so wrong that writes are refused.', [
    [isApart],
  ]);
  writePeers(
    text,
    cluster.nodes.filter(({ name }) => name !== node),
  );
  // Of itself a node knows only what it may lack.
  const targets = hints.targets.map((target) => ({ ...target, labels: { peer: target.node } }));
  const perTarget = (read: (target: (typeof targets)[number]) => number | undefined) =>
    targets.map((target): Sample => [read(target), target.labels]);
  text.gauge(
    'quorate_hints',
    'Writes that a node missed and that are kept here for it.',
    perTarget(({ count }) => Number(count)),
  );
  text.gauge(
    'quorate_hint_bytes',
    'Bytes of the writes that are kept for a node.',
    perTarget(({ bytes }) => Number(bytes)),
  );
  text.gauge(
    'quorate_hint_age_seconds',
    'How long the oldest write waits that is kept for a node.',
    perTarget(({ oldestAge }) => (durationToMs(oldestAge) ?? 0) / 1_000),
  );
  text.counter(
    'quorate_hints_dropped_total',
    'Kept writes that were given up for a limit; the tokens are copied instead.',
    perTarget(({ dropped }) => Number(dropped)),
  );
  text.gauge(
    'quorate_dirty_tokens',
    'Tokens, of 256, of which a node may lack writes until they are copied to it.',
    perTarget(({ dirtyTokens }) => dirtyTokens.length),
  );
  writeNumbers(text, numbers);
  writeZones(text, cluster);
  writeHealth(text, engine, cluster.nodes.find(({ name }) => name === node)?.health);
}

/** How good the copies of the keys are. */
function writeCopies(text: PrometheusText, cluster: DescribeClusterResponse): void {
  text.gauge('quorate_damaged_keys', 'Keys whose records are damaged here and not yet healed.', [
    [Number(cluster.damagedKeys)],
  ]);
  const scrubMs = timestampToMs(cluster.lastScrubTime);
  text.gauge('quorate_last_scrub_timestamp_seconds', 'When all records were last checked.', [
    [scrubMs && scrubMs / 1_000],
  ]);
  const comparisonMs = timestampToMs(cluster.lastComparisonTime);
  text.gauge(
    'quorate_last_comparison_timestamp_seconds',
    'When the node last compared all it holds with each other replica.',
    [[comparisonMs && comparisonMs / 1_000]],
  );
  const lacking = Math.max(0, ...cluster.nodes.map(({ mayLack }) => Number(mayLack)));
  text.gauge(
    'quorate_lacking_keys_max',
    'Of how many keys any replica may lack the newest value, at most, as far as is known.',
    [[lacking]],
  );
}

function writePeers(text: PrometheusText, peers: readonly NodeDescription[]): void {
  const perPeer = (read: (peer: NodeDescription) => number | boolean | undefined) =>
    peers.map((peer): Sample => [read(peer), { peer: peer.name }]);
  const seconds = (ms: number | undefined) => ms && ms / 1_000;
  text.gauge(
    'quorate_peer_info',
    'The version that another node last announced.',
    peers.map(({ name, version = 'unknown' }): Sample => [1, { peer: name, version }]),
  );
  text.gauge(
    'quorate_peer_up',
    'Whether another node can be reached from here.',
    perPeer(({ liveness }) => liveness === NodeDescription_Liveness.UP),
  );
  text.gauge(
    'quorate_peer_round_trip_seconds',
    'How long the last ping to another node took.',
    perPeer(({ roundTripMilliseconds }) => seconds(roundTripMilliseconds)),
  );
  text.gauge(
    'quorate_peer_clock_ahead_seconds',
    'How far the clock of another node is ahead of the one here.',
    perPeer(({ clockAheadMilliseconds }) => seconds(clockAheadMilliseconds)),
  );
}

function writeNumbers(text: PrometheusText, numbers: EngineStats): void {
  text.gauge('quorate_requests_in_flight', 'Requests that the node coordinates now.', [
    [numbers.requestsInFlight],
  ]);
  text.gauge('quorate_watches', 'Clients that watch keys now.', [[numbers.watches]]);
  text.counter(
    'quorate_write_backs_total',
    'Records that reads finished writing on other replicas before they answered.',
    [[numbers.writeBacks]],
  );
  text.counter(
    'quorate_read_repairs_total',
    'Records that were sent to replicas that a read had found behind.',
    [[numbers.readRepairs]],
  );
  const { disk } = numbers;
  text.gauge('quorate_disk_full', 'Whether the node takes no writes because its disk is full.', [
    [!numbers.takesWrites],
  ]);
  text.gauge('quorate_disk_data_bytes', 'Size of the data file.', [[disk?.dataBytes]]);
  text.gauge('quorate_disk_free_bytes', 'What the file system of the data has left.', [
    [disk?.freeBytes],
  ]);
  text.gauge('quorate_disk_size_bytes', 'Size of the file system of the data.', [
    [disk?.sizeBytes],
  ]);
  text.histogram(
    'quorate_disk_commit_duration_seconds',
    'How long the disk took to make a group of writes durable.',
    disk === undefined ? [] : [[disk.commits]],
  );
}
