/** The lock on a data directory whose node runs in another PID namespace, as in a container. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import {
  CliProcess,
  freePorts,
  runCli,
  temporaryFolder,
  until,
  writeReplicas,
} from '../../support/processes.ts';
import { skipWithoutLinux, skipWithoutTool } from '../../support/requirements.ts';

const mainPath = fileURLToPath(new URL('../../../src/cli/main.js', import.meta.url));
const namespace = ['--pid', '--mount-proc', '--kill-child'];
const skip =
  skipWithoutLinux ||
  skipWithoutTool('unshare') ||
  (spawnSync('unshare', [...namespace, 'true']).status !== 0 &&
    'needs the privilege to create a PID namespace');
const value = { kind: 'text', text: 'acknowledged' } as const;

describe('a data directory held by a node in another PID namespace', { skip }, () => {
  let folder: ReturnType<typeof temporaryFolder>;
  let directory: string;
  let ports: readonly number[];
  let stopNode: ((signal: NodeJS.Signals) => Promise<void>) | undefined;

  function nodeWords(port = 0): readonly string[] {
    const file = writeReplicas(folder.path, [port], `${port}.txt`);
    return ['replica', 'replica0', `${port}`, file, `--data-dir=${directory}`];
  }

  async function startInNamespace(): Promise<void> {
    const words = [...namespace, process.execPath, mainPath, ...nodeWords(ports[0])];
    // The node inherits the IPC channel, so it stops if this process dies.
    const child = spawn('unshare', words, {
      env: { PATH: process.env['PATH'] },
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    const exited = once(child, 'exit');
    let log = '';
    let isReady = false;
    child.stderr?.on('data', (chunk: Buffer) => {
      log += chunk;
    });
    child.once('message', () => {
      isReady = true;
    });
    stopNode = async (signal) => {
      if (child.exitCode !== null || child.signalCode !== null) return;
      // unshare forwards no signals, and exits only after the node has.
      const pid = Number(readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8'));
      if (pid > 0) process.kill(pid, signal);
      await exited;
    };
    await until('the node has started', () => isReady || child.exitCode !== null, 60_000);
    assert.ok(isReady, log);
  }

  function ask<Result>(request: (client: NodeClient) => Promise<Result>): Promise<Result> {
    const client = new NodeClient(`127.0.0.1:${ports[0]}`, { timeoutMs: 20_000 });
    return request(client).finally(() => client.close());
  }

  before(async () => {
    folder = temporaryFolder();
    directory = join(folder.path, 'data');
    ports = await freePorts(2);
    await startInNamespace();
  });
  after(async () => {
    await stopNode?.('SIGKILL');
    folder.remove();
  });

  it('is not compacted, and the refusal names the node', async () => {
    const { code, stderr } = await runCli(['compact', directory]);
    assert.equal(code, 2, stderr);
    assert.match(stderr, /replica0/);
  });

  it('is refused to a second node', async (t) => {
    const second = new CliProcess(nodeWords(ports[1]));
    t.after(() => second.kill());
    await until(
      'it has ended or started',
      () => second.exit !== undefined || second.isReady,
      60_000,
    );
    assert.equal(second.exit?.code, 2, second.stderr);
    assert.match(second.stderr, /in use/);
  });

  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    it(`is compacted without loss once ${signal} has stopped the node`, async () => {
      await ask((client) => client.put(signal, value));
      await stopNode?.(signal);
      const { code, stderr } = await runCli(['compact', directory]);
      assert.equal(code, 0, stderr);
      await startInNamespace();
      assert.deepEqual((await ask((client) => client.get(signal))).value, value);
    });
  }
});
