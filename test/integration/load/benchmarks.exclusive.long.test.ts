/** Smoke tests for the programs of `npm run bench`. */

import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { workloadNames, workloads } from '../../../bench/workloads/workload.ts';
import { skipUnlessLong } from '../../support/long-suite.ts';
import { isOnPath } from '../../support/requirements.ts';

const mainOf = (name: string) =>
  fileURLToPath(new URL(`../../../bench/${name}/main.js`, import.meta.url));

async function run<Report>(name: string, args: readonly string[]): Promise<Report> {
  const main = [mainOf(name), ...args, '--json'];
  const { stdout } = await promisify(execFile)(process.execPath, main);
  return JSON.parse(stdout) as Report;
}

describe('npm run bench', { skip: skipUnlessLong }, () => {
  it('times an import and a join', async () => {
    const args = ['--keys', '3000', '--transfers', 'import,join'];
    const results = await run<readonly { readonly transfer: string }[]>('transfer', args);
    assert.deepEqual(
      results.map(({ transfer }) => transfer),
      ['import', 'join'],
    );
  });

  it('stops all its processes on Ctrl-C', async () => {
    const bench = spawn(process.execPath, [mainOf('growth'), '--seconds', '30'], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    await once(bench.stderr, 'data');
    bench.kill('SIGINT');
    assert.deepEqual(await once(bench, 'exit'), [130, null]);
  });

  it('measures latency before, during and after a join', async () => {
    const args = ['--keys', '300', '--rate', '100', '--seconds', '1'];
    const phases = await run<readonly { readonly phase: string }[]>('transfer', args);
    assert.deepEqual(
      phases.map(({ phase }) => phase),
      ['before', 'joining', 'after'],
    );
  });

  it('varies one size at a time, and times a restart at each size', async () => {
    const sizes = ['--keys', '20', '--nodes', '3', '--value-bytes', '10'];
    const runs = await run<readonly Record<string, number>[]>('growth', [
      ...sizes,
      '--seconds=0.1',
    ]);
    assert.deepEqual(
      runs.map(({ keys, nodes, valueBytes, startMs = 0 }) => [
        keys,
        nodes,
        valueBytes,
        startMs > 0,
      ]),
      [
        [20, 4, 100, true],
        [1_000, 3, 100, true],
        [1_000, 4, 10, true],
      ],
    );
  });

  async function countCleanRows(args: readonly string[]): Promise<number> {
    const { results } = await run<{
      readonly results: readonly {
        readonly cluster: string;
        readonly callsPerSecond: number;
        readonly errors: number;
      }[];
    }>('workloads', [...args, '--keys', '1000', '--rounds', '1', '--seconds', '0.2']);
    assert.ok(results.every(({ callsPerSecond, errors }) => callsPerSecond > 0 && errors === 0));
    return results.filter(({ cluster }) => cluster === 'Quorate').length;
  }

  it('measures compare-and-set without errors, with or without etcd installed', async () => {
    const args = ['--workloads', 'cas,cas-one-key', '--clients', 'node', '--callers', '1,9'];
    assert.equal(await countCleanRows(args), 4);
  });

  it('measures every grpc-go workload without errors or wrong results', {
    skip: !isOnPath('go') && 'needs go',
  }, async () => {
    const names = workloadNames.filter((name) => workloads[name].clients.includes('grpc-go'));
    const args = ['--workloads', names.join(), '--clients', 'grpc-go', '--callers', '2'];
    assert.equal(await countCleanRows(args), names.length);
  });
});
