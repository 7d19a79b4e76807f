import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../../../src/runtime/system-random.ts';
import { takeChangeLog } from '../../../../../src/server/storage/directory/change-log-file.ts';
import { DataDirectory } from '../../../../../src/server/storage/directory/data-directory.ts';
import { systemFileAccess } from '../../../../../src/server/storage/tables/system-file-access.ts';

const log = {
  runs: [{ runId: 2n ** 64n - 1n, number: 2 ** 40 + 2 }],
  first: 2 ** 40,
  entries: [
    ['\xff'.repeat(1_024), { clock: 2n ** 63n, node: 'nœud', number: 7 }],
    ['\0', { clock: 1n, node: 'a' }],
  ] as const,
};

describe('the change log file', () => {
  let path: string;
  const open = () =>
    DataDirectory.open({ clock: new SystemClock(), random: new SystemRandom() }, path, {
      ...{ clusterName: 'quorate', node: 'a', rebuild: false },
    });
  const write = ({ tables }: DataDirectory) =>
    tables.write([{ table: 'hints', key: Uint8Array.of(1), value: Uint8Array.of(1) }]);
  const take = async () => {
    const directory = await open();
    const taken = directory.takeChangeLog();
    await directory.close();
    return taken && { ...taken, entries: [...taken.entries] };
  };

  beforeEach(async () => {
    path = mkdtempSync(join(tmpdir(), 'quorate-change-log-'));
    const directory = await open();
    await write(directory);
    await directory.close(() => log);
  });
  afterEach(() => rmSync(path, { recursive: true }));

  it('is returned to the next run only', async () => {
    assert.deepEqual([await take(), await take()], [log, undefined]);
  });

  it('is ignored after a release without change log support has written data', async () => {
    const directory = await open();
    await write(directory);
    await directory.close();
    assert.equal(await take(), undefined);
  });

  it('is ignored after a release without change log support has started', async () => {
    const directory = await open();
    const state = directory.stateFile.read();
    await directory.stateFile.write({ ...state, provenance: { ...state.provenance, marks: [1n] } });
    await directory.close();
    assert.equal(await take(), undefined);
  });

  it('is removed and ignored if it is truncated or corrupt', async () => {
    const file = join(path, 'change-log');
    const bytes = readFileSync(file);
    writeFileSync(file, Buffer.from(bytes).fill(1, bytes.length - 1));
    assert.equal(await take(), undefined);
    for (let length = 0; length < 6; length++) {
      writeFileSync(file, bytes.subarray(0, length));
      assert.equal(takeChangeLog(systemFileAccess, path, new Uint8Array()), undefined);
    }
    assert.ok(!readdirSync(path).includes('change-log'));
  });
});
