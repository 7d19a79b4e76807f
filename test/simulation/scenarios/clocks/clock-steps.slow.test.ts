import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { compareVersions } from '../../../../src/model/version.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';

const hourMs = 3_600_000;
const increment = { kind: 'add', by: 1n } as const;

function start(nodes = 3): Promise<SimulatedCluster> {
  return SimulatedCluster.start({ nodes, isDurable: true, tombstoneAgeMs: 31_000 });
}

async function setClocks(cluster: SimulatedCluster, skewMs: number): Promise<void> {
  for (const node of cluster.names) cluster.host(node).skewMs = skewMs;
  await cluster.time.advance(3_000);
}

async function acquire(cluster: SimulatedCluster, node: string, key: number, ttlMs: number) {
  const value = textValue(node.repeat(100));
  const change = { kind: 'write', condition: { kind: 'absent' }, value, ttlMs } as const;
  return (await cluster.writeIf(node, key, change)).isApplied;
}

describe('a backward correction of all clocks', () => {
  for (const [nodes, stepMs, event] of [
    [3, hourMs, 'no restart'],
    [3, 5_000, 'no restart'],
    [4, 365 * 24 * hourMs, 'a restart'],
    [3, hourMs, 'a restart with one node dead'],
    [1, hourMs, 'a restart'],
  ] as const) {
    it(`lets writes resume: ${nodes} nodes, ${stepMs} ms, ${event}`, async () => {
      const cluster = await start(nodes);
      await cluster.delete('replica0', 9);
      await cluster.time.until(() => cluster.gcThresholdOf('replica0', 9) > 0n, 300_000, 1_000);
      const threshold = cluster.gcThresholdOf('replica0', 9);
      let { version } = await cluster.put('replica0', 7, 'before');
      await cluster.writeIf('replica0', 8, increment);
      const live = cluster.names.slice(event.endsWith('dead') ? 1 : 0);
      if (event !== 'no restart') {
        for (const node of cluster.names) cluster.kill(node);
        await cluster.time.settle(Promise.all(live.map((node) => cluster.boot(node, -stepMs))));
      }
      await setClocks(cluster, -stepMs);
      for (const node of live) {
        const written = await cluster.put(node, 7, node);
        assert.ok(compareVersions(written.version, version) > 0);
        ({ version } = written);
        await cluster.writeIf(node, 8, increment);
        await cluster.put(node, 10, node, 'ONE');
        assert.equal(await acquire(cluster, node, 9, 2_000), true);
        assert.equal(await acquire(cluster, node, 9, 2_000), false);
        await cluster.time.advance(2_100);
      }
      assert.equal(await cluster.get(live[0] ?? '', 8), String(live.length + 1));
      assert.ok(cluster.gcThresholdOf(live[0] ?? '', 9) >= threshold);
    });
  }

  it('returns versions to the wall clock under continuous writes', async () => {
    const cluster = await start();
    const leadMs = () => cluster.engine('replica1').parts.healthMonitor.report().versionLeadMs;
    await cluster.put('replica0', 7, 'before');
    await setClocks(cluster, -5_000);
    assert.ok(leadMs() > 2_000);
    for (let second = 0; second < 110; second++) {
      await cluster.writeIf(`replica${second % 3}`, 8, increment);
      await cluster.time.advance(1_000);
    }
    assert.equal(leadMs(), 0);
  });
});

describe('a forward step of one clock', () => {
  it('leaves no ballot in the future', async () => {
    const cluster = await start();
    cluster.host('replica0').skewMs = hourMs;
    await assert.rejects(cluster.writeIf('replica0', 7, increment), { mayHaveApplied: false });
    await setClocks(cluster, 0);
    assert.equal((await cluster.writeIf('replica0', 7, increment)).isApplied, true);
    assert.equal(cluster.engine('replica0').parts.healthMonitor.report().versionLeadMs, 0);
  });
});
