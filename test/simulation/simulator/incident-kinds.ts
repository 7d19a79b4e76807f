/**
 * Outages and mistakes beyond the faults that a cluster tolerates. Each function damages a healthy
 * cluster, and throws if the cluster misbehaves before the operator arrives.
 *
 * One situation is exempt, because no node can detect it: an old copy whose only witness is down before it has
 * refused the copy. A reverted process serves from its first instant, so then every peer has seen a later mark.
 */
import assert from 'node:assert/strict';
import { reached } from '../../../src/base/rare-paths.ts';
import { dataPath } from '../../support/disk/simulated-disk.ts';
import type { SeededRandom } from '../../support/simulated-time.ts';
import type { CallRecorder } from '../../support/workloads/call-recorder.ts';
import { AdvisedOperator, textOf } from './advised-operator.ts';
import { takeSnapshots } from './backups.ts';
import { fastClockProblems } from './fast-clocks.ts';
import { keyOnToken } from './key-on-token.ts';
import { levelProblems } from './level-checks.ts';
import { OperatedCluster } from './operated-cluster.ts';
import { placeSnapshots } from './restores.ts';

interface Scene {
  readonly cluster: OperatedCluster;
  readonly operator: AdvisedOperator;
  readonly random: SeededRandom;
  readonly recorder: CallRecorder;
  /** All nodes in random order. The last one always keeps its data. */
  readonly nodes: readonly string[];
}

type Damage = 'stop' | 'unmount' | 'disk' | 'machine';

/** Longer than the startup window and than a ZooKeeper session. */
const settleMs = 16_000;

export const incidents = {
  'lost majority': (scene: Scene) =>
    outage(scene, Math.ceil(scene.nodes.length / 2), ['stop', 'unmount', 'disk', 'machine']),
  'two lost disks': (scene: Scene) => outage(scene, 2, ['disk', 'disk', 'machine']),
  'full stop': fullStop,
  'old disk': (scene: Scene) => rollBack(scene, false),
  'reverted machine': (scene: Scene) => rollBack(scene, true),
  'aborted replacement': abortReplacement,
  'leave beside a lost node': leaveBesideLostNode,
  'returning node': returnAfterReinstall,
  'second cluster': startSecondCluster,
  'restore drill': restoreBesideOriginal,
  'two fast clocks': startWithFastClocks,
} as const;

export type Incident = keyof typeof incidents;

function damage({ cluster, operator }: Scene, node: string, kind: Damage): void {
  operator.note(`damage ${node}: ${kind}`);
  cluster.kill(node);
  if (kind === 'unmount') cluster.disk(node).unmount();
  if (kind !== 'disk' && kind !== 'machine') return;
  cluster.disk(node).wipe();
  cluster.disk(node).omitFlag();
  operator.lostDisks.add(node);
  if (kind === 'machine') operator.lostMachines.add(node);
}

async function outage(scene: Scene, count: number, kinds: readonly Damage[]): Promise<void> {
  const { cluster, nodes, operator, random } = scene;
  for (const node of nodes.slice(0, count)) {
    const kind = random.pick(kinds);
    damage(scene, node, kind);
    // A service manager restarts the node, whatever its directory holds.
    if (['unmount', 'disk'].includes(kind) && random.fraction() < 0.5) operator.start(node);
  }
  await cluster.time.advance(4_000);
  assert.deepEqual(await levelProblems(cluster, false), []);
}

async function fullStop(scene: Scene): Promise<void> {
  const { cluster, nodes, operator, random } = scene;
  const returning = nodes.slice(-random.pick([1, 1, 2, nodes.length - 1]));
  const hasRebooted = random.fraction() < 0.4;
  for (const node of nodes) {
    const kind = random.pick<Damage>(['stop', 'stop', 'stop', 'unmount', 'disk', 'machine']);
    damage(scene, node, returning.includes(node) ? 'stop' : kind);
  }
  if (hasRebooted) cluster.time.bootId = 'second';
  await cluster.time.advance(random.below(20_000));
  for (const node of returning) operator.start(node);
  await cluster.time.advance(4_000);
  assert.ok(returning.every((node) => cluster.isReady(node)));
  assert.deepEqual(await levelProblems(cluster, hasRebooted), []);
}

/** Puts a node back to a copy that lacks writes which one peer has missed too, and reads through that peer. */
async function rollBack(scene: Scene, withMemory: boolean): Promise<void> {
  const { cluster, operator, random, recorder } = scene;
  const { network, ring, time } = cluster;
  const token = random.below(256);
  const [node = '', lagging = ''] = scene.nodes.filter((name) => ring.holds(name, token));
  const copy = cluster.disk(node).copyFolder(dataPath);
  const incarnation = cluster.engine(lagging).parts.links.linkTo(node)?.welcome?.incarnation;
  if (!withMemory && random.fraction() < 0.7) cluster.kill(lagging, 'cached');
  if (withMemory || random.fraction() < 0.4) cluster.markData(node);
  await time.advance(2_000);
  network.isolate(lagging);
  await time.advance(6_000);
  const keys = Array.from({ length: 40 }, (_, index) => keyOnToken(ring, token, `late${index}`));
  const call = (by: string, kind: 'get' | 'put', key: Uint8Array) =>
    recorder.call({ by, key, kind, timeoutMs: 2_000 });
  await time.settle(Promise.all(keys.map((key) => call(node, 'put', key))));
  // A heartbeat reports the writes.
  await time.advance(1_000);
  damage(scene, node, 'disk');
  operator.note(`put back an old copy of ${node}`);
  cluster.disk(node).putBack(copy);
  network.heal();
  if (!cluster.isUp(lagging)) operator.start(lagging);
  // Reads prefer the nearest replica.
  const { delayMs } = network;
  network.delayMs = (from, to) => (from === node || to === node ? 1 : 40);
  await time.advance(4_000);
  if (withMemory) cluster.nextIncarnation = incarnation;
  // A refused node exits only after it has waited for ZooKeeper.
  if (cluster.zookeeper !== undefined) cluster.zookeeper.serverOf(node).state = 'mute';
  operator.start(node);
  const reads = keys.map((key, index) =>
    time.sleep(index ** 2).then(() => call(lagging, 'get', key)),
  );
  await time.settle(Promise.all([...reads, time.sleep(4_000)]));
  assert.match(cluster.exitMessages.get(node) ?? 'it is accepted', /old copy/);
  network.delayMs = delayMs;
  cluster.zookeeper?.heal();
  if (random.fraction() < 0.5) return;
  operator.note(`restart ${node} while it reaches only ${lagging}`);
  for (const other of cluster.names) if (other !== lagging) network.cut(node, other);
  for (const other of cluster.names) if (other !== lagging) network.cut(other, node);
  operator.start(node);
  await time.advance(settleMs);
  await time.settle(Promise.all(keys.map((key) => call(lagging, 'get', key))));
  assert.match(cluster.exitMessages.get(node) ?? 'it is accepted at a restart', /old copy/);
  network.heal();
}

async function abortReplacement(scene: Scene): Promise<void> {
  const { cluster, nodes, operator, random } = scene;
  const { time } = cluster;
  const [replaced = '', by = ''] = nodes;
  damage(scene, replaced, 'machine');
  const node = await operator.startNewNode();
  await operator.ring(by, 'replace', { replaced, node });
  const epoch = cluster.ring.epoch + random.pick([0, 1, 2, 2, 2]);
  await time.until(() => cluster.ring.epoch >= epoch, 60_000, 5);
  if (random.fraction() < 0.3) damage(scene, node, 'machine');
  await operator.ring(by, 'abort');
  await time.advance(settleMs);
  const status = await time.settle(cluster.status(by));
  if (status.ringChange !== undefined) assert.match(textOf(status), /is blocked until/);
}

/** A crash leaves the leaver with dirty tokens, whose repair would need the lost node. */
async function leaveBesideLostNode(scene: Scene): Promise<void> {
  const { cluster, nodes, operator } = scene;
  const [lost = '', replaced = '', by = ''] = nodes;
  damage(scene, lost, 'machine');
  operator.start(replaced);
  const node = await operator.startNewNode();
  await operator.ring(by, 'replace', { replaced, node, without: lost });
  await cluster.time.until(() => !cluster.ring.nodes.includes(replaced), 120_000, 200);
  cluster.retire(replaced);
}

/** A removed node returns with its old directory, after a peer has left and joined with an empty one. */
async function returnAfterReinstall({ cluster, nodes, operator, random }: Scene): Promise<void> {
  const [removed = '', reinstalled = '', by = ''] = nodes;
  const isLost = random.fraction() < 0.5;
  await operator.changeRing(by, 'join', { node: await operator.startNewNode() });
  if (isLost) cluster.kill(removed);
  await cluster.time.advance(4_000);
  await operator.changeRing(by, 'leave', { node: removed, without: isLost ? removed : '' });
  cluster.kill(removed);
  await operator.reinstall(by, reinstalled);
  reached('ring: removed node returns with its directory');
  operator.start(removed, true);
  await cluster.time.advance(settleMs);
  assert.deepEqual([...cluster.exitMessages], []);
  if (random.fraction() < 0.5) await operator.changeRing(by, 'join', { node: removed });
}

/** Other machines with the same node names and ZooKeeper root. */
function clusterBeside({ cluster, nodes, random }: Scene): OperatedCluster {
  const { partitioner, replicationFactor } = cluster.ring;
  const options = { partitioner, replicationFactor, nodes: nodes.length, seed: random.below(1e9) };
  return new OperatedCluster({ ...options, beside: cluster });
}

/** Starts an empty cluster with the same node names under the same ZooKeeper root. */
async function startSecondCluster(scene: Scene): Promise<void> {
  const { cluster, nodes, operator, random } = scene;
  const { time } = cluster;
  const staging = clusterBeside(scene);
  const colleague = new AdvisedOperator(staging, random);
  const startStaging = () => {
    operator.note(`start a second cluster under ${staging.zookeeperRoot}`);
    for (const node of nodes) colleague.start(node);
    return time.advance(settleMs);
  };
  const stopped = nodes.slice(0, random.pick([0, 1, nodes.length - 1, nodes.length]));
  for (const node of stopped) damage(scene, node, 'stop');
  await time.advance(random.below(12_000));
  await startStaging();
  for (const node of nodes) if (random.fraction() < 0.8) damage(scene, node, 'stop');
  await (random.fraction() < 0.5 ? startStaging() : time.advance(settleMs));
  assert.deepEqual(staging.joined, [], 'a second cluster has taken the root');
  assert.match(textOf(await time.settle(staging.status(random.pick(nodes)))), /another root/);
  staging.zookeeperRoot = '/staging';
  await startStaging();
  assert.equal(staging.registered.length, nodes.length, 'the second cluster did not start');
  for (const node of nodes) staging.kill(node);
}

/** Restores snapshots on other machines, under the ZooKeeper root of the running or stopped original. */
async function restoreBesideOriginal(scene: Scene): Promise<void> {
  const { cluster, nodes, operator, random } = scene;
  const { time } = cluster;
  const snapshots = (await time.settle(takeSnapshots(cluster))) ?? assert.fail('no snapshots');
  const copy = clusterBeside(scene);
  const missing = random.fraction() < 0.3 ? random.pick(nodes) : undefined;
  placeSnapshots(copy, { addresses: cluster.ring.addresses, snapshots }, missing);
  const stopped = nodes.slice(0, random.pick([0, 1, nodes.length - 1, nodes.length]));
  for (const node of stopped) damage(scene, node, 'stop');
  await time.advance(random.below(12_000));
  const colleague = new AdvisedOperator(copy, random);
  const startCopy = () => {
    operator.note(`start a restored copy under ${copy.zookeeperRoot}`);
    for (const node of nodes) colleague.start(node);
    return time.advance(settleMs);
  };
  for (let starts = random.pick([1, 2]); starts > 0; starts--) {
    await startCopy();
    assert.deepEqual(copy.registered, [], 'a restored copy has taken the root');
    assert.deepEqual(cluster.registered, cluster.joined, 'the original has lost its root');
  }
  assert.match([...copy.exitMessages.values()].join(), /use another root/);
  copy.zookeeperRoot = '/drill';
  await startCopy();
  assert.equal(copy.registered.length, nodes.length, 'the restored copy did not start');
  for (const node of nodes) copy.kill(node);
}

async function startWithFastClocks({ cluster, nodes, operator, random }: Scene): Promise<void> {
  const pair = nodes.slice(0, 2);
  const aheadMs = random.pick([60_000, 7_200_000, 400 * 86_400_000]);
  const restarts = random.fraction() < 0.5;
  operator.note(`start ${pair.join(', ')} ${restarts ? 'twice' : 'once'}, ${aheadMs} ms ahead`);
  assert.deepEqual(await fastClockProblems(cluster, { pair, aheadMs, restarts }), []);
  operator.note('correct the clocks');
  operator.expectedWarning = /^clocks were set back/;
  for (const node of pair) cluster.host(node).skewMs = 0;
}
