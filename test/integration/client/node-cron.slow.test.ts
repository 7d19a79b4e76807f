import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import cron from 'node-cron';
import { runCoordinator } from '../../../src/client/adapters/node-cron.ts';
import { TestCluster } from '../../../src/testing/index.ts';

describe('a job of node-cron', () => {
  it('runs in exactly one process each time it is due', async (test) => {
    const cluster = await TestCluster.start();
    test.after(() => cluster.stop());
    const client = await cluster.connect({ timeoutMs: 10_000 });
    const ran: string[] = [];
    const tasks = ['p', 'q', 'r'].map((process) =>
      cron.schedule('* * * * * *', ({ dateLocalIso }) => void ran.push(dateLocalIso), {
        name: 'clean-up',
        distributed: true,
        runCoordinator: runCoordinator(client),
        logger: {
          info() {},
          warn() {},
          debug() {},
          error: (reason) => assert.fail(`${process}: ${reason}`),
        },
      }),
    );
    while (ran.length < 3) await new Promise((resolve) => setTimeout(resolve, 100));
    await Promise.all(tasks.map((task) => task.destroy()));
    assert.equal(new Set(ran).size, ran.length);
  });
});
