/** Tells an operator why a node has not joined its cluster, and what to do. */

const seedAdvice =
  'restart it with --rebuild --join HOST:PORT, naming a running node of its cluster';

/** For a node whose directory is not the one that it has run with. */
export const directoryAdvice =
  'start it with its own directory (is its volume mounted?), or with --rebuild --join HOST:PORT if that is lost; a rebuild locks the old directory out for good';

/** For a node whose directory lacks writes that it has acknowledged. */
export const oldCopyAdvice =
  'start it with the newest one, or with --rebuild --join HOST:PORT if that is lost; a rebuild needs the other replicas running, and most of them intact; if they have lost data too, or there are none, stop the applications and start it once with --accept-lost-records, which gives up the missing writes (if it is set already, first start without it)';

export const expiryAdvice =
  'other processes are registered under its ZooKeeper root; waiting a few seconds to see whether their sessions expire';

/** For a node without data, whose ZooKeeper root has another owner. Status shows only 500 characters. */
export function takenRootAdvice(deleteCommand: string): string {
  return `its ZooKeeper root belongs to another cluster; if the node is a member of it, start it with its own directory (is its volume mounted?), or with --rebuild --join HOST:PORT if that is lost; otherwise use another root, or, if that cluster is gone for good, stop all nodes and delete the root with ${deleteCommand}`;
}

export const clockAdvice = 'the clocks of the nodes disagree; correct them to restore';

/** The warning in the log and the status of a node that has no cluster ID. */
export function notJoinedWarning(obstacle: string): string {
  return `this node has not joined a cluster and serves no requests: ${obstacle}`;
}

/** For a node that has founded a second cluster. */
export function splitAdvice(node: string): string {
  return `${node} serves as a cluster of its own, but other nodes call it as a member of theirs: if it has lost its data, ${seedAdvice}`;
}

/** The circumstances that change the advice. */
export interface WaitCircumstances {
  readonly isRebuilding: boolean;
  readonly isRestoring: boolean;
  /** Whether ZooKeeper has a cluster under the node's root. */
  readonly hasStoredCluster: boolean;
}

/** The kinds of `FoundingStep` (`peers/identity/cluster-founding.ts`) that yield no cluster ID. */
type BlockedStep =
  | { readonly kind: 'wait' | 'unproven'; readonly for: readonly string[] }
  | { readonly kind: 'snapshots-differ' }
  | { readonly kind: 'foreign-ring' }
  | { readonly kind: 'needs-seed' }
  | { readonly kind: 'lost-directory' };

/** For a node that can neither adopt nor generate a cluster ID. */
export function waitAdvice(
  step: BlockedStep,
  { isRebuilding, isRestoring, hasStoredCluster }: WaitCircumstances,
): string {
  if (step.kind === 'snapshots-differ')
    return 'the snapshots differ; restore snapshots between which the ring did not change';
  if (step.kind === 'foreign-ring')
    return `its previous files belong to another cluster or predate a restore; ${seedAdvice}`;
  if (step.kind === 'needs-seed')
    return `no node that it knows has the cluster's data; if its own directory still exists, start it with that; otherwise ${seedAdvice}, or restore a backup if there is none`;
  if (step.kind === 'lost-directory')
    return `its data directory is empty, but ZooKeeper records that it has run with another one; ${directoryAdvice}`;
  const waiting = `waiting for ${step.for.join(', ') || 'ZooKeeper'}`;
  if (step.kind === 'unproven')
    return `${waiting} to confirm that it has never run before, because its data directory is empty; if it has, ${directoryAdvice}; if nodes that have never run wait for each other, start one of them with --rebuild --join HOST:PORT`;
  if (isRebuilding) return `${waiting}; if they have left the cluster, ${seedAdvice}`;
  if (isRestoring) return `${waiting}; a restored cluster starts when all its nodes are connected`;
  return hasStoredCluster
    ? `waiting for ${step.for.join(' or ')}, because it has no data and ZooKeeper already has a cluster under this root; if this node has run before, ${directoryAdvice}; to start an empty cluster, start all its nodes, with another root unless both clusters are in-memory`
    : `${waiting}; a new cluster starts when all nodes in the replicas file are connected`;
}
