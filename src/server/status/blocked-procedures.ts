/**
 * Explains rebuilds, repairs and ring changes that wait for other nodes. Every node derives this from
 * its own view, so it also covers procedures that run on older releases.
 */
import { type ChangeProgress, changeObstacle } from './change-summary.ts';
import { isFull } from './disk-space.ts';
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
export function blockedChange({ nodes, ringChange }: ProcedureView): string | undefined {
  if (ringChange === undefined) return undefined;
  const obstacle = changeObstacle(ringChange);
  const subject = `the ring change "${ringChange.command}"`;
  if (obstacle !== undefined) return `${subject} is ${obstacle}`;
  const up = nodes.filter(({ liveness }) => liveness === 'up');
  const [cause] = up.flatMap((node) => cannotStore(node) ?? cannotServe(node) ?? []);
  return cause && `${subject} may have to wait for ${cause}`;
}

/** A rebuild, and a repair without hints, read from every other replica. */
function blockedCopy(
  { nodes, tokenRanges }: ProcedureView,
  target: ProcedureView['nodes'][number],
): string | undefined {
  const { name, liveness, mayLack, missedWrites, servesReads } = target;
  if (liveness !== 'up' || (servesReads && mayLack === 0)) return undefined;
  const shared = tokenRanges.filter(({ preferenceList }) => preferenceList.includes(name));
  const isSource = (other: ObservedNode): boolean =>
    other !== target && shared.some(({ preferenceList }) => preferenceList.includes(other.name));
  const sources = servesReads && mayLack <= missedWrites ? [] : nodes.filter(isSource);
  // A repair resumes after a rebuild, which has a warning of its own if it is blocked.
  const obstacles = sources.filter((node) => !servesReads || node.liveness === 'down');
  const cause = cannotStore(target) ?? obstacles.flatMap((node) => cannotServe(node) ?? [])[0];
  if (cause === undefined) return undefined;
  if (servesReads) return `the repair of ${name} waits for ${cause}`;
  return `the rebuild of ${name} waits for ${cause}; if several disks are lost, read "If most disks are lost" in docs/backup.md`;
}

function cannotStore(node: ObservedNode): string | undefined {
  const { name, health, servesReads } = node;
  // A rebuilding node also rejects writes until it has confirmed the ring.
  const hasLittleSpace = health?.disk?.isNearQuota || (health?.disk?.freeBytes ?? 0) < fullBytesMax;
  if (isFull(node) && (servesReads || hasLittleSpace))
    return `space on ${name}: expand its disk or delete keys`;
  if (node.takesWrites || !health?.storageProblem) return undefined;
  return `the storage of ${name}: check its disk`;
}

function cannotServe({ name, liveness, servesReads }: ObservedNode): string | undefined {
  if (liveness === 'down') return `${name}, which is down: start it, or remove it from the ring`;
  return liveness === 'up' && !servesReads ? `the rebuild of ${name}` : undefined;
}

/** A node with more free space than this has not raised its space alarm. */
const fullBytesMax = 128 * 2 ** 20;
