import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ImportEntriesRequest } from '../../../../generated/quorate/v1/cluster.ts';
import { silentLogger } from '../../../../src/runtime/logger.ts';
import { summarizeHealth } from '../../../../src/server/status/health-summary.ts';
import { entryToWire } from '../../../../src/wire/codecs/entry-proto.ts';
import { handlersOf } from '../../../support/cluster/cluster-handlers.ts';
import { dataPath } from '../../../support/disk/simulated-disk.ts';
import type { SimulatedFileSystem } from '../../../support/disk/simulated-file-system.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster, textOf } from '../../../support/simulated-cluster.ts';
import { statusOf } from '../../../support/simulated-connection.ts';

const noticeMsMax = 10_000;
const journal = `${dataPath}/journal`;

async function start(errors: string[] = []): Promise<SimulatedCluster> {
  const logger = { ...silentLogger, error: (event: string) => void errors.push(event) };
  return SimulatedCluster.start({ nodes: 3, mode: 'BOTH', isDurable: true, logger });
}

const summaryOf = async (cluster: SimulatedCluster, node: string) =>
  summarizeHealth(await cluster.time.settle(statusOf(cluster, node)));

const slowBy = (slownessMs: number) => (disk: SimulatedFileSystem) => {
  disk.slownessMs = slownessMs;
};

const failWith = (code: SimulatedFileSystem['checkError']) => (disk: SimulatedFileSystem) => {
  disk.checkError = code;
};

const faults = [
  ['is read-only', failWith('EROFS'), failWith(undefined)],
  ['is failing', failWith('EIO'), failWith(undefined)],
  ['is stalled', (disk) => disk.stall(), (disk) => disk.resume()],
  ['is slow', slowBy(1_200), slowBy(0)],
  ['is slow', slowBy(4_000), slowBy(0)],
  [
    'were deleted or replaced',
    ({ volume }) => volume.rename(journal, `${journal}.moved`),
    ({ volume }) => volume.rename(`${journal}.moved`, journal),
  ],
  [
    'were deleted or replaced',
    ({ volume }) => {
      volume.rename(journal, `${journal}.moved`);
      volume.link(journal);
    },
    ({ volume }) => volume.rename(`${journal}.moved`, journal),
  ],
] satisfies [string, (disk: SimulatedFileSystem) => void, (disk: SimulatedFileSystem) => void][];

describe('an idle node with unhealthy storage', () => {
  for (const [index, [words, begin, end]] of faults.entries()) {
    it(`reports that it ${words}, is avoided by clients and recovers (${index})`, async () => {
      const errors: string[] = [];
      const cluster = await start(errors);
      const { time } = cluster;
      const { fileSystem } = cluster.disk('replica0');
      const client = await time.settle(connectClient(cluster));
      const cause = new RegExp(`of replica0 ${words}`);
      begin(fileSystem);
      await time.advance(noticeMsMax);

      assert.match(errors.join(), cause);
      for (const node of cluster.names) assert.match((await summaryOf(cluster, node)).state, cause);
      const { healthMonitor } = cluster.engine('replica0').parts;
      assert.match(healthMonitor.unavailability('ONE')?.message ?? '', cause);
      await assert.rejects(cluster.put('replica0', 7, 'x'), { code: 'NODE_NOT_READY' });
      for (let count = 1; count <= 20; count++) {
        await time.settle(client.put(7, `${count}`));
        assert.equal(await time.settle(client.get(7)), `${count}`);
        assert.equal((await time.settle(client.increment(8))).value, count);
      }

      end(fileSystem);
      await time.advance(noticeMsMax);
      await time.until(() => cluster.owesNothing(), 30_000, 500);
      const { value } = cluster.engine('replica0').parts.storage.get(Buffer.from('7')) ?? {};
      assert.equal(value && textOf(value), '20');
      await cluster.put('replica0', 7, 'recovered', 'ALL');
      // Status learns of the other nodes' hints from their heartbeats.
      await time.advance(1_000);
      assert.equal((await summaryOf(cluster, 'replica1')).tone, 'good');
    });
  }
});

describe('a cluster', () => {
  it('acknowledges no write with a replica whose files were deleted', async () => {
    const cluster = await start();
    await cluster.put('replica1', 7, 'before', 'ALL');
    cluster.disk('replica0').fileSystem.volume.remove(journal);
    cluster.kill('replica2');
    await cluster.time.advance(4_000);
    await assert.rejects(cluster.put('replica1', 7, 'lost'), { code: 'NOT_ENOUGH_REPLICAS' });
    assert.equal(await cluster.get('replica1', 7), 'before');
  });

  it('refuses to import records that only its deleted files have', async () => {
    const cluster = await start();
    await cluster.put('replica0', 7, 'exported', 'ALL');
    const key = Uint8Array.of(7);
    const record = cluster.engine('replica0').parts.storage.get(key) ?? assert.fail();
    const request = ImportEntriesRequest.fromPartial({
      entries: [entryToWire({ key, record }, cluster.ring)],
    });
    const { importEntries } = handlersOf(cluster, 'replica0');
    const restore = async () => importEntries(request, { timeoutMs: 2_000 });
    await cluster.time.settle(restore());
    for (const node of cluster.names) cluster.disk(node).fileSystem.volume.remove(journal);
    await cluster.time.advance(4_000);
    await assert.rejects(cluster.time.settle(restore()), { code: 'NODE_NOT_READY' });
  });

  it('keeps accepting writes if every disk is slow, even after a stall', async () => {
    const cluster = await start();
    for (const slownessMs of [8_000, 1_200]) {
      for (const node of cluster.names) slowBy(slownessMs)(cluster.disk(node).fileSystem);
      await cluster.time.advance(noticeMsMax);
    }
    await cluster.put('replica0', 7, 'x', 'QUORUM', 10_000);
    assert.match((await summaryOf(cluster, 'replica0')).state, /is slow/);
  });

  it('reports no disk error for a brief stall or a paused process', async () => {
    const errors: string[] = [];
    const cluster = await start(errors);
    const { fileSystem } = cluster.disk('replica0');
    fileSystem.stall();
    await cluster.time.advance(3_000);
    cluster.host('replica0').pause();
    await cluster.time.advance(60_000);
    fileSystem.resume();
    cluster.host('replica0').resume();
    await cluster.time.advance(noticeMsMax);
    assert.doesNotMatch(errors.join(), /disk/);
  });
});
