/** Tells an operator why a node has not joined its cluster, and what to do. */
import type { FoundingStep } from './cluster-founding.ts';

const seedAdvice =
  'restart it with --rebuild --join HOST:PORT, naming a running node of its cluster';

export const clockAdvice = 'the clocks of the nodes disagree; correct them to restore';

/** The warning in the log and the status of a node that has no cluster ID. */
export function notJoinedWarning(obstacle: string): string {
  return `this node has not joined a cluster and serves no requests: ${obstacle}`;
}

/** For a node that has founded a second cluster. */
export function splitAdvice(node: string): string {
  return `${node} serves as a cluster of its own, but other nodes call it as a member of theirs: if it has lost its data, ${seedAdvice}`;
}

/** For a node that can neither adopt nor generate a cluster ID. */
export function waitAdvice(
  step: Exclude<FoundingStep, { readonly kind: 'take' | 'draw' }>,
  { isRebuilding, isRestoring }: { readonly isRebuilding: boolean; readonly isRestoring: boolean },
): string {
  if (step.kind === 'snapshots-differ')
    return 'the snapshots differ; restore snapshots between which the ring did not change';
  if (step.kind === 'foreign-ring')
    return `its previous files belong to another cluster or predate a restore; ${seedAdvice}`;
  if (step.kind === 'needs-seed')
    return `no node that it knows has the cluster's data; ${seedAdvice}`;
  const waiting = `waiting for ${step.for.join(', ')}`;
  if (isRebuilding) return `${waiting}; if they have left the cluster, ${seedAdvice}`;
  return isRestoring
    ? `${waiting}; a restored cluster starts when all its nodes are connected`
    : `${waiting}; a new cluster starts when all nodes in the replicas file are connected`;
}
