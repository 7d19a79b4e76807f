import assert from 'node:assert/strict';
import { constants } from 'node:os';
import { describe, it } from 'node:test';
import { isOutOfSpace } from '../../../../../src/runtime/out-of-space.ts';
import { unusable } from '../../../../../src/server/storage/directory/refusal.ts';
import { Ballast } from '../../../../../src/server/storage/tables/ballast.ts';
import { DiskReserve } from '../../../../../src/server/storage/tables/disk-reserve.ts';
import { systemFileAccess } from '../../../../../src/server/storage/tables/system-file-access.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

const mebibyte = 2 ** 20;
const dataPath = '/data/data.mdb';
const ballastPath = '/data/quota-ballast';
/** As Node.js reports EDQUOT. */
const quotaError = Object.assign(new Error('Unknown system error -122'), {
  code: 'UNKNOWN',
  errno: -constants.errno.EDQUOT,
});

/** A data file on a large file system with a quota that `space` does not show. */
function setUp(quotaMebibytes: number, dataMebibytes = 64) {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const sizes = new Map([[dataPath, dataMebibytes * mebibyte]]);
  const disk = { quotaBytes: quotaMebibytes * mebibyte, reusableBytes: 0, hasInodes: true };
  const size = (path: string): number => sizes.get(path) ?? 0;
  const files = {
    ...systemFileAccess,
    size,
    exists: (path: string) => sizes.has(path),
    remove: (path: string) => void sizes.delete(path),
    space: () => ({ sizeBytes: 2 ** 40, freeBytes: 2 ** 39, blockBytes: 4_096 }),
  };
  const appendFiller = (path: string): void => {
    if (!sizes.has(path) && !disk.hasInodes) throw quotaError;
    sizes.set(path, size(path));
    if (size(dataPath) + size(path) + mebibyte > disk.quotaBytes) throw quotaError;
    sizes.set(path, size(path) + mebibyte);
  };
  const ballast = new Ballast({ clock, files, appendFiller }, dataPath);
  const reserve = new DiskReserve({ clock, files, ballast }, dataPath, () => ({
    allocatedBytes: size(dataPath),
    reusableBytes: disk.reusableBytes,
  }));
  reserve.check();
  return { ballast, disk, reserve, sizes, time };
}

async function exhaustQuota(): Promise<ReturnType<typeof setUp>> {
  const node = setUp(100);
  await node.time.advance(10_000);
  assert.equal(node.sizes.get(ballastPath), 8 * mebibyte);
  assert.equal(node.reserve.isRaised, false);
  node.disk.quotaBytes = 72 * mebibyte;
  assert.equal(node.ballast.release(), true);
  node.reserve.check();
  return node;
}

describe('a hidden disk quota', () => {
  it('leaves the ballast to deletes, and admits writes once they have freed pages', async () => {
    const { disk, reserve, sizes, time } = await exhaustQuota();
    await time.advance(30_000);
    assert.equal(sizes.has(ballastPath), false);
    assert.equal(reserve.quota?.freeBytes, 8 * mebibyte);
    assert.equal(reserve.isRaised, true);
    disk.reusableBytes = 10 * mebibyte;
    await time.advance(1_000);
    assert.equal(reserve.isRaised, false);
  });

  for (const dataMebibytes of [0, 6, 21]) {
    it(`leaves a store of ${dataMebibytes} MiB room to checkpoint its journal`, async () => {
      const { ballast, disk, sizes, time } = setUp(100, dataMebibytes);
      await time.advance(10_000);
      disk.quotaBytes = dataMebibytes * mebibyte + (sizes.get(ballastPath) ?? 0);
      assert.equal(ballast.release(true), true);
      assert.equal(ballast.quota?.freeBytes, 8 * mebibyte);
    });
  }

  it('admits writes if it is smaller than the ballast, but has room for them', async () => {
    const { reserve, sizes, time } = setUp(6, 0);
    await time.advance(30_000);
    assert.deepEqual([reserve.isRaised, sizes.has(ballastPath)], [false, false]);
  });

  it('is forgotten after it was raised', async () => {
    const { disk, reserve, sizes, time } = await exhaustQuota();
    disk.quotaBytes *= 2;
    await time.advance(20_000);
    assert.equal(reserve.quota, undefined);
    assert.equal(reserve.isRaised, false);
    assert.equal(sizes.get(ballastPath), 8 * mebibyte);
  });

  it('is found again at once after a restart', () => {
    assert.equal(setUp(72).reserve.isRaised, true);
  });

  it('is found after a write of another file has deleted the ballast', async () => {
    const { disk, reserve, sizes, time } = setUp(100);
    await time.advance(10_000);
    disk.quotaBytes = 72 * mebibyte;
    sizes.delete(ballastPath);
    await time.advance(1_000);
    assert.equal(reserve.isRaised, true);
  });

  it('is not blamed for an I/O error while it has room', async () => {
    const { ballast, time } = setUp(200);
    await time.advance(10_000);
    assert.equal(ballast.release(), false);
    assert.equal(setUp(72).ballast.release(), false);
  });

  it('is not inferred from a lack of inodes', async () => {
    const { ballast, disk, reserve, sizes, time } = setUp(200);
    disk.hasInodes = false;
    sizes.delete(ballastPath);
    await time.advance(30_000);
    assert.deepEqual([reserve.quota, reserve.isRaised], [undefined, false]);
    assert.equal(ballast.release(true), true);
  });

  it('is named when it prevents a start', () => {
    assert.match(
      unusable('/data', quotaError).message,
      /\(disk quota exceeded\).* raise its disk quota/,
    );
    assert.equal(isOutOfSpace(new Error('wrapped', { cause: quotaError })), true);
    assert.equal(isOutOfSpace(Object.assign(new Error(), { code: 'EIO', errno: -5 })), false);
  });
});
