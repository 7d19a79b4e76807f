/** Checks that each kind of repair catches up a replica on its own. */
import { encodeText, formatHex } from '../../../src/base/bytes.ts';
import { reached } from '../../../src/base/rare-paths.ts';
import { isWithin } from '../../../src/model/key-range.ts';
import { keepsHints } from '../../../src/model/repair-mode.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { CallRecorder } from '../../support/workloads/call-recorder.ts';
import { differences } from './differences.ts';
import { Faults } from './faults.ts';
import type { Profile } from './profile.ts';
import type { ScaledCapacity } from './scaled-capacity.ts';

/** A replay starts within 1 s of a notification. Without one, it can take 10 s. */
const replayMsMax = 3_000;
/** A shorter silence may go unnoticed. Its hints then wait for the periodic pass, every 10 s. */
const noticedAfterMs = 2_100;
const periodicReplayMsMax = 12_000;
const convergeMsMax = 60_000;
const antiEntropyMs = 25 * 60 * 60_000;

/**
 * One node of a quiet cluster fails while keys are written, and returns. With hints, every holder
 * must start its replay at once. With read repair, the keys are read in one burst, which often exceeds its
 * limits. With neither, a day passes, so that anti-entropy runs. In each case the replicas must converge.
 *
 * @returns any violations.
 */
export async function probeMissedWrites(
  cluster: SimulatedCluster,
  seed: number,
  profile: Profile,
  capacity: ScaledCapacity,
): Promise<readonly string[]> {
  const { network, ring, time } = cluster;
  if (!profile.missedWrites || ring.nodes.length < 2) return [];
  const random = new SeededRandom(seed * 2 + 73);
  const recorder = new CallRecorder(cluster);
  const node = random.pick(ring.owners);
  const others = ring.nodes.filter((other) => other !== node);
  const keys = Array.from({ length: profile.missedWrites }, (_, index) =>
    encodeText(`${String.fromCharCode(random.below(128))}missed${index}`),
  );
  // A very slow frame would make a replica unreachable.
  network.delayMs = () => random.below(profile.delayMsMax + 1);
  const existing = new Set(keys.filter(() => random.fraction() < 0.5));
  const put = { by: node, kind: 'put', level: 'ALL', timeoutMs: 2_000 } as const;
  await time.settle(Promise.all([...existing].map((key) => recorder.call({ ...put, key }))));
  // A full disk leaves the links up, so that only ZooKeeper can announce the node's return.
  const mayFill = profile.hasZookeeper && keepsHints(profile.mode);
  const kind = random.pick(['kill', 'pause', 'isolate', mayFill ? 'full' : 'isolate'] as const);
  const durationMs = 1_000 + random.below(3_000);
  const absence = { atMs: 0, kind, node, other: '', durationMs, detail: 0 };
  // A coordinator that crashes has stored no hints for its latest writes.
  const crash = { ...absence, kind: 'kill', node: random.pick(others), durationMs: 200 } as const;
  const crashes = random.fraction() < 0.4 ? [{ ...crash, atMs: random.below(durationMs) }] : [];
  new Faults(cluster, []).schedule([absence, ...crashes]);
  const writes = keys.map(async (key) => {
    await time.sleep(random.below(durationMs));
    const by = random.pick(others);
    if (!cluster.isUp(by)) return;
    await recorder.call({
      by,
      key,
      kind: existing.has(key) ? random.pick(['put', 'delete'] as const) : 'put',
      level: 'ONE',
      timeoutMs: 500,
    });
  });
  await time.settle(Promise.all([...writes, time.sleep(durationMs + 1)]));
  await time.until(() => isConnected(cluster), convergeMsMax, 50);
  if (keepsHints(profile.mode)) {
    const isNoticed = kind === 'kill' || kind === 'full' || durationMs > noticedAfterMs;
    const limitMs = isNoticed ? replayMsMax : periodicReplayMsMax;
    const problems = await lateReplays(cluster, node, kind === 'full', limitMs);
    return [...problems, ...(await unconverged(cluster, keys, `${node} returned`))];
  }
  const created = keys.filter((key) => !existing.has(key));
  const omitted = await time.settle(omittedKeys(cluster, node, created));
  if (omitted.length > 0) return omitted;
  if (profile.mode === 'NONE') {
    time.skip(antiEntropyMs, 4_000);
    return unconverged(cluster, keys, 'anti-entropy was due');
  }
  capacity.limitReadRepair(random.pick([1, 64, 256, 1_024]));
  const level = random.pick(['ONE', 'QUORUM'] as const);
  const reads = keys.map(async (key) => {
    const by = random.pick(ring.nodes);
    const { outcome } = await recorder.call({ by, key, kind: 'get', level, timeoutMs: 2_000 });
    return outcome === 'ok' ? [key] : [];
  });
  const read = (await time.settle(Promise.all(reads))).flat();
  return unconverged(cluster, read, `a read at ${level}`);
}

/** Lists half of the key space through the returned node. A list repairs its keys, so it leaves the rest. */
async function omittedKeys(cluster: SimulatedCluster, node: string, keys: readonly Uint8Array[]) {
  const range = { start: new Uint8Array(), end: Uint8Array.of(64) };
  const isOnMajority = (key: Uint8Array) => {
    const replicas = cluster.replicasOf(key);
    const holders = replicas.filter((each) => cluster.engine(each).parts.storage.get(key));
    return holders.length > replicas.length / 2;
  };
  const missing = new Set(
    keys.filter((key) => isWithin(key, range) && isOnMajority(key)).map(formatHex),
  );
  const query = {
    range,
    level: 'QUORUM',
    limit: undefined,
    isKeysOnly: true,
    isReverse: false,
  } as const;
  for await (const page of cluster.engine(node).parts.coordinator.list(query))
    for (const { key } of page) missing.delete(formatHex(key));
  return [...missing].map((key) => `a list through ${node} omits ${key}, which a majority holds`);
}

/** Whether every node regards every replica as fully available. */
function isConnected(cluster: SimulatedCluster): boolean {
  const { nodes } = cluster.ring;
  const reaches = (node: string, peer: string) => {
    const { servesReads, takesWrites } = cluster.engine(node).parts.links.replicaStatusOf(peer);
    return servesReads && takesWrites;
  };
  return nodes.every((node) => cluster.isUp(node) && nodes.every((peer) => reaches(node, peer)));
}

/** One message for each node that delivers none of its hints for a target that has just returned. */
async function lateReplays(
  cluster: SimulatedCluster,
  target: string,
  registersAgain: boolean,
  limitMs: number,
) {
  const counts = cluster.ring.nodes.map(
    (holder) => [holder, cluster.hints(holder, target)] as const,
  );
  const waiting = () =>
    counts.filter(([holder, count]) => count > 0 && cluster.hints(holder, target) >= count);
  if (registersAgain && waiting().length > 0) {
    reached('hints: only ZooKeeper announces the target');
    cluster.zookeeper?.expire(target);
  }
  await cluster.time.until(() => waiting().length === 0, limitMs, 100).catch(() => undefined);
  return waiting().map(
    ([holder]) => `${holder} has replayed no hint ${limitMs} ms after ${target} returned`,
  );
}

async function unconverged(cluster: SimulatedCluster, keys: readonly Uint8Array[], event: string) {
  const stale = () => differences(cluster, keys);
  await cluster.time.until(() => stale().length === 0, convergeMsMax, 500).catch(() => undefined);
  const [first] = stale();
  if (first === undefined) return [];
  return [`${stale().length} keys differ ${convergeMsMax / 1_000} s after ${event}: ${first}`];
}
