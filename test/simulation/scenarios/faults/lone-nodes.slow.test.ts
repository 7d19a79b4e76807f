import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { readClock } from '../../../../src/runtime/clock.ts';
import { skipUnlessLong } from '../../../support/long-suite.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { levelProblems } from '../../simulator/level-checks.ts';

const refusal = { code: 'CLOCK_SKEW', message: /start another node/ };

async function stopped(nodes = 3, replicationFactor = 3) {
  const cluster = await SimulatedCluster.start({ nodes, replicationFactor, isDurable: true });
  for (const node of cluster.names) cluster.kill(node);
  return cluster;
}

function restart(cluster: SimulatedCluster, node: string, skewMs = 0) {
  cluster.kill(node);
  return cluster.time.settle(cluster.boot(node, skewMs));
}

describe('after a full stop, every level with enough replicas works', () => {
  for (const [nodes, factor] of [
    [2, 2],
    [3, 1],
    [3, 3],
    [4, 3],
    [5, 3],
    [5, 5],
  ] as const) {
    it(`for every subset of ${nodes} nodes with ${factor} replicas`, {
      skip: nodes > 4 && skipUnlessLong,
    }, async () => {
      const cluster = await stopped(nodes, factor);
      for (const hasRebooted of [false, true]) {
        for (let subset = 1; subset < 2 ** nodes; subset++) {
          if (hasRebooted) cluster.time.bootId = `boot${subset}`;
          const running = cluster.names.filter((_, index) => subset & (1 << index));
          await cluster.time.settle(Promise.all(running.map((node) => cluster.boot(node))));
          assert.deepEqual(await levelProblems(cluster, hasRebooted), []);
          for (const node of running) cluster.kill(node);
        }
      }
    });
  }
});

describe('a node that starts alone', () => {
  it('refuses writes after a reboot, until a second node starts', async () => {
    const cluster = await stopped(5, 5);
    cluster.time.bootId = 'second';
    await restart(cluster, 'replica0');
    await cluster.time.advance(3_000);
    await assert.rejects(cluster.put('replica0', 7, 'new', 'ONE'), refusal);
    await restart(cluster, 'replica4');
    await cluster.put('replica0', 7, 'new', 'ONE');
  });

  for (const stepMs of [-400, 400]) {
    for (const moment of ['before', 'after']) {
      it(`refuses writes if its clock steps by ${stepMs} ms ${moment} the start`, async () => {
        const cluster = await stopped();
        await restart(cluster, 'replica0', moment === 'before' ? stepMs : 0);
        cluster.host('replica0').skewMs = stepMs;
        await cluster.time.advance(3_000);
        await assert.rejects(cluster.put('replica0', 7, 'new', 'ONE'), refusal);
      });
    }
  }

  it('trusts its clock for an hour, which restarts do not extend', async () => {
    const cluster = await stopped();
    cluster.time.skip(58 * 60_000);
    await restart(cluster, 'replica0');
    await cluster.time.advance(70_000);
    await restart(cluster, 'replica0');
    await cluster.put('replica0', 7, 'new', 'ONE');
    await cluster.time.advance(60_000);
    await assert.rejects(cluster.put('replica0', 7, 'newer', 'ONE'), refusal);
  });

  it('forgets its confirmation for good when a peer disagrees', async () => {
    const cluster = await stopped();
    await restart(cluster, 'replica1', 5_000);
    for (const isPeerUp of [true, false]) {
      if (!isPeerUp) cluster.kill('replica1');
      await restart(cluster, 'replica0');
      await cluster.time.advance(3_000);
      await assert.rejects(cluster.put('replica0', 7, 'new', 'ONE'), refusal);
    }
  });

  it('neither collects garbage nor advances its version clock', async () => {
    const cluster = await stopped();
    await restart(cluster, 'replica0');
    const { clocks, hybridClock } = cluster.engine('replica0').parts;
    await cluster.put('replica0', 7, 'new', 'ONE');
    hybridClock.raiseTo(hybridClock.last + hybridClock.last / 1_000n);
    await cluster.time.advance(3_000);
    assert.equal(clocks.versionLeadMs, 0);
    assert.equal(clocks.monitor.isConfirmedByMajority(readClock(cluster.host('replica0'))), false);
  });
});
