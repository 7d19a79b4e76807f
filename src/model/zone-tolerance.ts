import { requiredAcks } from './consistency-level.ts';
import type { HeldRange } from './ring.ts';

/** Whether every key stays readable and writable at QUORUM if any one zone fails. */
export interface ZoneTolerance {
  readonly isTolerant: boolean;
  /** The verdict and its reason, for operators. */
  readonly message: string;
}

interface ZonedNode {
  readonly name: string;
  readonly zone?: string | undefined;
  readonly servesReads: boolean;
  readonly takesWrites: boolean;
}

interface ZonedCluster {
  readonly nodes: readonly ZonedNode[];
  readonly tokenRanges: readonly HeldRange[];
}

/** Judges the placement together with the nodes that are unavailable now; `undefined` without zones. */
export function zoneTolerance({ nodes, tokenRanges }: ZonedCluster): ZoneTolerance | undefined {
  const zones = [...new Set(nodes.flatMap(({ zone }) => zone ?? []))].sort();
  if (zones.length === 0) return undefined;
  const holders = new Set(tokenRanges.flatMap((range) => [...range.preferenceList, ...range.next]));
  const unlabelled = nodes.filter(({ name, zone }) => zone === undefined && holders.has(name));
  if (unlabelled.length > 0) {
    const names = unlabelled.map(({ name }) => name).join(', ');
    const message = `a zone failure may stop QUORUM, because no zone is set for ${names} (see quorate ring zone)`;
    return { isTolerant: false, message };
  }
  const losses = zones.flatMap((zone) => {
    const left = nodes.filter((node) => node.zone !== zone && node.servesReads && node.takesWrites);
    const tokens = tokensWithoutQuorum(tokenRanges, new Set(left.map(({ name }) => name)));
    return tokens === 0 ? [] : [`zone ${zone} (${tokens} of 256 tokens)`];
  });
  if (losses.length === 0) return { isTolerant: true, message: 'any one zone may fail' };
  return { isTolerant: false, message: `QUORUM would not survive losing ${losses.join(' or ')}` };
}

function tokensWithoutQuorum(ranges: readonly HeldRange[], serving: ReadonlySet<string>): number {
  const hasQuorum = (replicas: readonly string[]): boolean =>
    replicas.length === 0 ||
    replicas.filter((node) => serving.has(node)).length >= requiredAcks('QUORUM', replicas.length);
  return ranges
    .filter(({ preferenceList, next }) => !(hasQuorum(preferenceList) && hasQuorum(next)))
    .reduce((sum, { first, last }) => sum + last - first + 1, 0);
}
