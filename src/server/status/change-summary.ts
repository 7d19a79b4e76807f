import { lacksIntactMajority } from './intact-majority.ts';
import { joiningNodes } from './joining-nodes.ts';
import type { ObservedCluster } from './observed-cluster.ts';

/** The progress of a ring change, as shown to operators. */
export interface ChangeProgress {
  readonly command: string;
  readonly tokensLeft: number;
  /** 0 during a rollback. */
  readonly tokensTotal: number;
  readonly isPaused: boolean;
  readonly isAborted: boolean;
  /** The node being decommissioned, or empty. */
  readonly leaver: string;
  /** The unreachable nodes that block the change. */
  readonly waitsFor: readonly string[];
  /** The subset of `waitsFor` without which the change could complete. */
  readonly dispensable: readonly string[];
}

/** Describes a change and its progress, for the command line and the dashboard. */
export function changeSummary(change: ChangeProgress): string {
  const { command, isAborted, leaver, tokensLeft, tokensTotal } = change;
  if (isAborted) return `aborting ${command}: ${tokensLeft} tokens left to move back`;
  if (tokensLeft > 0) {
    return `${command}: ${tokensTotal - tokensLeft} of ${tokensTotal} tokens have moved`;
  }
  const handoff = leaver === '' ? '' : `, ${leaver} is handing off its remaining data`;
  return `${command}: all tokens have moved${handoff}`;
}

/** Describes what blocks a change and how to resolve it; `undefined` if it is not blocked. */
export function changeObstacle(
  change: ChangeProgress,
  cluster: Pick<ObservedCluster, 'nodes' | 'tokenRanges'>,
): string | undefined {
  const { dispensable, isPaused, waitsFor } = change;
  if (isPaused) return 'paused; to continue: quorate ring resume';
  if (waitsFor.length === 0) return undefined;
  const joining = joiningNodes(cluster).map(({ name }) => name);
  if (waitsFor.every((name) => joining.includes(name)))
    return `waiting for ${waitsFor.join(' and ')} to connect`;
  const blocked = `blocked until ${waitsFor.join(' and ')} can be reached again`;
  if (lacksIntactMajority(cluster)) return `${blocked}; no majority of intact replicas is running`;
  const [gone] = dispensable;
  const advice =
    gone === undefined
      ? 'if its disk is lost, start it with --rebuild --join HOST:PORT, on a new machine if necessary'
      : `if it is permanently lost: quorate ring resume --without ${gone}`;
  return `${blocked}; ${advice}`;
}
