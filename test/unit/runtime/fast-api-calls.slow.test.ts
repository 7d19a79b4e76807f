import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import {
  CliProcess,
  freePorts,
  startNode,
  temporaryFolder,
  until,
  writeReplicas,
} from '../../support/processes.ts';

const preload = new URL('../../support/runtime/provoke-lazy-deopt.js', import.meta.url);

function prepare(context: TestContext) {
  const folder = temporaryFolder();
  context.after(() => folder.remove());
  const file = join(folder.path, 'survivors');
  writeFileSync(file, '');
  const env = { NODE_OPTIONS: `--import=${preload}`, SURVIVORS: file };
  return { folder: folder.path, env, survivors: () => readFileSync(file, 'utf8') };
}

describe('a deoptimization during a native Buffer method', () => {
  it('does not abort the command', async (context) => {
    const { env, survivors } = prepare(context);
    const command = new CliProcess(['version'], { env });
    assert.deepEqual(await command.exited, { code: 0, signal: null }, command.stderr);
    assert.equal(survivors(), 'main.js\n');
  });

  it('does not abort a worker process', async (context) => {
    const { folder, env, survivors } = prepare(context);
    const [port = 0] = await freePorts(1);
    const replicasFile = writeReplicas(folder, [port]);
    const args = ['--workers=1'];
    const node = await startNode({ name: 'replica0', port, replicasFile, args, env });
    // The worker exits by itself once the main process is gone.
    await node.kill();
    await until('the worker has survived', () => survivors() === 'worker-main.js\n', 60_000);
  });
});
