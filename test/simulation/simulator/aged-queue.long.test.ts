import assert from 'node:assert/strict';
import { it } from 'node:test';
import { encodeText } from '../../../src/base/bytes.ts';
import { rangeOfPrefix } from '../../../src/model/key-range.ts';
import { hashPartitioner } from '../../../src/model/partitioner.ts';
import { isSoak } from '../../support/long-suite.ts';
import { connectClient } from '../../support/simulated-client.ts';
import { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { countScanned, firstKeys } from '../../support/workloads/queue-head.ts';
import { numberedKeys, storeKeys } from '../../support/workloads/stored-keys.ts';

const minutes = Number(process.env['QUEUE_MINUTES'] ?? (isSoak ? 30 : 18));
const jobsPerMinute = 600;
/** Tombstones are due after ten minutes, and a scan, a round and the purge take up to three more. */
const tombstonesMax = 13 * jobsPerMinute;

it('bounds the tombstones of a queue at ten jobs a second by default', async (context) => {
  const options = { nodes: 3, isDurable: true, partitioner: hashPartitioner };
  const cluster = await SimulatedCluster.start(options);
  const { time } = cluster;
  // Live keys outnumber the tombstones on every token.
  await storeKeys(cluster, numberedKeys('user:', 2 * tombstonesMax), 'x');
  const client = await time.settle(connectClient(cluster));
  const done = new Set<string>();
  const worker = (async () => {
    for await (const job of client.watch({ prefix: 'job:', includeCurrent: true })) {
      assert.notEqual(job.type, 'restart');
      if (job.type !== 'put' || job.key === 'job:0z') continue;
      assert.ok(!done.has(job.key), `${job.key} returned`);
      done.add(job.key);
      void client.delete(job.key);
    }
  })();
  await time.settle(client.put('job:0z', 'waiting'));
  const jobs = numberedKeys('job:0', minutes * jobsPerMinute);
  const range = rangeOfPrefix(encodeText('job:'));
  const samples: string[] = [];
  for (let minute = 0; minute < minutes; minute++) {
    for (let from = minute * jobsPerMinute; from < (minute + 1) * jobsPerMinute; from += 10) {
      const puts = jobs.slice(from, from + 10).map((key) => client.put(key, 'job'));
      await time.settle(Promise.all([...puts, time.sleep(1_000)]));
    }
    const held = cluster.names.map(
      (node) => cluster.engine(node).parts.storage.keys(range, 1e6).length,
    );
    const scanned = await countScanned(cluster, async () => {
      assert.deepEqual(await firstKeys(client, 'job:0'), ['job:0z', 'job:0z']);
    });
    samples.push(`${Math.max(...held)}/${scanned}`);
    assert.ok(Math.max(...held) <= tombstonesMax, samples.join(' '));
    // A list scans two replicas, and a watch three.
    assert.ok(scanned <= 5 * tombstonesMax, samples.join(' '));
  }
  context.diagnostic(`tombstones/records scanned, by minute: ${samples.join(' ')}`);
  await time.settle(Promise.all([client.close(), worker]));
  assert.equal(done.size, jobs.length);
});
