import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { startCluster, until } from '../../support/processes.ts';
import type { ProgramCommand } from './jobs-program.ts';
import { LockHolders } from './lock-holders.ts';

/** Checks that a lock example outlasts a frozen node, and stops working after its own freeze. */
export async function checkFreezes(context: TestContext, command: ProgramCommand): Promise<void> {
  const cluster = await startCluster({ nodes: 3 });
  context.after(() => cluster.stop());
  using holders = new LockHolders(cluster);
  const first = holders.start('first', command);
  holders.start('second', command);
  const reaches = (holder: string, ...states: readonly string[]) =>
    until(`${holder} is ${states}`, () => states.includes(holders.stateOf(holder) ?? ''), 30_000);

  // The work's own timer expires during the freeze too, so only the clock shows the loss.
  holders.hold('first', 3);
  await reaches('first', 'working');
  first.kill('SIGSTOP');
  holders.hold('second', 8);
  await reaches('second', 'working');
  first.kill('SIGCONT');
  await reaches('first', 'done', 'lost');
  assert.equal(holders.stateOf('first'), 'lost');

  cluster.pause('replica0');
  await reaches('second', 'done', 'lost');
  assert.equal(holders.stateOf('second'), 'done');
}
