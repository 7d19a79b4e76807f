/**
 * How many of a key's replicas must respond. The coordinator resolves the level to a number once,
 * when it plans the request.
 */

/** The levels a client can ask for. */
export const consistencyLevels = ['ONE', 'TWO', 'THREE', 'QUORUM', 'ALL'] as const;

export type ConsistencyLevel = (typeof consistencyLevels)[number];

/** The level of requests that do not specify one. */
export const defaultConsistencyLevel: ConsistencyLevel = 'QUORUM';

/** Parses a level in upper or lower case; `undefined` if there is no such level. */
export function parseConsistencyLevel(text: string): ConsistencyLevel | undefined {
  const upper = text.toUpperCase();
  return consistencyLevels.find((level) => level === upper);
}

/**
 * The number of responses that a level requires, given 1 or more replicas. A result above
 * `replicas` means that the ring can never satisfy the level.
 */
export function requiredAcks(level: ConsistencyLevel, replicas: number): number {
  switch (level) {
    case 'ONE':
      return 1;
    case 'TWO':
      return 2;
    case 'THREE':
      return 3;
    case 'QUORUM':
      return Math.floor(replicas / 2) + 1;
    case 'ALL':
      return replicas;
  }
}

/**
 * Whether writes first agree on a version with a quorum and reads write back what they return. That
 * makes QUORUM and ALL linearizable per key; the other levels trust clocks.
 */
export function isLinearizable(level: ConsistencyLevel): boolean {
  return level === 'QUORUM' || level === 'ALL';
}

/** The fewest of `replicaCount` replicas that always include a member of any majority. */
export function intersectingCount(replicaCount: number): number {
  return Math.ceil(replicaCount / 2);
}
