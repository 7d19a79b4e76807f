import assert from 'node:assert/strict';
import { it } from 'node:test';
import { sleep } from '../../../src/runtime/clock.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { ObservedCluster } from '../../release/limits/observed-cluster.ts';
import { type Probe, runProbe } from '../../release/limits/probe.ts';
import { freePorts, temporaryFolder } from '../../support/processes.ts';

it('a limit probe fails if a node is declared down or dies', async (t) => {
  const folder = temporaryFolder();
  const cluster = new ObservedCluster(new SystemClock(), folder.path, await freePorts(3));
  t.after(() => cluster.stop().then(folder.remove));
  await cluster.start();
  const [pid] = cluster.pids();
  assert.ok(pid !== undefined);
  const rowOf = async (run: Probe['run']): Promise<string> => {
    const options = { cluster, keys: 0, isSmallHeap: true, signal: t.signal };
    return (await runProbe({ name: 'planted', load: '', run }, options)).row;
  };
  const paused = await rowOf(async ({ clock }) => {
    process.kill(pid, 'SIGSTOP');
    await sleep(clock, 2_500);
    process.kill(pid, 'SIGCONT');
  });
  assert.match(paused, /FAILED .*n0 was declared down/);
  assert.match(await rowOf(async () => process.kill(pid, 'SIGKILL')), /FAILED .*n0 died/);
});
