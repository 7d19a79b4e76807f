import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { after, beforeEach, describe, it, type TestContext } from 'node:test';
import { nativeFiles } from '../../../src/runtime/native-files.ts';
import { replaceFile } from '../../../src/runtime/replace-file.ts';
import { temporaryFolder } from '../../support/processes.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';

/** The kernel's encoding of `u::rw,u:1234:r,g::-,m::r,o::-`. The file's mode shows as 0640. */
const oneReader = Buffer.from(
  '02000000 01000600ffffffff 02000400d2040000 04000000ffffffff 10000400ffffffff 20000000ffffffff'.replaceAll(
    ' ',
    '',
  ),
  'hex',
);
const denied = (): never => {
  throw Object.assign(new Error('denied'), { code: 'EPERM' });
};

function withOpen<T>(path: string, use: (descriptor: number) => T): T {
  const descriptor = fs.openSync(path, 'r');
  try {
    return use(descriptor);
  } finally {
    fs.closeSync(descriptor);
  }
}

function grant(path: string, kind: 'access' | 'default'): void {
  withOpen(path, (file) => nativeFiles().setAttrSync(file, `system.posix_acl_${kind}`, oneReader));
}

function skipWithoutAcls(): string | false {
  const probe = temporaryFolder();
  try {
    grant(probe.path, 'default');
    return false;
  } catch (error: unknown) {
    return `needs ACLs: ${error}`;
  } finally {
    probe.remove();
  }
}

describe('the ACL of a replaced file', { skip: skipWithoutLinux || skipWithoutAcls() }, () => {
  const folder = temporaryFolder();
  let directory: string;
  let path: string;
  beforeEach(() => {
    directory = fs.mkdtempSync(join(folder.path, 'acl-'));
    path = join(directory, 'file');
    fs.writeFileSync(path, 'old');
    fs.chmodSync(path, 0o640);
  });
  after(() => folder.remove());

  function accessAfter(mode: number): readonly [mode: number, acl: Buffer | null] {
    replaceFile(path, 'new', mode);
    const acl = withOpen(path, (file) =>
      nativeFiles().getAttrSync(file, 'system.posix_acl_access'),
    );
    return [fs.statSync(path).mode & 0o777, acl];
  }

  it('is kept for a users file and for a private key', () => {
    grant(path, 'access');
    for (const mode of [0o644, 0o600]) assert.deepEqual(accessAfter(mode), [0o640, oneReader]);
  });

  it("is the directory's default ACL if a replaced users file had none", () => {
    grant(directory, 'default');
    assert.deepEqual(accessAfter(0o644), [0o640, oneReader]);
  });

  it("gives a private key no reader from the directory's default ACL", () => {
    grant(directory, 'default');
    assert.deepEqual(accessAfter(0o600), [0o640, null]);
  });

  it('masks a default ACL that cannot be removed from a private key', ({ mock }) => {
    grant(directory, 'default');
    mock.method(nativeFiles(), 'removeAttrSync', denied);
    assert.equal(accessAfter(0o600)[0], 0o600);
  });

  it("is the directory's default ACL if the file is new", () => {
    grant(directory, 'default');
    fs.rmSync(path);
    assert.deepEqual(accessAfter(0o644), [0o640, oneReader]);
  });

  for (const [action, deny] of [
    ['set the ACL', ({ mock }: TestContext) => mock.method(nativeFiles(), 'setAttrSync', denied)],
    ['keep the group', ({ mock }: TestContext) => mock.method(fs, 'fchownSync', denied)],
  ] as const) {
    it(`gives way to the mode of a new file if the user cannot ${action}`, (context) => {
      for (const mode of [0o644, 0o600]) {
        grant(path, 'access');
        const { mock } = deny(context);
        assert.deepEqual(accessAfter(mode), [mode, null]);
        mock.restore();
      }
    });
  }
});
