import assert from 'node:assert/strict';
import { it } from 'node:test';
import { QuorateError } from '../../src/base/quorate-error.ts';
import { summarizeHealth } from '../../src/server/status/health-summary.ts';
import { startCluster, until } from '../support/processes.ts';

it('reports the refusals of a worker process in status and metrics', async (context) => {
  const cluster = await startCluster({ nodes: 1, args: ['--workers=1'] });
  context.after(() => cluster.stop());
  const client = cluster.client('replica0', { timeoutMs: 20_000 });
  await client.get('key');

  // The worker keeps running, and queues small requests for the main process up to its limit.
  const hasty = cluster.client('replica0', { timeoutMs: 300 });
  await hasty.connect();
  cluster.pause('replica0');
  const value = { kind: 'text', text: 'v'.repeat(15_000) } as const;
  let refused = 0;
  const put = () =>
    hasty.put('key', value).catch((error: unknown) => {
      if (QuorateError.from(error).code === 'OVERLOADED') refused++;
    });
  const isRefusing = async (): Promise<boolean> => {
    await Promise.all(Array.from({ length: 500 }, put));
    return refused >= 3;
  };
  await until('the worker refuses requests', isRefusing, 40_000);
  cluster.resume('replica0');

  await until('status names the overload', async () => {
    const status = await client.describeCluster();
    const isNamed = /^replica0 is overloaded.*arrive faster/.test(status.warnings.join());
    return isNamed && summarizeHealth(status).tone === 'bad';
  });
  const metrics = await (await fetch(`http://${cluster.address('replica0')}/metrics`)).text();
  assert.match(metrics, /^quorate_overload_refusals_total\{cause="requests"\} [1-9]/m);
});
