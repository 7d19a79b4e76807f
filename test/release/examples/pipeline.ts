import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { TestContext } from 'node:test';
import { QuorateClient } from '../../../src/client/index.ts';
import { userEnvironment } from '../../support/cli/installation.ts';
import { startCluster } from '../../support/processes.ts';
import type { ProgramCommand } from './jobs-program.ts';

/** Far more calls than a node accepts at once. */
const words = ['text', 'ten', ...Array(10_000).keys()];

/** Ends the Pipeline example's coordinator with `signal` after the first response. */
export async function checkPipeline(
  context: TestContext,
  { program, cwd }: ProgramCommand,
  signal: 'SIGTERM' | 'SIGKILL',
): Promise<void> {
  const cluster = await startCluster({ nodes: 3 });
  context.after(() => cluster.stop());
  await using client = await QuorateClient.connect(`quorate://${cluster.address('replica2')}`);
  await client.put('example/words/text', 'not a number');
  await client.put('example/words/ten', '10');

  // The example can only connect to replica0 at first.
  cluster.pause('replica1');
  const addresses = [cluster.address('replica0'), cluster.address('replica1')];
  const child = spawn(program, addresses, { cwd, env: userEnvironment, timeout: 120_000 });
  child.stdin.end(words.join(' '));
  const lines: string[] = [];
  for (const output of [child.stdout, child.stderr]) {
    createInterface(output).on('line', (line) => {
      if (!line.includes('is retried')) lines.push(line);
    });
  }
  child.stdout.once('data', () => {
    cluster.resume('replica1');
    cluster.node('replica0').signal(signal);
  });
  const [code] = await once(child, 'close');

  assert.equal(code, 1);
  const rest = lines.filter((line) => !/^example\/words\/\d+ 1$/.test(line)).sort();
  if (signal === 'SIGKILL') return assert.match(rest.join(), /\d+ calls have an unknown outcome/);
  assert.match(rest.join('\n'), /^.* 1 of 10002 calls failed\n.*\/ten 11\n.*\/text failed: .*$/);
  assert.equal(new Set(lines).size, words.length + 1);
}
