import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { compareVersions } from '../../../../src/model/version.ts';
import { takeSnapshots } from '../../simulator/backups.ts';
import { OperatedCluster } from '../../simulator/operated-cluster.ts';

const key = 7;

async function increment(cluster: OperatedCluster, node: string) {
  const result = await cluster.writeIf(node, key, { kind: 'add', by: 1n });
  assert.ok(result.isApplied);
  return result.record.version;
}

/** Restores a counter at 1, which had since reached 3. The snapshot of replica2 is missing. */
async function restore(beforeBoot: (cluster: OperatedCluster) => void = () => undefined) {
  const cluster = new OperatedCluster({ nodes: 3, mode: 'NONE' });
  const { names, time } = cluster;
  const bootAll = () => time.settle(Promise.all(names.map((node) => cluster.boot(node))));
  await bootAll();
  await cluster.put('replica0', key, '1', 'ALL');
  // The token of a recent write would be repaired after the restore, even without a rebuild.
  await time.advance(60_000);
  const snapshots = (await time.settle(takeSnapshots(cluster))) ?? assert.fail('no snapshots');
  await increment(cluster, 'replica0');
  const discardedVersion = await increment(cluster, 'replica0');
  for (const node of names) {
    cluster.kill(node);
    cluster.restore(node, node === 'replica2' ? undefined : snapshots.get(node));
  }
  beforeBoot(cluster);
  await bootAll();
  return { cluster, discardedVersion };
}

/** Delays the requests that stream records. Otherwise the copy could end before the node is ready. */
function delayStreams(cluster: OperatedCluster): void {
  cluster.onEngine = ({ parts: { replicas } }, host) => {
    const clientOf = replicas.clientOf.bind(replicas);
    replicas.clientOf = (node) => ({
      hasCapacity: (bytes) => clientOf(node).hasCapacity(bytes),
      send: (request, ...rest) => {
        const send = () => clientOf(node).send(request, ...rest);
        if (['list', 'read-slice'].includes(request.operation)) host.schedule(1_000, send);
        else send();
      },
    });
  };
}

describe('a node that is restored without a snapshot', () => {
  it('serves no read from its empty directory, and copies the data of its peers', async () => {
    const { cluster } = await restore(delayStreams);
    assert.equal(cluster.held('replica2', key), undefined);
    for (let count = 0; count < 100; count++) {
      assert.equal(await cluster.get('replica2', key, 'ONE'), '1');
      await cluster.time.advance(50);
    }
    assert.equal(cluster.held('replica2', key), '1');
  });

  it('issues versions above those that the restore discarded', async () => {
    const { cluster, discardedVersion } = await restore();
    const version = await increment(cluster, 'replica2');
    assert.ok(compareVersions(version, discardedVersion) > 0, 'a version was issued again');
  });
});
