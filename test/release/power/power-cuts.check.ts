/**
 * `npm run release:check -- power-cuts`: acknowledged writes survive power cuts on real file systems.
 * Killing a process cannot show this, because the page cache survives it.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts, temporaryFolder } from '../../support/processes.ts';
import { testSeed } from '../../support/seed.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { fileSystemKinds, LoopDisk } from './loop-disk.ts';
import { LoopDiskCluster } from './loop-disk-cluster.ts';
import { WriteLedger } from './write-ledger.ts';

const random = new SeededRandom(testSeed);
const rounds = 2;
const runAWhile = () => sleep(500 + random.below(2_000));

/** Each schedule runs under load, and leaves all nodes without power. */
const schedules: Record<string, (cluster: LoopDiskCluster, node: string) => Promise<void>> = {
  'under load': async (cluster) => {
    await runAWhile();
    await cluster.powerOff(cluster.names);
  },
  'during a checkpoint': async (cluster, node) => {
    await cluster.untilDatabaseWrite(node);
    await cluster.powerOff(cluster.names);
  },
  'while hints are stored': async (cluster, node) => {
    await cluster.powerOff([node]);
    await runAWhile();
    await cluster.powerOff(cluster.names.filter((name) => name !== node));
  },
  'while hints are replayed': async (cluster, node) => {
    await cluster.powerOff([node]);
    await runAWhile();
    await cluster.powerOn([node]);
    await sleep(random.below(1_000));
    await cluster.powerOff(cluster.names);
  },
  'during the recovery from another cut': async (cluster, node) => {
    await cluster.powerOff(cluster.names);
    const interrupted = cluster.powerOn(cluster.names).catch(() => undefined);
    await cluster.untilDatabaseWrite(node);
    await cluster.powerOff(cluster.names);
    await interrupted;
  },
};

/** Starts only two nodes, so that one durable copy of a write is not enough. */
async function verifyOn(pair: readonly string[], cluster: LoopDiskCluster, ledger: WriteLedger) {
  await cluster.powerOn(pair);
  await cluster.untilMet(pair, 30_000);
  await ledger.verify(await cluster.connect(pair));
}

describe('a loop disk', () => {
  it('refuses to cut any file system but its own image', async (context) => {
    const folder = temporaryFolder();
    const own = new LoopDisk(join(folder.path, 'own'), fileSystemKinds[0]);
    const other = new LoopDisk(join(folder.path, 'other'), fileSystemKinds[0]);
    context.after(() => Promise.all([own.unmount(), other.unmount()]).then(folder.remove));
    const write = () => writeFileSync(join(own.path, 'file'), 'text', { flush: true });
    for (const source of [
      ['--bind', other.path],
      ['-t', 'tmpfs', 'tmpfs'],
    ]) {
      execFileSync('mount', [...source, own.path]);
      assert.throws(() => own.cutPower(), /is not on/);
      assert.doesNotThrow(write);
      execFileSync('umount', [own.path]);
    }
    own.cutPower();
    assert.throws(write, { code: 'EIO' });
  });
});

describe('nodes on ext4 and XFS', () => {
  const ledger = new WriteLedger();
  let cluster: LoopDiskCluster;

  before(async () => {
    cluster = new LoopDiskCluster({ isDurable: true }, await freePorts(3));
    await cluster.start();
  });
  after(() => cluster.stop());

  for (const [moment, cutPower] of Object.entries(schedules)) {
    it(`start unaided and keep every acknowledged write after a cut ${moment}`, async (context) => {
      for (let round = 0; round < rounds; round++) {
        const node = random.pick(cluster.names);
        const last = random.pick(cluster.names.filter((name) => name !== node));
        await ledger.writeDuring(await cluster.connect(), () => cutPower(cluster, node));
        await verifyOn(
          cluster.names.filter((name) => name !== last),
          cluster,
          ledger,
        );
        await cluster.powerOn([last]);
        await cluster.untilMet();
      }
      context.diagnostic(`acknowledged so far: ${JSON.stringify(ledger.acknowledged)}`);
    });
  }

  it('have each lost a file that was not fsynced', () => {
    assert.deepEqual(cluster.nodesWithLoss, new Set(cluster.names));
  });
});

describe('as a control, nodes whose fsyncs do nothing', () => {
  it('lose acknowledged writes', async (context) => {
    const env = { LD_PRELOAD: 'libeatmydata.so' };
    const cluster = new LoopDiskCluster({ isDurable: true, env }, await freePorts(3));
    context.after(() => cluster.stop());
    await cluster.start();
    const ledger = new WriteLedger();
    // Without this flush, the nodes would lose their data directories and fail for that reason.
    await ledger.writeDuring(await cluster.connect(), () => sleep(3_000));
    for (const disk of cluster.disks) disk.flush();
    await ledger.writeDuring(await cluster.connect(), () => cluster.powerOff(cluster.names));
    await assert.rejects(verifyOn(cluster.names.slice(1), cluster, ledger), /writes are lost/);
  });
});
