import { bitOf, countBits } from './node-set.ts';

/**
 * A tally has three states, as in etcd's raft, so that a request that can no longer succeed fails
 * immediately rather than at its deadline.
 */
export type QuorumOutcome = 'pending' | 'reached' | 'unreachable';

/** Requires responses from `required` of `nodes`. */
export interface Quorum {
  readonly nodes: readonly string[];
  readonly required: number;
}

/** Whether the nodes that satisfy `has` meet every quorum. */
export function isMet(quorums: readonly Quorum[], has: (node: string) => boolean): boolean {
  for (const { nodes, required } of quorums) {
    let count = 0;
    for (const node of nodes) if (has(node)) count++;
    if (count < required) return false;
  }
  return true;
}

/** Counts successes and failures towards one or more quorums. */
export class QuorumTally {
  readonly #quorums: readonly Quorum[];
  readonly #candidates: readonly string[];
  /** Disjoint bitmasks over the candidates. */
  #succeeded = 0;
  #failed = 0;

  /**
   * @param quorums all must be met; a node may count in several.
   * @param candidates the nodes that may respond.
   */
  constructor(quorums: readonly Quorum[], candidates: readonly string[]) {
    this.#quorums = quorums;
    this.#candidates = candidates;
  }

  get received(): number {
    return countBits(this.#succeeded);
  }

  get failed(): number {
    return countBits(this.#failed);
  }

  hasFailed(node: string): boolean {
    return (this.#failed & bitOf(node, this.#candidates)) !== 0;
  }

  /** Counts a node's success. A node counts once, however often it answers. */
  succeed(node: string): void {
    const bit = bitOf(node, this.#candidates);
    if ((this.#failed & bit) === 0) this.#succeeded |= bit;
  }

  /** Counts a node's failure, unless it has succeeded. */
  fail(node: string): void {
    const bit = bitOf(node, this.#candidates);
    if ((this.#succeeded & bit) === 0) this.#failed |= bit;
  }

  outcome(): QuorumOutcome {
    if (isMet(this.#quorums, (node) => this.#isIn(node, this.#succeeded))) return 'reached';
    const mayAnswer = (node: string) => this.#isIn(node, ~this.#failed);
    return isMet(this.#quorums, mayAnswer) ? 'pending' : 'unreachable';
  }

  #isIn(node: string, bits: number): boolean {
    const index = this.#candidates.indexOf(node);
    return index >= 0 && (bits & (1 << index)) !== 0;
  }
}
