import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { DurableStorage } from '../../../src/server/storage/records/durable-storage.ts';
import { LmdbTables } from '../../../src/server/storage/tables/lmdb-tables.ts';
import {
  errnos,
  failingCall,
  unmount,
  whyNoShim,
  whyNotMounted,
} from '../../support/disk/failing-calls.ts';
import { temporaryFolder } from '../../support/processes.ts';
import { numberKey, textRecord, versionAt } from '../../unit/model/samples.ts';

/**
 * LMDB and its binding on a full disk (requires mount privileges) and with failing system calls
 * (requires a C compiler). Tests are skipped without their prerequisite.
 * test/unit/server/storage/tables/group-commit.test.ts checks the same rules with simulated faults.
 */
const folder = temporaryFolder();
after(folder.remove);

const clock = new SystemClock();

describe('LmdbTables on a disk that is full', () => {
  const path = join(folder.path, 'small');
  const skip = whyNotMounted(path);
  after(() => {
    if (!skip) unmount(path);
  });

  it('rejects writes safely and accepts them once space is freed', { skip }, async () => {
    const ballast = join(path, 'ballast');
    writeFileSync(ballast, new Uint8Array(4 * 1024 * 1024));
    const tables = new LmdbTables({ clock }, join(path, 'data.mdb'));
    const storage = new DurableStorage(tables);
    const states: string[] = [];
    const isOpen = new Promise<void>((resolve) => {
      tables.onState((state) => {
        states.push(state);
        if (state === 'open') resolve();
      });
    });
    const acknowledged: number[] = [];
    const value = 'x'.repeat(50_000);
    const refusal = await (async () => {
      for (let number = 0; number < 256; number++) {
        const key = numberKey(number);
        try {
          await storage.applyBatch([{ key, record: textRecord(versionAt(1), value) }]);
          acknowledged.push(number);
        } catch (error: unknown) {
          return error;
        }
      }
      return undefined;
    })();
    assert.equal(refusal instanceof Error && 'code' in refusal && refusal.code, 'NO_SPACE');
    assert.ok(acknowledged.length > 10, `only ${acknowledged.length} fitted`);
    assert.equal(tables.state, 'read-only');
    await assert.rejects(tables.write([]), { code: 'NO_SPACE' });
    for (const number of acknowledged) {
      assert.equal(storage.get(numberKey(number))?.value?.bytes.length, value.length);
    }
    assert.equal(storage.entryCount(), acknowledged.length);
    rmSync(ballast);
    await isOpen;
    assert.deepEqual(states, ['read-only', 'open']);
    await storage.applyBatch([{ key: numberKey(255), record: textRecord(versionAt(2), value) }]);
    await tables.close();
    const reopened = new LmdbTables({ clock }, join(path, 'data.mdb'));
    const after = new DurableStorage(reopened);
    for (const number of [...acknowledged, 255]) {
      assert.equal(after.get(numberKey(number))?.value?.bytes.length, value.length);
    }
    assert.equal(after.entryCount(), acknowledged.length + 1);
    await reopened.close();
  });
});

describe('LmdbTables when a system call fails', () => {
  const shim = join(folder.path, 'shim.so');
  const skip = whyNoShim(shim);
  const script = fileURLToPath(new URL('../../support/disk/failing-disk.js', import.meta.url));
  let runs = 0;

  async function run(
    call: string,
    errno: number,
    largeValues = 0,
  ): Promise<Record<string, unknown>> {
    const directory = join(folder.path, `failing${runs++}`);
    mkdirSync(directory);
    const flag = join(directory, 'flag');
    const child = spawn(process.execPath, [script, directory, flag, String(largeValues)], {
      stdio: ['ignore', 'pipe', 'ignore'],
      env: {
        ...process.env,
        ...failingCall(shim, flag, call, errno),
      },
    });
    const exited = once(child, 'exit');
    const lines: string[] = [];
    for await (const line of createInterface({ input: child.stdout })) lines.push(line);
    assert.deepEqual(await exited, [0, null]);
    return JSON.parse(lines.findLast((line) => line.startsWith('{')) ?? '{}');
  }

  const { EIO, ENOSPC, EDQUOT } = errnos;

  for (const call of ['fdatasync', 'pwrite', 'meta']) {
    it(`stops acknowledging writes after EIO from ${call}`, { skip }, async () => {
      const seen = await run(call, EIO);
      assert.deepEqual(seen, {
        before: 'acknowledged',
        during: 'FAILED',
        after: 'FAILED',
        states: ['failed'],
        reopened: ['before'],
        unhandled: 0,
      });
    });
  }

  for (const call of ['fdatasync', 'pwrite']) {
    it(`accepts writes again after ENOSPC from ${call}`, { skip }, async () => {
      const seen = await run(call, ENOSPC);
      assert.deepEqual(seen, {
        before: 'acknowledged',
        during: 'NO_SPACE',
        after: 'acknowledged',
        states: ['read-only', 'open'],
        reopened: ['after', 'before'],
        unhandled: 0,
      });
    });
  }

  // lmdb 3.5.6 overran a heap buffer when the position and sizes of the write had many digits.
  it('survives EDQUOT from a large write to a large file', { skip }, async () => {
    const seen = await run('far', EDQUOT, 12);
    assert.deepEqual([seen['during'], seen['after']], ['NO_SPACE', 'acknowledged']);
    assert.deepEqual(seen['reopened'], ['after', 'before']);
  });

  it('names EDQUOT, for which Node.js has no text', { skip }, () => {
    const flag = join(folder.path, 'quota');
    const refusal = new URL('../../../src/server/storage/directory/refusal.js', import.meta.url);
    const program = `import { fdatasyncSync, openSync } from 'node:fs';
      import { unusable } from ${JSON.stringify(refusal)};
      try { fdatasyncSync(openSync(process.argv[1], 'w')); }
      catch (error) { console.log(unusable('data', error).message); }`;
    const env = { ...process.env, ...failingCall(shim, flag, 'fdatasync', EDQUOT) };
    const args = ['--input-type=module', '-e', program, flag];
    const { stdout } = spawnSync(process.execPath, args, { env, encoding: 'utf8' });
    assert.match(stdout, /\(disk quota exceeded, fdatasync\)/);
  });

  it('fails permanently after ENOSPC on the meta page', { skip }, async () => {
    const seen = await run('meta', ENOSPC);
    assert.deepEqual(seen['states'], ['read-only', 'failed']);
    assert.deepEqual([seen['during'], seen['after']], ['NO_SPACE', 'FAILED']);
    assert.deepEqual(seen['reopened'], ['before']);
  });
});
