/** Status names the cause of a wait or of failing requests, and the remedy. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { healthExitCode } from '../../../../src/cli/commands/status-command.ts';
import { BackgroundTask } from '../../../../src/server/process/background-task.ts';
import { blockedProcedures } from '../../../../src/server/status/blocked-procedures.ts';
import { spaceLines } from '../../../../src/server/status/disk-space.ts';
import { summarizeHealth } from '../../../../src/server/status/health-summary.ts';
import type { DescribedCluster, DescribedNode } from '../../../../src/wire/cluster-proto.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { statusOf } from '../../../support/simulated-connection.ts';

async function start(): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ nodes: 3, mode: 'BOTH', isDurable: true });
  await cluster.time.advance(3_000);
  return cluster;
}

const status = (cluster: SimulatedCluster, node = 'replica0'): Promise<DescribedCluster> =>
  cluster.time.settle(statusOf(cluster, node));

/** The advice at replica0 after puts through replica1 have timed out. */
async function adviceAfterTimeouts(cluster: SimulatedCluster): Promise<string> {
  const { healthMonitor } = cluster.engine('replica1').parts;
  for (let count = 0; count < 3; count++) healthMonitor.noteFailure('put', 'WRITE_TIMEOUT');
  await cluster.time.advance(1_000);
  return summarizeHealth(await status(cluster)).advice ?? '';
}

describe('failing requests', () => {
  it('are attributed to contention if nothing is slow', async () => {
    assert.match(await adviceAfterTimeouts(await start()), /^No node reports a slow disk/);
  });

  it('are attributed to a slow disk until it recovers', async () => {
    const cluster = await start();
    const { fileSystem } = cluster.disk('replica2');
    fileSystem.slownessMs = 600;
    await cluster.put('replica0', 7, 'x', 'ALL');
    await cluster.time.advance(6_000);
    assert.match(await adviceAfterTimeouts(cluster), /^The disk of replica2 is slow \(commits/);
    fileSystem.slownessMs = 0;
    await cluster.time.advance(30_000);
    assert.match(await adviceAfterTimeouts(cluster), /^No node reports a slow disk/);
  });

  it('are attributed to a node whose event loop is late', async () => {
    const cluster = await start();
    cluster.host('replica2').pause();
    await cluster.time.advance(1_400);
    cluster.host('replica2').resume();
    await cluster.time.advance(3_000);
    assert.match(await adviceAfterTimeouts(cluster), /^replica2 is short of CPU/);
  });

  it('include refusals by the API server, for ten seconds', async () => {
    const cluster = await start();
    const { healthMonitor } = cluster.engine('replica1').parts;
    healthMonitor.noteOverload('responses');
    assert.equal(healthExitCode(await status(cluster, 'replica1')), 0);
    healthMonitor.noteOverload('responses', 500);
    await cluster.time.advance(1_000);
    const { advice, effect } = summarizeHealth(await status(cluster));
    assert.equal(effect, 'new requests');
    assert.match(advice ?? '', /^The load on replica1 exceeds a limit/);
    assert.match((await status(cluster, 'replica1')).warnings.join(), /unread responses/);
    await cluster.time.advance(11_000);
    assert.equal(healthExitCode(await status(cluster)), 0);
  });
});

describe('a warning', () => {
  it('names a background task that keeps failing, and leaves the exit code at 0', async () => {
    const cluster = await start();
    let isFailing = true;
    const step = (): void => {
      if (isFailing) throw new Error('no luck');
    };
    const job = { name: 'chore', step, delayMs: () => 1_000 };
    new BackgroundTask(cluster.engine('replica0').context, job).start();
    await cluster.time.advance(20_000);
    assert.equal(summarizeHealth(await status(cluster)).state, 'All is well');
    await cluster.time.advance(20_000);
    const warned = await status(cluster);
    assert.match(warned.warnings.join(), /^chore keeps failing on replica0.*no luck$/);
    assert.equal(summarizeHealth(warned).state, 'Serving, with 1 warning');
    assert.equal(healthExitCode(warned), 0);
    const open = { ...warned, warningKinds: ['open-access'] };
    assert.equal(summarizeHealth(open).state, 'All is well');
    isFailing = false;
    await cluster.time.advance(2_000);
    assert.deepEqual((await status(cluster)).warnings, []);
  });

  it('names the full disk that blocks hint replay', async () => {
    const cluster = await start();
    cluster.disk('replica2').fileSystem.spaceLevel = 'exhausted';
    await cluster.time.advance(3_000);
    await cluster.put('replica0', 7, 'x');
    await cluster.time.advance(5_000);
    const { warnings, warningKinds } = await status(cluster, 'replica1');
    assert.match(warnings.join('\n'), /^the repair of replica2 waits for space on replica2/m);
    assert.ok(warningKinds.includes('blocked'));
  });

  it('names the node that blocks a rebuild, a repair or a ring change', async () => {
    const healthy = await status(await start());
    const blocked = (changes: readonly Partial<DescribedNode>[], change?: object): string => {
      const nodes = healthy.nodes.map((node, index) => ({ ...node, ...changes[index] }));
      const ringChange = change && { ...moving, ...change };
      return blockedProcedures({ ...healthy, nodes, ringChange }).join('\n');
    };
    const rebuilding = { servesReads: false };
    const down = { liveness: 'down' } as const;
    assert.equal(blocked([rebuilding]), '');
    assert.match(blocked([rebuilding, down]), /^the rebuild of replica0 waits for replica1, which/);
    assert.match(
      blocked([rebuilding, rebuilding]),
      /waits for the rebuild of replica1; if several/,
    );
    assert.equal(blocked([{ mayLack: 5, missedWrites: 5 }, down]), '');
    assert.match(blocked([{ mayLack: 5 }, down]), /^the repair of replica0 waits for replica1/);
    assert.equal(blocked([], {}), '');
    assert.match(blocked([], { isPaused: true }), /is paused; to continue: quorate ring resume$/);
    assert.match(blocked([], { waitsFor: ['replica1'] }), /is blocked until replica1 can be/);
    assert.match(blocked([{ takesWrites: false }], {}), /wait for space on replica0/);
  });
});

const moving = {
  command: 'balance',
  tokensLeft: 1,
  tokensTotal: 2,
  isPaused: false,
  isAborted: false,
  leaver: '',
  waitsFor: [],
  dispensable: [],
};

it('status shows the space that deletes have made reclaimable on every node', async () => {
  const cluster = await start();
  const line = async (): Promise<string> => {
    await cluster.time.advance(8_000);
    return spaceLines((await status(cluster)).nodes).join();
  };
  await cluster.put('replica0', 7, 'x'.repeat(900_000), 'ALL');
  assert.equal(await line(), '');
  await cluster.delete('replica0', 7, 'ALL');
  assert.match(await line(), /replica0 0\.9 MB of .*replica2 0\.9 MB of/);
});
