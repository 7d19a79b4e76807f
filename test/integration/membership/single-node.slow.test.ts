import assert from 'node:assert/strict';
import { join } from 'node:path';
import { it } from 'node:test';
import {
  CliProcess,
  freePorts,
  runCli,
  temporaryFolder,
  writeReplicas,
} from '../../support/processes.ts';

it('runs one node without a file, restores its snapshot, and restarts it by name', async (context) => {
  const folder = temporaryFolder();
  const [port = 0] = await freePorts(1);
  let running: CliProcess | undefined;
  const stop = async () => {
    running?.signal('SIGTERM');
    await running?.exited;
  };
  context.after(() => stop().then(folder.remove));
  const start = async (line: string) => {
    await stop();
    const started = new CliProcess(line.split(' '), { cwd: folder.path });
    running = started;
    await started.until(
      'it is ready',
      () => started.isReady || started.stdout.includes('is ready'),
    );
  };
  const ask = async (...words: string[]) =>
    (await runCli([...words, '-s', `127.0.0.1:${port}`])).stdout;
  const cluster = `cluster --nodes 1 --port ${port} --no-zookeeper`;

  await assert.rejects(start(`${cluster} --data-dir copy --restore`), /found no snapshots/);
  await start(`${cluster} --data-dir live`);
  await ask('put', 'k', 'before');
  await ask('snapshot', join(folder.path, 'copy', 'replica0'));
  await ask('put', 'k', 'after');
  await start(`${cluster} --data-dir copy --restore`);
  assert.equal(await ask('get', 'k'), 'before\n');

  await assert.rejects(
    start(`${cluster.replace('--nodes 1', '--nodes 2')} --data-dir live`),
    /data for 1 of 2 nodes/,
  );

  writeReplicas(folder.path, [port]);
  await start('replica replica0 --data-dir live/replica0 --workers 0');
  assert.equal(await ask('get', 'k'), 'after\n');
});
