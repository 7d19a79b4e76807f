import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { QuorateClient } from '../../../src/client/index.ts';
import { freePorts, ProcessCluster, runCli, until } from '../../support/processes.ts';

/** One key on each token. */
const keys: readonly string[] = Array.from({ length: 256 }, (_, token) => String(token));

/** Founds a cluster in zones a, a, b, b and c, and joins a second node in zone c. */
async function startSixNodes(cluster: ProcessCluster): Promise<void> {
  const lines = readFileSync(cluster.replicasFile, 'utf8').trim().split('\n');
  writeFileSync(
    cluster.replicasFile,
    lines.map((line, index) => `${line} zone=${'aabbc'[index]}\n`).join(''),
  );
  await cluster.start();
  await cluster.join('replica5', 'replica2', '--zone=c');
  await cluster.untilMet([...cluster.names, 'replica5']);
  const admin = cluster.client('replica2');
  const { planId } = await admin.changeRing('join', { node: 'replica5' });
  await admin.changeRing('join', { node: 'replica5', planId });
  await until(
    'the join is complete',
    async () => !(await admin.describeCluster()).ringChange,
    60_000,
  );
}

describe('six nodes in three zones', () => {
  it('serve every key at QUORUM while a zone is killed under load', async (context) => {
    const cluster = new ProcessCluster({ isDurable: true }, await freePorts(5));
    context.after(() => cluster.stop());
    await startSixNodes(cluster);
    const address = cluster.address('replica2');
    const cli = async (line: string): Promise<string> =>
      (await runCli([...line.split(' '), '-s', address])).stderr;
    const metrics = async (): Promise<string> => (await fetch(`http://${address}/metrics`)).text();
    assert.match(await cli('status'), /any one zone may fail/);
    assert.match(await metrics(), /^quorate_zone_failure_tolerated\S* 1$/m);
    assert.match(
      await cli('ring zone replica3=b replica4=a replica5=a'),
      /warning: .* losing zone a/,
    );

    const client = await QuorateClient.connect(`quorate://${address}`);
    context.after(() => client.close());
    const rounds = 4;
    const kills: Promise<void>[] = [];
    let isZoneDown = false;
    // A put whose coordinator is killed has an unknown outcome. No other call may fail.
    const put = async (key: string, value: string): Promise<void> => {
      const isAfterKill = isZoneDown;
      await client.put(key, value).catch((error: unknown) => {
        if (kills.length === 0 || isAfterKill || !QuorateError.from(error).mayHaveApplied)
          throw error;
        return client.put(key, value);
      });
    };
    const work = async (worker: number): Promise<void> => {
      for (let round = 0; round < rounds; round++) {
        if (kills.length === 0 && round === 2) {
          kills.push(cluster.kill('replica0'), cluster.kill('replica1'));
          await Promise.all(kills);
          await cluster.untilSeen('replica2', 'replica1', 'down');
          isZoneDown = true;
        }
        for (const key of keys.filter((_, token) => token % 16 === worker)) {
          assert.equal(await client.get(key), round === 0 ? undefined : `v${round - 1}`);
          await put(key, `v${round}`);
        }
      }
    };
    await Promise.all(Array.from({ length: 16 }, (_, worker) => work(worker)));
    for (const key of keys) await client.put(key, 'last');
    for (const key of keys) assert.equal(await client.get(key), 'last');
    assert.match(await cli('status'), /zones: QUORUM would not survive losing zone b \(256 of/);
    assert.match(await metrics(), /^quorate_zone_failure_tolerated\S* 0$/m);

    // A restart with an edited file keeps the ring's labels.
    writeFileSync(
      cluster.replicasFile,
      readFileSync(cluster.replicasFile, 'utf8').replace('zone=a', 'zone=b'),
    );
    await cluster.restart('replica0');
    const { nodes } = await cluster.client('replica0').describeCluster();
    assert.equal(nodes.map(({ zone }) => zone).join(''), 'aabbcc');
    assert.match(cluster.node('replica0').stderr, /zones in the replicas file changed/);
  });
});
