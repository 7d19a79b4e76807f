import { beginChange } from '../../../src/server/ring/ring-change.ts';
import type { SimulatedCluster } from '../simulated-cluster.ts';

/** Has `coordinator` begin a ring change that gives the tokens of an unreachable node to `heir`. */
export async function declareLost(
  cluster: SimulatedCluster,
  { coordinator, lost, heir }: Record<'coordinator' | 'lost' | 'heir', string>,
): Promise<void> {
  const owners = cluster.ring.owners.map((owner) => (owner === lost ? heir : owner));
  const change = { id: '', command: '', isPaused: false, without: [lost], owners };
  const { ringChanges } = cluster.engine(coordinator).parts;
  await cluster.time.settle(
    ringChanges.decide((ring) => (ring.change ? undefined : beginChange(ring, change))),
  );
}
