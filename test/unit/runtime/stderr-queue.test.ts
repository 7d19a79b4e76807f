import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { temporaryFolder } from '../../support/processes.ts';

const skip = process.platform !== 'linux' && 'only Linux can reopen a pipe';

it('an unread stderr pipe does not block after another process has shared it', { skip }, (test) => {
  const folder = temporaryFolder();
  test.after(folder.remove);
  const path = join(folder.path, 'log');
  execFileSync('mkfifo', [path]);
  const pipe = openSync(path, 'r+');
  test.after(() => closeSync(pipe));
  const script = `
    import { spawnSync } from 'node:child_process';
    import { openStderrQueue } from "${import.meta.resolve('../../../src/runtime/stderr-queue.js')}";
    const queue = openStderrQueue(String);
    spawnSync(process.execPath, ['--version'], { stdio: ['ignore', 'ignore', 'inherit'] });
    queue.write('x'.repeat(2_000_000));
    process.exit(0);`;
  const { status } = spawnSync(process.execPath, ['--input-type=module', '--eval', script], {
    stdio: ['ignore', 'ignore', pipe],
    timeout: 20_000,
    killSignal: 'SIGKILL',
  });
  assert.equal(status, 0);
});

it('a process exits cleanly after it has closed its input', () => {
  const script = `
    import { closeSync } from 'node:fs';
    import { openStderrQueue } from ${JSON.stringify(import.meta.resolve('../../../src/runtime/stderr-queue.js'))};
    openStderrQueue(String);
    closeSync(0);`;
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '--eval', script]);
  assert.deepEqual([status, stderr.toString()], [0, '']);
});
