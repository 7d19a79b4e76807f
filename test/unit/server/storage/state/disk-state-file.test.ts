import assert from 'node:assert/strict';
import { readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { DiskStateFile } from '../../../../../src/server/storage/state/disk-state-file.ts';
import {
  type NodeState,
  nodeStateFormat,
} from '../../../../../src/server/storage/state/node-state.ts';
import { systemFileAccess as files } from '../../../../../src/server/storage/tables/system-file-access.ts';
import { temporaryFolder } from '../../../../support/processes.ts';
import { plain, sampleState } from './states.ts';

const dataId = '0123456789abcdef0123456789abcdef';

describe('the state file', () => {
  const { path: folder, remove } = temporaryFolder();
  after(remove);
  let count = 0;

  async function openFile(path: string): Promise<DiskStateFile<NodeState>> {
    const file = await DiskStateFile.open(files, nodeStateFormat, path, dataId);
    assert.ok(file instanceof DiskStateFile, `the file is ${String(file)}`);
    return file;
  }

  /** The bytes of a file after each of its first writes. */
  async function history(writes: number): Promise<{ path: string; images: readonly Buffer[] }> {
    const path = join(folder, `state-${count++}`);
    DiskStateFile.create(files, nodeStateFormat, path, dataId, sampleState(0));
    const file = await openFile(path);
    const images = [readFileSync(path)];
    for (let number = 1; number <= writes; number++) {
      await file.write(sampleState(number));
      images.push(readFileSync(path));
    }
    await file.close();
    return { path, images };
  }

  /** The state recovered from a file's bytes, as plain data. */
  async function found(path: string, bytes: Uint8Array): Promise<unknown> {
    writeFileSync(path, bytes);
    const file = await DiskStateFile.open(files, nodeStateFormat, path, dataId);
    if (!(file instanceof DiskStateFile)) return file;
    await file.close();
    return plain(file.read());
  }

  it('returns the initial state and then the last one written', async () => {
    const { path, images } = await history(5);
    for (const [number, image] of images.entries()) {
      assert.deepEqual(await found(path, image), plain(sampleState(number)));
    }
  });

  it('recovers the old or new state from a write torn at any byte', async () => {
    const { path, images } = await history(4);
    let torn = 0;
    for (let number = 1; number <= 4; number++) {
      const before = images[number - 1] ?? Buffer.alloc(0);
      const after = images[number] ?? Buffer.alloc(0);
      const changed = [...after.keys()].filter((at) => after[at] !== before[at]);
      const [first = 0] = changed;
      const last = changed.at(-1) ?? 0;
      for (let cut = first; cut <= last; cut++) {
        const image = Buffer.concat([after.subarray(0, cut), before.subarray(cut)]);
        assert.deepEqual(await found(path, image), plain(sampleState(number - 1)), `byte ${cut}`);
        torn++;
      }
      // Disks may reorder writes, so persist the last byte but not an earlier one.
      for (const missing of changed) {
        const image = Buffer.from(after);
        image[missing] = before[missing] ?? 0;
        assert.deepEqual(await found(path, image), plain(sampleState(number - 1)));
      }
    }
    assert.ok(torn > 300, `only ${torn} torn writes were tried`);
  });

  it('accepts new writes after a torn write', async () => {
    const { path, images } = await history(3);
    const torn = Buffer.from(images[3] ?? []);
    const at = [...torn.keys()].findLast((byte) => torn[byte] !== images[2]?.[byte]) ?? 0;
    torn[at] = (torn[at] ?? 0) ^ 0xff;
    writeFileSync(path, torn);
    const file = await openFile(path);
    await file.write(sampleState(30));
    await file.close();
    assert.deepEqual(await found(path, readFileSync(path)), plain(sampleState(30)));
  });

  it('is corrupt if both slots are invalid or the file is truncated', async () => {
    const { path, images } = await history(2);
    const image = Buffer.from(images[2] ?? []);
    for (const slot of [0, image.length / 2]) image[slot + 20] = (image[slot + 20] ?? 0) ^ 1;
    assert.equal(await found(path, image), 'corrupt');
    assert.equal(await found(path, Buffer.alloc(image.length)), 'corrupt');
    writeFileSync(path, images[2] ?? '');
    truncateSync(path, image.length - 1);
    assert.equal(await DiskStateFile.open(files, nodeStateFormat, path, dataId), 'corrupt');
  });

  it('reports a missing file or a different data id', async () => {
    const { path } = await history(1);
    assert.equal(
      await DiskStateFile.open(files, nodeStateFormat, join(folder, 'none'), dataId),
      'missing',
    );
    assert.equal(
      await DiskStateFile.open(files, nodeStateFormat, path, dataId.replace('0', '1')),
      'of-other-data',
    );
    assert.deepEqual(
      plain(DiskStateFile.salvage(files, nodeStateFormat, path)?.state ?? sampleState(9)),
      plain(sampleState(1)),
    );
    assert.equal(DiskStateFile.salvage(files, nodeStateFormat, join(folder, 'none')), undefined);
  });

  it('is fully preallocated', async () => {
    const { path } = await history(0);
    const { size, blocks } = statSync(path);
    await history(0);
    assert.ok(blocks * 512 >= size, `${blocks * 512} of ${size} bytes are there`);
    const file = await openFile(path);
    for (let number = 0; number < 8; number++) await file.write(sampleState(number));
    await file.close();
    assert.deepEqual([statSync(path).size, statSync(path).blocks], [size, blocks]);
  });
});
