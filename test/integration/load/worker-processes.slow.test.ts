/**
 * Lifecycle of worker processes. Their responses are tested in
 * test/unit/server/api/grpc/direct-calls.test.ts.
 */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateClient } from '../../../src/client/index.ts';
import { byLength } from '../../support/long-suite.ts';
import { isRunning, type ProcessCluster, startCluster, until } from '../../support/processes.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';
import { NumberLoad } from '../../support/workloads/number-load.ts';

const kills = byLength({ ci: 3, release: 10, soak: 60 });

describe('the worker processes of a node', { skip: skipWithoutLinux }, () => {
  let cluster: ProcessCluster;

  before(async () => {
    cluster = await startCluster({ nodes: 3, isDurable: true, args: ['--doors=2'] });
  });
  after(() => cluster.stop());

  /** Finds ready workers by their process title, which they set once ready. */
  const workersOf = (name: string) => {
    const { pid } = cluster.node(name);
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8');
    const isWorker = (child: string) =>
      readFileSync(`/proc/${child}/cmdline`, 'utf8').startsWith('quorate worker');
    return children.trim().split(' ').filter(Boolean).filter(isWorker).map(Number);
  };

  for (const pipelining of [true, false]) {
    const calls = pipelining ? 'pipelined' : 'single';
    it(`can be killed every second with no failed read or wrong result (${calls} calls)`, async (t) => {
      const servers = cluster.names.map((name) => cluster.address(name)).join();
      const client = await QuorateClient.connect(`quorate://${servers}?timeout=10s`, {
        pipelining,
      });
      const load = new NumberLoad(client);
      for (let kill = 0; kill < kills; kill++) {
        await sleep(1_000);
        await load.more(50);
        for (const name of cluster.names) {
          await until(`${name} has all its workers`, () => workersOf(name).length === 2);
          process.kill(workersOf(name)[kill % 2] ?? assert.fail(), 'SIGKILL');
        }
      }
      await load.more(50);
      await load.stop();
      await client.close();
      t.diagnostic(`${load.rounds} rounds, ${load.failedWrites.length} writes uncertain`);
      assert.deepEqual(load.wrong, []);
      assert.deepEqual(load.failedReads, []);
      // Unsent writes were retried, so only writes with unknown outcome may fail.
      for (const { code, mayHaveApplied } of load.failedWrites) assert.ok(mayHaveApplied, code);
    });
  }

  it('leave signal handling to the node and exit with it', async () => {
    await until('both run', () => workersOf('replica0').length === 2);
    const workers = workersOf('replica0');
    for (const worker of workers)
      for (const signal of ['SIGINT', 'SIGTERM']) process.kill(worker, signal);
    const client = cluster.client('replica0');
    await client.put('key', { kind: 'text', text: 'value' });
    assert.deepEqual(workersOf('replica0'), workers);
    await cluster.kill('replica0');
    await until('they have ended', () => !workers.some(isRunning));
    await cluster.restart('replica0');
    const { value } = await client.get('key');
    assert.deepEqual(value, { kind: 'text', text: 'value' });
  });
});
