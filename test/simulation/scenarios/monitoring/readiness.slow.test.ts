import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Engine } from '../../../../src/server/node/engine.ts';
import { ReadinessProbe } from '../../../../src/server/status/monitors/readiness-probe.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

/** A cluster with the Helm chart's readiness probe, and one DNS cache per node. */
class ProbedCluster extends SimulatedCluster {
  /** Pairs `caller>callee` for which the caller resolves an address that is no longer in use. */
  readonly staleLookups = new Set<string>();
  readonly #probes = new WeakMap<Engine, ReadinessProbe>();

  static async create(nodes: number): Promise<ProbedCluster> {
    const cluster = new ProbedCluster({ nodes, isDurable: true });
    const { network, staleLookups } = cluster;
    const dialer = network.dialer.bind(network);
    network.dialer = (from, to) => ({
      dial: (handlers) => dialer(from, staleLookups.has(`${from}>${to}`) ? '' : to).dial(handlers),
    });
    await cluster.time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
    await cluster.time.advance(1_000);
    assert.deepEqual(cluster.readyNodes(), cluster.names);
    return cluster;
  }

  readyNodes(): readonly string[] {
    return this.names.filter((node) => {
      if (!this.isUp(node)) return false;
      const engine = this.engine(node);
      const probe =
        this.#probes.get(engine) ?? new ReadinessProbe({ ...engine.context, ...engine.parts });
      this.#probes.set(engine, probe);
      return probe.check('QUORUM') === undefined;
    });
  }

  async restart(node: string): Promise<void> {
    await this.time.settle(this.stopNode(node));
    await this.time.settle(this.boot(node));
  }
}

describe('relative readiness', () => {
  it('keeps every node while all disks are full, also across a restart', async () => {
    const cluster = await ProbedCluster.create(3);
    await cluster.put('replica0', 7, 'x', 'ALL');
    for (const node of cluster.names) cluster.disk(node).fileSystem.spaceLevel = 'reserve-only';
    await cluster.time.advance(3_000);
    await cluster.restart('replica2');
    await cluster.time.advance(3_000);
    await assert.rejects(cluster.put('replica0', 8, 'x'), { code: 'DISK_FULL' });
    assert.deepEqual(cluster.readyNodes(), cluster.names);
    assert.equal(await cluster.get('replica2', 7), 'x');
    await cluster.delete('replica1', 7);
  });

  it('keeps the four survivors of six nodes', async () => {
    const cluster = await ProbedCluster.create(6);
    for (const node of ['replica4', 'replica5']) cluster.kill(node);
    await cluster.time.advance(3_000);
    assert.ok(cluster.engine('replica0').parts.healthMonitor.unavailability('QUORUM'));
    assert.deepEqual(cluster.readyNodes(), cluster.names.slice(0, 4));
    await cluster.put('replica3', 7, 'x');
  });

  for (const [behavior, isSlow, ready] of [
    ['removes a node with slow links', (ends: string[]) => ends.includes('replica0'), 1],
    ['keeps every node while all links are slow', () => true, 0],
  ] as const) {
    it(`${behavior} once conditional writes time out`, async () => {
      const cluster = await ProbedCluster.create(3);
      const { names, network, time } = cluster;
      const unavailability = () =>
        cluster.engine('replica0').parts.healthMonitor.unavailability('QUORUM')?.code;
      network.delayMs = (...ends) => (isSlow(ends) ? 600 : 1);
      await time.advance(5_000);
      assert.equal(unavailability(), undefined);
      const clients = await time.settle(
        Promise.all(names.map((coordinator) => connectClient(cluster, { coordinator }))),
      );
      await time.settle(Promise.allSettled(clients.map((client, key) => client.increment(key))));
      await time.advance(3_000);
      assert.equal(unavailability(), 'WRITE_TIMEOUT');
      assert.deepEqual(cluster.readyNodes(), names.slice(ready));
      network.delayMs = () => 1;
      await time.advance(3_000);
      assert.equal(unavailability(), undefined);
    });
  }

  it('removes a node that reaches fewer replicas than its peers', async () => {
    const cluster = await ProbedCluster.create(6);
    for (const node of ['replica2', 'replica3']) cluster.network.cut('replica0', node);
    await cluster.time.advance(3_000);
    assert.deepEqual(cluster.readyNodes(), cluster.names.slice(1));
  });

  it('removes an isolated node', async () => {
    const cluster = await ProbedCluster.create(3);
    cluster.network.isolate('replica0');
    await cluster.time.advance(3_000);
    assert.deepEqual(cluster.readyNodes(), ['replica1', 'replica2']);
  });

  it('paces a rollout so that no put fails while some DNS caches are stale', async () => {
    const cluster = await ProbedCluster.create(3);
    const putThroughReadyNodes = async () => {
      for (const node of cluster.readyNodes()) await cluster.put(node, 7, node);
    };
    for (const node of cluster.names.toReversed()) {
      await cluster.time.settle(cluster.stopNode(node));
      assert.equal(cluster.readyNodes().length, 2);
      await putThroughReadyNodes();
      const lookups = ['replica1', 'replica2'].map((caller) => `${caller}>${node}`);
      for (const lookup of lookups) cluster.staleLookups.add(lookup);
      cluster.time.at(cluster.time.nowMs + 25_000, () => {
        for (const lookup of lookups) cluster.staleLookups.delete(lookup);
      });
      await cluster.time.settle(cluster.boot(node));
      for (let seconds = 0; !cluster.readyNodes().includes(node); seconds++) {
        assert.ok(seconds < 30, `${node} is not ready`);
        await putThroughReadyNodes();
        await cluster.time.advance(1_000);
      }
    }
    await putThroughReadyNodes();
  });

  it('stops waiting for a peer that dies before it reconnects', async () => {
    const cluster = await ProbedCluster.create(3);
    cluster.staleLookups.add('replica1>replica2');
    await cluster.restart('replica2');
    await cluster.time.advance(15_000);
    assert.deepEqual(cluster.readyNodes(), ['replica0', 'replica1']);
    cluster.kill('replica1');
    await cluster.time.advance(110_000);
    assert.deepEqual(cluster.readyNodes(), ['replica0', 'replica2']);
  });

  it('admits a node only after its rebuild', async () => {
    const cluster = await ProbedCluster.create(3);
    await cluster.loseDisk('replica2');
    await cluster.time.advance(1_000);
    assert.equal(cluster.engine('replica2').parts.rebuild?.status().isOver, false);
    assert.deepEqual(cluster.readyNodes(), ['replica0', 'replica1']);
    await cluster.time.advance(60_000);
    assert.deepEqual(cluster.readyNodes(), cluster.names);
  });
});
