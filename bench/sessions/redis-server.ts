import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { usageError } from '../../src/cli/framework/exit-code.ts';
import { freePorts, host } from '../../src/testing/free-ports.ts';
import type { RunScope } from '../support/run-scope.ts';

/**
 * Starts the `redis-server` on `PATH` as a single server that fsyncs every write before it
 * responds. It is killed when the scope ends.
 *
 * @throws QuorateError if Redis is not installed or fails to start.
 */
export async function startRedis(scope: RunScope): Promise<{ url: string; version: string }> {
  const [port] = await freePorts(1);
  const args = [
    ...['--bind', host, '--port', String(port), '--dir', scope.folder],
    ...['--appendonly', 'yes', '--appendfsync', 'always', '--save', ''],
  ];
  // Ctrl-C must reach only the benchmark, which then stops its servers.
  const child = spawn('redis-server', args, {
    stdio: ['ignore', 'pipe', 'inherit'],
    detached: true,
  });
  const closed = new Promise((resolve) => child.once('close', resolve));
  scope.defer(() => child.kill('SIGKILL') && closed);
  return new Promise((resolve, reject) => {
    let [version, lastLine] = ['', ''];
    createInterface({ input: child.stdout }).on('line', (line) => {
      lastLine = line;
      version = /version=([\d.]+)/.exec(line)?.[1] ?? version;
      if (/ready to accept/i.test(line)) resolve({ url: `redis://${host}:${port}`, version });
    });
    child.once('error', (error: NodeJS.ErrnoException) => {
      const advice =
        'redis-server is not on PATH: install Redis, which this benchmark compares with';
      reject(error.code === 'ENOENT' ? usageError(advice) : error);
    });
    child.once('close', () => reject(usageError(`redis-server failed to start: ${lastLine}`)));
  });
}
