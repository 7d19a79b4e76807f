/**
 * Explains rebuilds, repairs and ring changes that wait for other nodes. Every node derives this from
 * its own view.
 */
import { type ChangeProgress, changeObstacle } from './change-summary.ts';
import { isFull } from './disk-space.ts';
import { lacksIntactMajority, salvageGuide } from './intact-majority.ts';
import type { ObservedCluster, ObservedNode } from './observed-cluster.ts';

interface ProcedureView extends Pick<ObservedCluster, 'tokenRanges'> {
  readonly nodes: readonly (ObservedNode & { readonly mayLack: number })[];
  readonly ringChange?: ChangeProgress | undefined;
}

/** One message per blocked procedure, with the cause and the remedy. */
export function blockedProcedures(cluster: ProcedureView): readonly string[] {
  const copies = cluster.nodes.map((node) => blockedCopy(cluster, node));
  return [blockedChange(cluster), ...copies].filter((message) => message !== undefined);
}

/** The warning about a ring change that cannot proceed, if there is one. */
export function blockedChange(cluster: ProcedureView): string | undefined {
  const { nodes, ringChange } = cluster;
  if (ringChange === undefined) return undefined;
  const obstacle = changeObstacle(ringChange, cluster);
  const subject = `the ring change "${ringChange.command}"`;
  if (obstacle !== undefined) return `${subject} is ${obstacle}`;
  const up = nodes.filter(({ liveness }) => liveness === 'up');
  const [cause] = up.flatMap((node) => cannotStore(node) ?? cannotServe(node) ?? []);
  return cause && `${subject} may have to wait for ${cause}`;
}

/** A rebuild, and a repair without hints, read from every other replica. */
function blockedCopy(
  { nodes, ringChange, tokenRanges }: ProcedureView,
  target: ProcedureView['nodes'][number],
): string | undefined {
  const { name, liveness, mayLack, missedWrites, servesReads } = target;
  if (liveness !== 'up' || (servesReads && mayLack === 0)) return undefined;
  const shared = tokenRanges.filter(({ preferenceList }) => preferenceList.includes(name));
  const isSource = (other: ObservedNode): boolean =>
    other !== target && shared.some(({ preferenceList }) => preferenceList.includes(other.name));
  const sources = servesReads && mayLack <= missedWrites ? [] : nodes.filter(isSource);
  const subject = `the ${servesReads ? 'repair' : 'rebuild'} of ${name} waits for`;
  const storage = cannotStore(target);
  if (storage !== undefined) return `${subject} ${storage}`;
  const down = sources.find((node) => node.liveness === 'down');
  if (down !== undefined) {
    const removal = ringChange === undefined ? ', or remove it from the ring' : '';
    const advice = lacksIntactMajority({ nodes, tokenRanges })
      ? `start it with its data; if that is lost, read ${salvageGuide}`
      : `start it${removal}`;
    return `${subject} ${down.name}, which is down: ${advice}`;
  }
  // A repair resumes after a rebuild, and rebuilds with an intact majority skip each other.
  if (servesReads || !lacksIntactMajority({ nodes, tokenRanges: shared })) return undefined;
  const [rebuild] = sources.flatMap((node) => cannotServe(node) ?? []);
  return rebuild && `${subject} ${rebuild}; if several disks are lost, read ${salvageGuide}`;
}

function cannotStore(node: ObservedNode): string | undefined {
  const { name, health } = node;
  if (isFull(node)) return `space on ${name}: expand its disk or delete keys`;
  if (node.takesWrites || !health?.storageProblem) return undefined;
  return `the storage of ${name}: check its disk`;
}

function cannotServe({ name, liveness, servesReads }: ObservedNode): string | undefined {
  return liveness === 'up' && !servesReads ? `the rebuild of ${name}` : undefined;
}
