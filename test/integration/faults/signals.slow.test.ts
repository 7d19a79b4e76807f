/** The signal table of docs/reference/signals.md, on real processes and terminals. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import {
  freePorts,
  isRunning,
  mainPath,
  startCluster,
  temporaryFolder,
  until,
  writeReplicas,
} from '../../support/processes.ts';
import { skipWithoutLinux, skipWithoutTool } from '../../support/requirements.ts';

function descendantsOf(pid: number | undefined): readonly number[] {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? [];
  return children.map(Number).flatMap((child) => [child, ...descendantsOf(child)]);
}

/** Delays the opening of stdin, which fails if the terminal closes meanwhile. */
const slowStdin = `
  import tty from 'node:tty';
  tty.ReadStream = class extends tty.ReadStream {
    constructor(fd) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500);
      super(fd);
    }
  };`;

/** Runs a command on a terminal, closes the terminal once it shows `ready`, and expects a clean exit. */
async function closeTerminal(context: TestContext, words: string, ready: RegExp): Promise<void> {
  const folder = temporaryFolder();
  writeReplicas(folder.path, await freePorts(1));
  // The subshell survives the hangup to record the exit code.
  const command = `(trap : HUP; "${process.execPath}" "${mainPath}" ${words}; echo $? > code); :`;
  const terminal = spawn('script', ['-qc', command, '/dev/null'], {
    cwd: folder.path,
    env: {
      PATH: process.env['PATH'],
      NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(slowStdin)}`,
    },
  });
  let shown = '';
  let pids: readonly number[] = [];
  terminal.stdout.on('data', (chunk) => {
    shown += chunk;
  });
  context.after(() => {
    terminal.kill('SIGKILL');
    for (const pid of pids.filter(isRunning)) process.kill(pid, 'SIGKILL');
    folder.remove();
  });
  await until(
    () => shown,
    () => ready.test(shown),
    30_000,
  );
  const [, , main, child] = descendantsOf(terminal.pid);
  assert.ok(main && child);
  pids = [main, child];
  // A paused child prolongs the shutdown until the repeated SIGHUP has arrived.
  process.kill(child, 'SIGSTOP');
  terminal.kill('SIGKILL');
  await until('the terminal is closed', () => terminal.signalCode !== null);
  for (const [pid, signal] of [
    [main, 'SIGHUP'],
    [child, 'SIGCONT'],
  ] as const)
    if (isRunning(pid)) process.kill(pid, signal);
  const path = join(folder.path, 'code');
  await until('the command has exited', () => existsSync(path) && readFileSync(path).length > 0);
  assert.equal(readFileSync(path, 'utf8'), '0\n');
  assert.deepEqual(pids.filter(isRunning), []);
}

describe('signals', { skip: skipWithoutLinux || skipWithoutTool('script') }, () => {
  it('a node without a terminal and its worker ignore the customary signals', async (context) => {
    const cluster = await startCluster({ nodes: 1, args: ['--workers=1'] });
    context.after(() => cluster.stop());
    const node = cluster.node('replica0');
    const workers = descendantsOf(node.pid);
    assert.equal(workers.length, 1);
    for (const signal of ['SIGPIPE', 'SIGHUP', 'SIGUSR1'])
      for (const pid of [...workers, node.pid]) process.kill(pid, signal);
    await node.until('two are logged', () => node.stderr.match(/ignored a signal/g)?.length === 2);
    await cluster.client('replica0').put('key', { kind: 'text', text: 'value' });
    assert.deepEqual(await cluster.stopNode('replica0'), { code: 0, signal: null });
    assert.doesNotMatch(node.stderr, /inspector|worker process (exited|wrote)/);
  });

  it('a node stops gracefully when its terminal closes', (context) =>
    closeTerminal(context, 'replica replica0 --in-memory --workers=1', /ready/));

  it('a local cluster stops gracefully when its terminal closes', (context) =>
    closeTerminal(context, 'cluster --in-memory --no-zookeeper', /Ctrl-C/));

  it('a node exits if its launcher disappears during startup', async (context) => {
    const folder = temporaryFolder();
    writeReplicas(folder.path, await freePorts(3));
    const node = spawn(process.execPath, [mainPath, 'replica', 'replica0'], {
      cwd: folder.path,
      env: { ...process.env, LAUNCHED_BY_QUORATE: '1' },
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    });
    context.after(() => {
      node.kill('SIGKILL');
      folder.remove();
    });
    node.disconnect();
    await until('the node has exited', () => node.exitCode !== null);
  });
});
