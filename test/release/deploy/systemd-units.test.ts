import assert from 'node:assert/strict';
import { execSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { temporaryFolder } from '../../support/processes.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';
import { deletedBy, oldExport } from './backup-folder.ts';

function setting(unit: string, name: string): string | undefined {
  const text = readFileSync(`deploy/systemd/${unit}.service`, 'utf8');
  return new RegExp(`^${name}=(.*)$`, 'm').exec(text)?.[1];
}

describe('the systemd units', () => {
  it('give a node no directory in which a snapshot would vanish at the next stop', () => {
    for (const name of ['PrivateTmp', 'DynamicUser', 'RuntimeDirectory', 'TemporaryFileSystem'])
      assert.equal(setting('quorate', name), undefined, name);
    assert.equal(setting('quorate', 'ProtectSystem'), 'strict');
  });

  it("lift journald's rate limit, which a value of 0 would leave at its default", () => {
    assert.equal(setting('quorate', 'LogRateLimitIntervalSec'), '1s');
    assert.equal(setting('quorate', 'LogRateLimitBurst'), '1000000');
  });

  // The unit uses flags of GNU find.
  it("delete only the backup job's own old and partial exports", {
    skip: skipWithoutLinux,
  }, (context) => {
    const folder = temporaryFolder();
    context.after(() => folder.remove());
    const deleted = deletedBy(folder.path, () => {
      for (const name of ['ExecStartPost', 'ExecStopPost']) {
        const [, filter] =
          setting('quorate-backup', name)?.split('find /var/lib/quorate-backup ') ?? [];
        assert.ok(filter, name);
        execSync(`find . ${filter}`, { cwd: folder.path });
      }
    });
    assert.deepEqual(deleted, [oldExport, `${oldExport}.partial`, `${oldExport}.gz`]);
  });

  it('fail the backup job with its export, and then delete only partial exports', {
    skip: skipWithoutLinux,
  }, (context) => {
    const folder = temporaryFolder();
    context.after(() => folder.remove());
    const run = (name: string) => {
      const command = (setting('quorate-backup', name) ?? assert.fail(name))
        .replace('/usr/local/bin/quorate', 'sh -c "exit 3"')
        .replaceAll('/var/lib/quorate-backup', '.');
      return spawnSync(command, { cwd: folder.path, shell: true }).status;
    };
    // Only in a unit of this type does ExecStartPost, which deletes old exports, wait for success.
    assert.equal(setting('quorate-backup', 'Type'), 'oneshot');
    assert.equal(setting('quorate-backup', 'SuccessExitStatus'), undefined);
    const deleted = deletedBy(folder.path, () =>
      assert.deepEqual([run('ExecStart'), run('ExecStopPost')], [3, 0]),
    );
    assert.deepEqual(deleted, [`${oldExport}.partial`]);
  });

  it('write exports to a directory that outlives the backup job', () => {
    const directory = `/var/lib/${setting('quorate-backup', 'StateDirectory')}/`;
    assert.ok(setting('quorate-backup', 'ExecStart')?.includes(`quorate export ${directory}`));
  });
});
