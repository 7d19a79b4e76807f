import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decisionKeyOf } from '../../../../src/model/decision-key.ts';
import { AddressBook } from '../../../../src/server/handlers/address-book.ts';
import { enableTransactions } from '../../../../src/server/handlers/enable-transactions.ts';
import { AddressPublisher } from '../../../../src/server/node/joining/address-publisher.ts';
import { JoinAdmission } from '../../../../src/server/node/joining/join-admission.ts';
import { joinRequestOf } from '../../../../src/server/node/joining/joining.ts';
import { addressOf, SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';
import { SimulatedHost } from '../../../support/simulated-time.ts';
import { OperatedCluster } from '../../simulator/operated-cluster.ts';
import { fastGc, first, holders, outsider, putBoth, Scene } from './scene.ts';

const upgraded = { hasTransactions: false };

function enable({ cluster, time }: Scene): Promise<void> {
  const { context, parts } = cluster.engine('replica0');
  return time.settle(enableTransactions({ ...context, ...parts }));
}

function enabledNodes({ cluster }: Scene): readonly string[] {
  return cluster.names.filter((node) => cluster.engine(node).parts.ring.current.hasTransactions);
}

function withoutTransactions(capabilities: readonly string[]): string[] {
  return capabilities.filter((name) => name !== 'transactions');
}

/** Restarts a node, whose handshakes then announce the capabilities of 2.0.0. */
async function rollBack(scene: Scene, node: string): Promise<void> {
  scene.cluster.network.onSend = (from, _to, frame) => {
    if (from !== node || !('hello' in frame)) return;
    const capabilities = withoutTransactions(frame.hello.release.capabilities);
    Object.assign(frame.hello, { release: { version: '2.0.0', capabilities } });
  };
  scene.cluster.kill(node);
  scene.cluster.boot(node).catch(() => undefined);
  await scene.time.advance(5_000);
}

/** Cuts the power of all nodes. @returns the formats of their data directories. */
async function formatsAfterPowerCut({ cluster, time }: Scene): Promise<readonly number[]> {
  for (const node of cluster.names) cluster.kill(node);
  const opened = cluster.names.map((node) =>
    cluster.disk(node).open({ node, clock: new SimulatedHost(time), random: cluster.random }),
  );
  return (await time.settle(Promise.all(opened))).map(({ identity }) => identity.format);
}

describe('an upgraded cluster', () => {
  it('refuses transactions, and names the command that enables them', async () => {
    const scene = await Scene.start(upgraded);
    await assert.rejects(
      scene.time.settle(scene.parts(outsider).coordinator.transact(putBoth, 2_000)),
      { code: 'UNIMPLEMENTED', message: /quorate ring enable-transactions/, mayHaveApplied: false },
    );
  });

  it('can roll back: it keeps its data format, and sends no new request', async () => {
    const scene = await Scene.start({ ...upgraded, ...fastGc });
    await rollBack(scene, 'replica1');
    scene.lose({ operation: ['gc-drain', 'list-intents'] });
    await scene.cluster.loseDisk('replica2');
    await scene.time.until(() => scene.parts('replica2').replica.status.servesReads, 60_000, 250);
    await scene.collect(first);
    assert.deepEqual(await formatsAfterPowerCut(scene), [5, 5, 5, 5]);
  });
});

describe('enabling transactions', () => {
  it('has raised the data format of every node when it returns', async () => {
    const scene = await Scene.start(upgraded);
    await enable(scene);
    assert.deepEqual(await formatsAfterPowerCut(scene), [6, 6, 6, 6]);
  });

  it('lets every node coordinate them, also after a restart', async () => {
    const scene = await Scene.start(upgraded);
    await enable(scene);
    await scene.restart(...scene.cluster.names);
    for (const node of scene.cluster.names)
      assert.equal(await scene.transact(putBoth, node), 'applied');
  });

  it('is refused while a node is down', async () => {
    const scene = await Scene.start(upgraded);
    scene.cluster.kill(outsider);
    await scene.time.advance(100);
    await assert.rejects(enable(scene), /needs every node, but replica3 cannot be reached/);
    assert.deepEqual(enabledNodes(scene), []);
  });

  it('is refused while a node runs an earlier release', async () => {
    const scene = await Scene.start(upgraded);
    await rollBack(scene, outsider);
    await assert.rejects(enable(scene), /replica3 runs Quorate 2\.0\.0.*upgrade it first/);
    assert.deepEqual(enabledNodes(scene), []);
  });

  it('is refused until the keys under the reserved prefix are deleted', async () => {
    const scene = await Scene.start(upgraded);
    const request = {
      key: decisionKeyOf(7),
      level: 'ALL',
      timeoutMs: 2_000,
      isExplained: false,
    } as const;
    const { coordinator } = scene.parts('replica0');
    await scene.time.settle(coordinator.write({ ...request, value: textValue('mine') }));
    await assert.rejects(enable(scene), /but some exist/);
    assert.deepEqual(await scene.export(), ['10=old', '20=old', '255=mine']);
    await scene.time.settle(coordinator.write({ ...request, value: undefined }));
    await enable(scene);
  });

  it('reaches a node that died meanwhile, when it returns', async () => {
    const scene = await Scene.start(upgraded);
    scene.cluster.kill(outsider);
    scene.parts('replica0').ring.enableTransactions();
    await scene.time.advance(100);
    assert.deepEqual(enabledNodes(scene), holders);
    await scene.boot(outsider);
    assert.equal(await scene.transact(), 'applied');
  });

  it('disconnects a node that rolled back meanwhile', async () => {
    const scene = await Scene.start(upgraded);
    await rollBack(scene, outsider);
    scene.parts('replica0').ring.enableTransactions();
    await scene.time.advance(3_000);
    for (const node of holders) assert.ok(!scene.parts(node).links.isLive(outsider), node);
  });
});

describe('a cluster with transactions', () => {
  it('is what new nodes found', async () => {
    const scene = new Scene(new OperatedCluster({ nodes: 3 }));
    await scene.boot(...holders);
    assert.deepEqual(await formatsAfterPowerCut(scene), [6, 6, 6]);
  });

  it('refuses the handshake of an earlier release', async () => {
    const scene = await Scene.start();
    await rollBack(scene, outsider);
    for (const node of holders) assert.ok(!scene.parts(node).links.isLive(outsider), node);
    const messages = scene
      .parts(outsider)
      .links.peerRefusals()
      .map(({ message }) => message);
    assert.match(
      messages.join(),
      /has transactions enabled, but replica3 runs a release without them: upgrade replica3/,
    );
  });

  it('refuses the join of an earlier release before the ring changes', async () => {
    const scene = await Scene.start();
    const { context, parts } = scene.cluster.engine('replica0');
    const addresses = new AddressBook({ current: [] }, context.ring);
    const seed = { ...context, ...parts, addresses, clusterName: 'quorate' };
    const admission = new JoinAdmission({
      ...seed,
      publisher: new AddressPublisher(seed),
      ownData: { clusterId: 'own' },
      peerData: { knownOf: () => undefined },
      seenFrames: { faultOf: () => undefined },
      isDurable: true,
      isRestoring: () => false,
      probeNonce: async () => undefined,
    });
    const address = addressOf('replica4');
    const params = { ...address, node: address.name, clusterName: 'quorate', clusterId: '' };
    const request = joinRequestOf(
      { ...params, through: '', isRebuilding: false, data: undefined },
      address,
      '',
    );
    const capabilities = withoutTransactions(request.capabilities);
    const { refusal } = await scene.time.settle(
      admission.admit({ ...request, capabilities }, undefined),
    );
    assert.match(refusal, /replica0 has transactions enabled.*upgrade replica4/);
    assert.ok(!scene.cluster.ring.nodes.includes('replica4'));
  });
});

describe('a new cluster with ZooKeeper', () => {
  async function boot(scene: Scene, nodes: readonly string[], waitMs: number): Promise<void> {
    for (const node of nodes) scene.cluster.boot(node).catch(() => undefined);
    await scene.time.advance(waitMs);
  }
  const options = { hasZookeeper: true, clusterId: '', replicationFactor: 3 };

  it('has transactions although its founder has failed before meeting a peer', async () => {
    const scene = new Scene(new SimulatedCluster({ ...options, nodes: 4, isDurable: true }));
    await boot(scene, [outsider], 3_000);
    scene.cluster.kill(outsider);
    await scene.time.advance(40_000);
    await boot(scene, holders, 40_000);
    assert.equal(await scene.transact(putBoth, 'replica0'), 'applied');
  });

  it('keeps them if its in-memory nodes restart, even without one of them', async () => {
    const scene = new Scene(new SimulatedCluster({ ...options, nodes: 3, isDurable: false }));
    for (const nodes of [holders, holders, ['replica0', 'replica1']]) {
      await boot(scene, nodes, 40_000);
      assert.equal(await scene.transact(putBoth, 'replica0'), 'applied');
      for (const node of nodes) scene.cluster.kill(node);
      await scene.time.advance(40_000);
    }
  });
});
