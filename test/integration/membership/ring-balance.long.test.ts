import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateClient } from '../../../src/client/index.ts';
import { byFirstByte, runCli, startCluster, until } from '../../support/processes.ts';

/** The number of keys from which balancing uses key counts. */
const keysMin = 10_000;

describe('quorate ring balance', () => {
  it('detects a node without keys, previews the plan and rebalances', async (t) => {
    const cluster = await startCluster({ isDurable: true, args: [byFirstByte] });
    const client = await QuorateClient.connect(`quorate://${cluster.address('replica0')}`);
    try {
      const target = ['-s', cluster.address('replica1')];
      const isEven = await runCli(['ring', 'balance', ...target]);
      assert.match(isEven.stderr, /the tokens are already evenly distributed/);
      // The keys start with a to z, so replica0 stores none of them.
      for (let count = 0; count < 1.3 * keysMin; count += 500) {
        const keys = Array.from({ length: 500 }, (_, index) => {
          return `${String.fromCharCode(97 + (index % 26))}${count + index}`;
        });
        await Promise.all(keys.map((key) => client.put(key, 'x'.repeat(100))));
      }
      let plan = isEven;
      const isSeen = async () => {
        plan = await runCli(['ring', 'balance', ...target]);
        return plan.stdout.includes('load');
      };
      await until('the keys are counted', isSeen, 30_000);
      t.diagnostic(plan.stdout);
      assert.match(plan.stdout, /^replica0 .* 0 → 2\d %$/m);
      const [, id = ''] = /--commit (\S+)/.exec(plan.stderr) ?? [];
      // Another node knows the plan from its id.
      const other = ['-s', cluster.address('replica2')];
      const begun = await runCli(['ring', 'balance', '--commit', id, ...other]);
      assert.match(begun.stderr, /the change has begun/);
      const { stdout } = await runCli(['ring', 'status', '--watch', ...target]);
      assert.match(stdout, /no change is under way\n$/);
      const { entries } = await cluster.client('replica0').describeCluster();
      assert.ok(entries > keysMin / 2, `${entries} keys`);
    } finally {
      await client.close();
      await cluster.stop();
    }
  });
});
