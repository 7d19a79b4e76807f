import {
  type DescribeClusterResponse,
  DescribeClusterResponse_ClockVerdict,
  type NodeDescription,
  NodeDescription_Liveness,
} from '../../../../generated/quorate/v1/cluster.ts';
import { consistencyLevels } from '../../../model/consistency-level.ts';
import { type NodeHealth, requestKinds, storageProblems } from '../../../model/node-health.ts';
import { durationToMs, timestampToMs } from '../../../wire/version-proto.ts';
import { programVersion } from '../../process/program-version.ts';
import { warningKinds } from '../../status/warning.ts';
import type { EngineService, EngineStats } from '../request/engine.ts';
import type { PrometheusText, Sample } from './prometheus-text.ts';

const context = { timeoutMs: 1_000 };

/** Writes the metrics of the node, its peers and its repair backlog. */
export async function writeEngine(text: PrometheusText, engine: EngineService): Promise<void> {
  const { handlers, health } = engine;
  const [cluster, hints, stats] = await Promise.all([
    handlers.describeCluster({}, context),
    handlers.listHints({}, context),
    engine.stats(),
  ]);
  const version = programVersion();
  const { node, clusterName, storage, mode, membership } = cluster;
  text.gauge('quorate_info', 'Version and configuration of this node.', [
    [1, { version, node, cluster: clusterName, storage, mode, membership }],
  ]);
  text.gauge('quorate_ready', 'Whether the node accepts requests.', [[health.isReady]]);
  text.gauge('quorate_membership_current', 'Whether ZooKeeper, if configured, is reachable.', [
    [health.isMembershipCurrent],
  ]);
  text.gauge(
    'quorate_keys',
    'Keys that the node holds, including tombstones. Each transaction leaves one.',
    [[Number(cluster.entries)]],
  );
  writeIntegrity(text, cluster);
  text.gauge(
    'quorate_rebuilding',
    'Whether the node is rebuilding lost data from other replicas.',
    [[cluster.rebuild !== undefined]],
  );
  const isSkewed = cluster.clock === DescribeClusterResponse_ClockVerdict.APART;
  text.gauge('quorate_clock_apart', 'Whether the node rejects writes because of clock skew.', [
    [isSkewed],
  ]);
  writePeers(
    text,
    cluster.nodes.filter(({ name }) => name !== node),
  );
  // The targets may include this node, for writes that its own replica may be missing.
  const targets = hints.targets.map((target) => ({ ...target, labels: { peer: target.node } }));
  const perTarget = (read: (target: (typeof targets)[number]) => number | undefined) =>
    targets.map((target): Sample => [read(target), target.labels]);
  text.gauge(
    'quorate_hints',
    'Hints (missed writes) stored on this node for a peer.',
    perTarget(({ count }) => Number(count)),
  );
  text.gauge(
    'quorate_hint_bytes',
    'Size of the hints stored for a peer.',
    perTarget(({ bytes }) => Number(bytes)),
  );
  text.gauge(
    'quorate_hint_age_seconds',
    'Age of the oldest hint stored for a peer.',
    perTarget(({ oldestAge }) => (durationToMs(oldestAge) ?? 0) / 1_000),
  );
  text.counter(
    'quorate_hints_dropped_total',
    'Hints that were dropped or unreadable; their tokens are streamed to the peer instead.',
    perTarget(({ dropped }) => Number(dropped)),
  );
  text.gauge(
    'quorate_dirty_tokens',
    'Tokens, out of 256, for which a peer may be missing writes until they are repaired.',
    perTarget(({ dirtyTokens }) => dirtyTokens.length),
  );
  writeStats(text, stats);
  writeTransactions(text, stats);
  writeZones(text, cluster);
  writeWarnings(text, cluster);
  writeHealth(text, engine, cluster.nodes.find(({ name }) => name === node)?.health);
}

function writeWarnings(text: PrometheusText, cluster: DescribeClusterResponse): void {
  text.gauge(
    'quorate_warning',
    'Whether `quorate status` on this node shows a warning of this kind, about any node.',
    warningKinds.map((kind): Sample => [cluster.warningKinds.includes(kind), { kind }]),
  );
}

function writeIntegrity(text: PrometheusText, cluster: DescribeClusterResponse): void {
  text.gauge('quorate_damaged_keys', 'Keys with corrupt local records that await repair.', [
    [Number(cluster.damagedKeys)],
  ]);
  const scrubMs = timestampToMs(cluster.lastScrubTime);
  text.gauge(
    'quorate_last_scrub_timestamp_seconds',
    'When the last scrub of all records completed.',
    [[scrubMs && scrubMs / 1_000]],
  );
  const comparisonMs = timestampToMs(cluster.lastComparisonTime);
  text.gauge(
    'quorate_last_comparison_timestamp_seconds',
    'When the node last completed anti-entropy with every other replica.',
    [[comparisonMs && comparisonMs / 1_000]],
  );
  const staleKeysMax = Math.max(0, ...cluster.nodes.map(({ mayLack }) => Number(mayLack)));
  text.gauge(
    'quorate_lacking_keys_max',
    'Known upper bound on the number of stale or missing keys on any one replica. Without hinted handoff, missed writes are not counted.',
    [[staleKeysMax]],
  );
}

function writePeers(text: PrometheusText, peers: readonly NodeDescription[]): void {
  const perPeer = (read: (peer: NodeDescription) => number | boolean | undefined) =>
    peers.map((peer): Sample => [read(peer), { peer: peer.name }]);
  const seconds = (ms: number | undefined) => ms && ms / 1_000;
  text.gauge(
    'quorate_peer_info',
    'The version that a peer last announced.',
    peers.map(({ name, version = 'unknown' }): Sample => [1, { peer: name, version }]),
  );
  text.gauge(
    'quorate_peer_up',
    'Whether a peer is reachable from this node.',
    perPeer(({ liveness }) => liveness === NodeDescription_Liveness.UP),
  );
  text.gauge(
    'quorate_peer_round_trip_seconds',
    'Round-trip time of the last ping to a peer.',
    perPeer(({ roundTripMilliseconds }) => seconds(roundTripMilliseconds)),
  );
  text.gauge(
    'quorate_peer_clock_ahead_seconds',
    'Clock offset of a peer; positive if it is ahead of this node.',
    perPeer(({ clockAheadMilliseconds }) => seconds(clockAheadMilliseconds)),
  );
}

function writeStats(text: PrometheusText, stats: EngineStats): void {
  text.gauge('quorate_requests_in_flight', 'Requests that the node is coordinating.', [
    [stats.requestsInFlight],
  ]);
  text.gauge('quorate_watches', 'Active client watches.', [[stats.watches]]);
  text.counter(
    'quorate_write_backs_total',
    'Records that reads wrote back to replicas before responding.',
    [[stats.writeBacks]],
  );
  text.counter('quorate_read_repairs_total', 'Records sent to stale replicas by read repair.', [
    [stats.readRepairs],
  ]);
  text.counter(
    'quorate_read_repairs_dropped_total',
    'Keys that read repair could not send to a stale replica (`repair`) or compare with a replica (`comparison`).',
    Object.entries(stats.droppedReadRepairs).map(([kind, count]): Sample => [count, { kind }]),
  );
  text.counter(
    'quorate_lost_backlogs_total',
    'Times that the node marked tokens dirty because a crash, a rebuild or a lost node may have lost hints.',
    [[stats.lostBacklogs]],
  );
  const { disk } = stats;
  text.gauge('quorate_disk_full', 'Whether the node rejects writes because its disk is full.', [
    [!stats.takesWrites],
  ]);
  text.gauge('quorate_disk_data_bytes', 'Size of the data file.', [[disk?.dataBytes]]);
  text.gauge(
    'quorate_disk_reclaimable_bytes',
    'Free pages in the data file, which new data reuses and `quorate compact` removes.',
    [[disk?.reclaimableBytes]],
  );
  text.gauge('quorate_disk_free_bytes', 'Free space on the data file system.', [[disk?.freeBytes]]);
  text.gauge('quorate_disk_size_bytes', 'Size of the data file system.', [[disk?.sizeBytes]]);
  text.histogram(
    'quorate_disk_commit_duration_seconds',
    'Time to make a group of writes durable.',
    disk === undefined ? [] : [[disk.commits]],
  );
}

function writeTransactions(text: PrometheusText, { transactions }: EngineStats): void {
  text.gauge('quorate_transaction_intents', 'Intents of unfinished transactions on this node.', [
    [transactions.intents],
  ]);
  text.counter(
    'quorate_transaction_restarts_total',
    'Times that a transaction coordinated by this node started again, usually after a conflict.',
    [[transactions.restarts]],
  );
  text.counter(
    'quorate_transactions_recovered_total',
    'Transactions that this node aborted or completed because their coordinator failed or was slow.',
    [[transactions.recovered]],
  );
  text.gauge(
    'quorate_transaction_blocked_seconds',
    'Age of the oldest intent whose recovery fails, so that its key is blocked; 0 if there is none. `quorate status` names the cause.',
    [[transactions.blockedMs / 1_000]],
  );
}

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

/** Writes the health that status and `/readyz?consistency=` report for this node. */
function writeHealth(
  text: PrometheusText,
  engine: Pick<EngineService, 'health' | 'unavailability'>,
  health: NodeHealth | undefined,
): void {
  text.gauge(
    'quorate_level_available',
    'Whether this node can serve every key at a consistency level.',
    consistencyLevels.map(
      (level): Sample => [engine.health.isReady && !engine.unavailability(level), { level }],
    ),
  );
  text.gauge(
    'quorate_requests_failing',
    'Whether a kind of request cannot succeed at QUORUM, or failed in the last 10 seconds.',
    requestKinds.map(
      (kind): Sample => [health?.failing.some((each) => each.kind === kind), { kind }],
    ),
  );
  text.gauge(
    'quorate_storage_unhealthy',
    'Whether the disk is stalled, very slow, read-only or failing, or the data files were deleted or replaced.',
    storageProblems.map((problem): Sample => [health?.storageProblem === problem, { problem }]),
  );
  text.gauge(
    'quorate_tombstone_gc_overdue_seconds',
    'How long tombstone GC has been blocked; 0 unless it is overdue. `quorate status` names the cause.',
    [[(health?.gcOverdueMs ?? 0) / 1_000]],
  );
  text.gauge(
    'quorate_version_clock_lead_seconds',
    'How far new versions are ahead of the wall clock, after clocks were set back.',
    [[health && health.versionLeadMs / 1_000]],
  );
}
