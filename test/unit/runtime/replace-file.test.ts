import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, it, type TestContext } from 'node:test';
import { ExportFile } from '../../../src/cli/backup/export-file.ts';
import { replaceFile } from '../../../src/runtime/replace-file.ts';
import { temporaryFolder } from '../../support/processes.ts';

describe('a file that a command writes', () => {
  let folder: ReturnType<typeof temporaryFolder>;
  const at = (name: string): string => join(folder.path, name);
  const read = (): string => fs.readFileSync(at('file'), 'utf8');
  const failWith = (code: string) => (): never => {
    throw Object.assign(new Error(code), { code });
  };
  beforeEach(() => {
    folder = temporaryFolder();
    fs.writeFileSync(at('file'), 'old');
  });
  afterEach(() => folder.remove());

  /** Records the name that each file or directory has when it is fsynced. */
  function recordSyncs(context: TestContext): readonly unknown[] {
    const synced: unknown[] = [];
    context.mock.method(fs, 'fsyncSync', (descriptor: number) => {
      const names = ['.', ...fs.readdirSync(folder.path, { recursive: true, encoding: 'utf8' })];
      synced.push(names.find((name) => fs.statSync(at(name)).ino === fs.fstatSync(descriptor).ino));
    });
    return synced;
  }

  function modeAfter(previous: number, mode: number): number {
    fs.chmodSync(at('file'), previous);
    replaceFile(at('file'), 'new', mode);
    return fs.statSync(at('file')).mode & 0o777;
  }

  it('is fsynced before its rename, and so is every changed directory', (context) => {
    const synced = recordSyncs(context);
    replaceFile(at('a/b/key'), 'new', 0o600);
    assert.deepEqual(synced, ['.', 'a', `a/b/key.${process.pid}.new`, 'a/b']);
  });

  it('has a durable name if it is an export', async (context) => {
    const output = await ExportFile.open(at('export'), false);
    const synced = recordSyncs(context);
    output.finish();
    output.close();
    assert.deepEqual(synced, ['export.partial', '.']);
  });

  it('is unchanged after a failed fsync, but written if fsync is unsupported', (context) => {
    const { mock } = context.mock.method(fs, 'fsyncSync', failWith('EIO'));
    assert.throws(() => replaceFile(at('file'), 'new', 0o644), /cannot write .*EIO/);
    assert.deepEqual([read(), fs.readdirSync(folder.path)], ['old', ['file']]);
    mock.mockImplementation(failWith('EINVAL'));
    replaceFile(at('file'), 'new', 0o644);
    assert.equal(read(), 'new');
  });

  it('keeps its mode and owner, unless that would publish a private key', () => {
    if (process.getuid?.() === 0) fs.chownSync(at('file'), 1234, 5678);
    const before = fs.statSync(at('file'));
    assert.equal(modeAfter(0o600, 0o644), 0o600);
    assert.equal(modeAfter(0o640, 0o600), 0o640);
    assert.equal(modeAfter(0o644, 0o600), 0o600);
    const { uid, gid } = fs.statSync(at('file'));
    assert.deepEqual([uid, gid], [before.uid, before.gid]);
  });

  it('stays readable if it cannot keep its owner, unless it is a private key', (context) => {
    context.mock.method(fs, 'fchownSync', failWith('EPERM'));
    assert.equal(modeAfter(0o640, 0o644), 0o644);
    assert.equal(modeAfter(0o640, 0o600), 0o600);
  });

  it('becomes readable if it was an empty placeholder', () => {
    fs.truncateSync(at('file'));
    assert.equal(modeAfter(0o600, 0o644), 0o644);
  });

  it('replaces a symbolic link, and leaves its target alone', () => {
    fs.symlinkSync('file', at('link'));
    replaceFile(at('link'), 'new', 0o644);
    assert.deepEqual([read(), fs.readFileSync(at('link'), 'utf8')], ['old', 'new']);
  });

  it('replaces neither a pipe nor the file behind a descriptor', (context) => {
    execFileSync('mkfifo', [at('pipe')]);
    const descriptor = fs.openSync(at('file'), 'a');
    context.after(() => fs.closeSync(descriptor));
    for (const path of [at('pipe'), `/dev/fd/${descriptor}`])
      assert.throws(() => replaceFile(path, 'new', 0o644), /not a regular file/);
  });
});
