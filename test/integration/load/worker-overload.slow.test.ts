import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { connect } from 'node:net';
import { it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import { summarizeHealth } from '../../../src/server/status/health-summary.ts';
import { freePorts, temporaryFolder, until, writeReplicas } from '../../support/processes.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';

const mainPath = fileURLToPath(new URL('../../../src/cli/main.js', import.meta.url));

// A node reads its open file limit from /proc.
it('reports the refusals of a worker process in status and metrics', {
  skip: skipWithoutLinux,
}, async (context) => {
  const folder = temporaryFolder();
  const [port = 0] = await freePorts(1);
  const replicas = writeReplicas(folder.path, [port]);
  const words = ['replica', 'replica0', `${port}`, replicas, '--in-memory', '--workers=1'];
  // With this limit, a worker accepts 134 connections and the main process 204.
  const script = ['-c', 'ulimit -n 300 && exec "$@"', 'sh', process.execPath, mainPath, ...words];
  const node = spawn('sh', script, { stdio: 'ignore' });
  const client = new NodeClient(`127.0.0.1:${port}`);
  context.after(() => {
    client.close();
    node.kill('SIGKILL');
    folder.remove();
  });
  const status = () => client.describeCluster().catch(() => undefined);
  await until('the node is ready', async () => (await status())?.status === 'ready', 30_000);

  const open = () => connect(port, '127.0.0.1').on('error', () => undefined);
  const sockets = Array.from({ length: 150 }, open);
  await until('status names the overload', async () =>
    /^replica0 is overloaded.*connection limit/.test((await status())?.warnings.join() ?? ''),
  );
  assert.equal(summarizeHealth(await client.describeCluster()).tone, 'bad');
  for (const socket of sockets) socket.destroy();
  await until('the metric counts the refusals', async () => {
    const response = await fetch(`http://127.0.0.1:${port}/metrics`).catch(() => undefined);
    const metrics = (await response?.text()) ?? '';
    return /^quorate_overload_refusals_total\{cause="connections"\} [1-9]/m.test(metrics);
  });
});
