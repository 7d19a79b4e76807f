/** What happens to the processes that the command of `quorate lock` starts. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import type { QuorateClient } from '../../../src/client/quorate-client.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { runCli, temporaryFolder, until } from '../../support/processes.ts';
import { skipWithoutLinux, skipWithoutTool } from '../../support/requirements.ts';

const main = fileURLToPath(new URL('../../../src/cli/main.js', import.meta.url));
const skip = skipWithoutLinux || skipWithoutTool('script') || skipWithoutTool('ps');

/** The state letter of a process; empty if it has ended. */
function stateOf(pid: number): string {
  const { stdout } = spawnSync('ps', ['-o', 'state=', '-p', String(pid)], { encoding: 'utf8' });
  return stdout.trim().replace('Z', '');
}

/**
 * A worker that ignores SIGTERM if its argument is an empty string. Its child records the worker's PID,
 * because a child forked after a test has seen the PID could miss the test's signal.
 */
const worker = `trap "$1" TERM; (echo $$ >> workers; exec sleep 30) & wait; [ -z "$1" ] && sleep 30`;

describe('quorate lock', { skip, concurrency: 2 }, () => {
  let cluster: TestCluster;
  let client: QuorateClient;
  before(async () => {
    cluster = await TestCluster.start({ nodes: 1 });
    client = await cluster.connect({ timeoutMs: 30_000 });
  });
  after(() => cluster.stop());

  /** Runs a script under a lock, from a shell that stays afterwards, and waits for its workers. */
  async function start(context: TestContext, name: string, job: string, workerCount: number) {
    const folder = temporaryFolder();
    const path = (file: string) => join(folder.path, file);
    const numbers = (file: string) =>
      existsSync(path(file))
        ? (readFileSync(path(file), 'utf8').match(/\d+/g) ?? []).map(Number)
        : [];
    writeFileSync(path('worker'), worker);
    writeFileSync(path('job'), `echo $PPID > holder\n${job}\n`);
    const lock = `"${process.execPath}" "${main}" lock ${name} --ttl 6s -s ${cluster.address('replica0')}`;
    const line = `sleep 30 & echo $! > bystander; ${lock} -- sh job 2> errors; echo $? > code; read reply`;
    const onTerminal = name.startsWith('terminal');
    const args = onTerminal ? ['-qec', line, '/dev/null'] : ['-c', line];
    const shell = spawn(onTerminal ? 'script' : 'sh', args, {
      cwd: folder.path,
      stdio: ['pipe', 'ignore', 'ignore'],
    });
    const running = (file: string) => numbers(file).filter((pid) => stateOf(pid) !== '');
    context.after(() => {
      for (const pid of ['holder', 'workers', 'bystander'].flatMap(running))
        process.kill(pid, 'SIGKILL');
      shell.kill('SIGKILL');
      folder.remove();
    });
    await until('the workers start', () => numbers('workers').length === workerCount);
    const [holder = assert.fail('the job did not start')] = numbers('holder');
    const exitCode = async () => {
      await until('quorate exits', () => numbers('code').length > 0);
      assert.equal(running('bystander').length, 1);
      return numbers('code')[0];
    };
    return { holder, exitCode, path, workers: () => running('workers') };
  }

  it('kills detached and env -i children on a terminal when the lock is lost', async (context) => {
    const job = '(setsid sh worker "" &); env -i /bin/sh worker "" & sh worker ""';
    const { exitCode, workers } = await start(context, 'terminal-lost', job, 3);
    await client.delete('lock:terminal-lost');
    assert.deepEqual([await exitCode(), workers()], [5, []]);
  });

  it('keeps the lock until the workers have cleaned up after SIGTERM', async (context) => {
    const job =
      'sh worker "touch stopping; until [ -e proceed ]; do sleep 0.05; done"; echo next step';
    const { holder, exitCode, path, workers } = await start(context, 'terminal-term', job, 1);
    process.kill(holder, 'SIGTERM');
    await until('the worker cleans up', () => existsSync(path('stopping')));
    assert.notEqual(await client.get('lock:terminal-term'), undefined);
    writeFileSync(path('proceed'), '');
    assert.deepEqual([await exitCode(), workers()], [143, []]);
  });

  it('suspends the job on SIGTSTP, and stops it on SIGUSR2', async (context) => {
    const { holder, exitCode, workers } = await start(
      context,
      'usr2',
      'setsid sh worker - & wait',
      1,
    );
    process.kill(holder, 'SIGTSTP');
    await until('all are suspended', () => [holder, ...workers()].map(stateOf).join() === 'T,T');
    process.kill(holder, 'SIGCONT');
    process.kill(holder, 'SIGUSR2');
    assert.deepEqual([await exitCode(), workers()], [140, []]);
    assert.equal(await client.get('lock:usr2'), undefined);
  });

  it('delivers exactly one SIGTERM to the job of a nested lock', async (context) => {
    const program = `process.on('SIGTERM', () => {
      fs.appendFileSync('signals', 'TERM ');
      setTimeout(process.exit, 1000);
    });
    fs.writeFileSync('workers', String(process.pid));
    setTimeout(() => {}, 30000);`;
    const lock = `"${process.execPath}" "${main}" lock inner -s ${cluster.address('replica0')}`;
    const job = `exec ${lock} -- "${process.execPath}" -e "${program}"`;
    const { holder, exitCode, path } = await start(context, 'outer', job, 1);
    process.kill(holder, 'SIGTERM');
    assert.deepEqual([await exitCode(), readFileSync(path('signals'), 'utf8')], [0, 'TERM ']);
  });

  it('does not let a suspended job continue after the lock has expired', async (context) => {
    const job = 'echo $$ > workers; until [ -e proceed ]; do :; done; : > wrote; sleep 30';
    const { holder, exitCode, path, workers } = await start(context, 'expired', job, 1);
    process.kill(holder, 'SIGTSTP');
    await until('all are suspended', () => [holder, ...workers()].map(stateOf).join() === 'T,T');
    await client.lock('expired', () => writeFileSync(path('proceed'), ''));
    process.kill(holder, 'SIGCONT');
    assert.deepEqual([await exitCode(), existsSync(path('wrote'))], [5, false]);
  });

  it('names a lost lock whose name looks like a token', async (context) => {
    const name = 'job-3f2b8c1e-9a4d-4e7b-b6c5-1d2e3f4a5b6c';
    const { exitCode, path } = await start(context, name, 'sh worker -', 1);
    await client.delete(`lock:${name}`);
    assert.equal(await exitCode(), 5);
    assert.match(readFileSync(path('errors'), 'utf8'), new RegExp(`lost the lock "${name}"`));
  });

  it('leaves a daemon running after a normal exit', async (context) => {
    const { exitCode, workers } = await start(context, 'daemon', 'sh worker - & exit 7', 1);
    assert.deepEqual([await exitCode(), workers().length], [7, 1]);
  });
});

it('quorate lock tells a free lock, a held lock and an outage apart', async (test) => {
  const cluster = await TestCluster.start({ nodes: 2 });
  test.after(() => cluster.stop());
  const client = await cluster.connect({ timeoutMs: 30_000 });
  const lock = async (wait: string) => {
    const flags = ['--wait', wait, '-s', cluster.address('replica0')];
    const { code, stderr } = await runCli(['lock', 'job', ...flags, '--', 'sh', '-c', 'exit 7']);
    return [code, /is held|NOT_ENOUGH_REPLICAS/.exec(stderr)?.[0]];
  };
  assert.deepEqual(await lock('0s'), [7, undefined]);
  assert.deepEqual(await client.lock('job', () => lock('0')), [75, 'is held']);
  await cluster.kill('replica1');
  for (const result of await Promise.all([lock('0s'), lock('2s')]))
    assert.deepEqual(result, [3, 'NOT_ENOUGH_REPLICAS']);
});
