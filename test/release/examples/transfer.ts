/** Kills the coordinator of the example's transaction, once after the commit and once before it. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { TestCluster } from '../../../src/testing/index.ts';
import { until } from '../../support/processes.ts';
import { JobsProgram, type ProgramCommand } from './jobs-program.ts';
import { startLossyProxy } from './lossy-proxy.ts';

export async function checkTransfer(context: TestContext, command: ProgramCommand): Promise<void> {
  await using cluster = await TestCluster.start({ nodes: 3 });
  const client = await cluster.connect({ timeoutMs: 20_000 });
  const balances = () => client.getMany(['example/balance/ada', 'example/balance/bob']);
  /** Is called with the node that is about to receive the next transaction, whose response is lost. */
  let onTransaction: ((node: string) => void) | undefined;
  const addresses: string[] = [];
  for (const node of cluster.nodes) {
    const proxy = await startLossyProxy(cluster.address(node), (chunk) => {
      if (onTransaction === undefined || !chunk.includes('example/receipt/')) return false;
      onTransaction(node);
      onTransaction = undefined;
      return true;
    });
    context.after(() => proxy[Symbol.dispose]());
    addresses.push(proxy.address);
  }
  using program = new JobsProgram(command, addresses);
  const prints = (line: string) =>
    until(
      () => `"${line}" is printed:\n${program.linesStarting('').join('\n')}`,
      () => program.linesStarting(line).length > 0,
      60_000,
    );

  const committed = Promise.withResolvers<string>();
  onTransaction = committed.resolve;
  program.submit('ada bob 30');
  await until('the transfer is applied', async () => (await balances())[1] === '130');
  await cluster.kill(await committed.promise);
  await prints('moved: ada has 70, bob has 130');
  await cluster.restart(await committed.promise);

  const killed = Promise.withResolvers<unknown>();
  onTransaction = (node) => killed.resolve(cluster.kill(node));
  program.submit('ada bob 20');
  await prints('moved: ada has 50, bob has 150');
  await killed.promise;

  program.submit('ada bob 51');
  await prints('refused: ada has 50, bob has 150');
  await program.finish();
  assert.deepEqual(program.linesStarting('receipt:'), ['receipt: applied', 'receipt: cancelled']);
  assert.deepEqual(await balances(), ['50', '150']);
}
