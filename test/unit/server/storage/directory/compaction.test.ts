import assert from 'node:assert/strict';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../../../src/runtime/system-random.ts';
import { compactDirectory } from '../../../../../src/server/storage/directory/compaction.ts';
import { DataDirectory } from '../../../../../src/server/storage/directory/data-directory.ts';
import { systemFileAccess } from '../../../../../src/server/storage/tables/system-file-access.ts';
import { temporaryFolder } from '../../../../support/processes.ts';

const components = { clock: new SystemClock(), random: new SystemRandom() };
const mebibyte = 1024 * 1024;

it('stops a compaction that outgrows its estimate before it fills the disk', async (context) => {
  const { path, remove } = temporaryFolder();
  context.after(remove);
  const owner = { clusterName: 'quorate', node: 'replica0', rebuild: false };
  const directory = await DataDirectory.open(components, path, owner);
  // Each of these values takes a whole page of 4 KiB, so 8 MiB of them need 16 MiB.
  const value = Buffer.alloc(2_100);
  const keys = Array.from({ length: 4_000 }, (_, index) => Buffer.from(`key ${index}`));
  await directory.tables.write(keys.map((key) => ({ table: 'hints', key, value })));
  await directory.tables.checkpointAll();
  await directory.close();

  const copies = () => readdirSync(path).filter((name) => name.endsWith('.compacted'));
  let roomBytes = 0;
  context.mock.method(systemFileAccess, 'space', () => {
    const copyBytes = copies().reduce((sum, name) => sum + statSync(join(path, name)).size, 0);
    const freeBytes = roomBytes - copyBytes;
    return { sizeBytes: 1_024 * mebibyte, freeBytes, blockBytes: 4_096 };
  });
  const compact = (roomMebibytes: number) => {
    roomBytes = roomMebibytes * mebibyte;
    return compactDirectory(components, path, { onProgress: () => undefined });
  };
  for (const roomMebibytes of [15, 17]) {
    await assert.rejects(compact(roomMebibytes), /including the disk reserve.*No data was lost/);
    assert.deepEqual(copies(), []);
  }
  // This is less than the reserve of such a disk.
  assert.ok((await compact(40)).bytesAfter > 8 * mebibyte);
});
