import { connectClient } from '../../support/simulated-client.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import type { Clients } from './clients.ts';
import { exportAll } from './exporters.ts';
import { FailedRequest, type Prober } from './prober.ts';
import { statusProblems } from './status-checks.ts';

interface FullDisksContext {
  readonly cluster: SimulatedCluster;
  readonly clients: Clients;
  readonly prober: Prober;
}

/** Time for a node to measure its disk, and for its peers to learn the result. */
const noticeMs = 2_500;

/**
 * Fills the disks of some nodes under load, which leaves writes and proposals on too few replicas.
 * Gets, lists, exports and deletes must still succeed, and writes must resume once there is space.
 */
export async function probeFullDisks(
  { cluster, clients, prober }: FullDisksContext,
  nodes: readonly string[],
  keys: readonly Uint8Array[],
): Promise<void> {
  const { random, time } = cluster;
  const setSpace = (spaceLevel: 'ample' | 'reserve-only') => {
    for (const node of nodes) cluster.disk(node).fileSystem.spaceLevel = spaceLevel;
    return time.sleep(noticeMs);
  };
  const write = async (key: Uint8Array) => {
    await time.sleep(random.below(300));
    await clients.overwrite(random.pick(nodes), key);
    await clients.update(random.pick(nodes), key);
  };
  await Promise.all([
    ...keys.map(write),
    time.sleep(random.below(300)).then(() => setSpace('reserve-only')),
  ]);

  const coordinator = random.pick(nodes);
  const client = await connectClient(cluster, { coordinator });
  const expect = (name: string, work: () => Promise<unknown>) =>
    prober.expect(`full disks: ${name} via ${coordinator}`, work, true);
  const list = async () => {
    for await (const _ of client.list({}));
  };
  const succeeds = async (call: Promise<{ readonly outcome: string }>) => {
    const { outcome } = await call;
    if (outcome !== 'ok') throw new FailedRequest(outcome);
  };
  await Promise.all([
    expect('list', list),
    expect('export', () => exportAll(cluster, coordinator)),
    expect('delete', () => client.delete('old/put')),
    ...keys.map((key) =>
      expect(`get ${Buffer.from(key)}`, () => succeeds(clients.read(coordinator, key))),
    ),
  ]);
  await client.close();
  prober.problems.push(...(await statusProblems(cluster, coordinator)));

  await setSpace('ample');
  await Promise.all(
    keys.map((key) =>
      expect(`later update ${Buffer.from(key)}`, () => succeeds(clients.update(coordinator, key))),
    ),
  );
}
