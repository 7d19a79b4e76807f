/** A change of the ring, as far as people want to know about it. */
export interface ChangeSight {
  readonly command: string;
  readonly tokensLeft: number;
  /** 0 if it goes back. */
  readonly tokensTotal: number;
  readonly isPaused: boolean;
  readonly isAborted: boolean;
  /** The node that leaves with it; empty if none does. */
  readonly leaver: string;
  /** The nodes that hold it up. */
  readonly waitsFor: readonly string[];
  /** Those of them that may be given up. */
  readonly dispensable: readonly string[];
}

/** Says what is done and how far it is, for the command line and the dashboard. */
export function changeSummary(change: ChangeSight): string {
  const { command, isAborted, leaver, tokensLeft, tokensTotal } = change;
  if (isAborted) return `aborting ${command}: ${tokensLeft} tokens have yet to go back`;
  if (tokensLeft > 0) {
    return `${command}: ${tokensTotal - tokensLeft} of ${tokensTotal} tokens have moved`;
  }
  const rest = leaver === '' ? '' : `, ${leaver} hands over what others may lack`;
  return `${command}: all tokens have moved${rest}`;
}

/** Says what keeps a change from going on, and what to do; `undefined` if nothing does. */
export function changeObstacle(change: ChangeSight): string | undefined {
  const { dispensable, isPaused, waitsFor } = change;
  if (isPaused) return 'paused; to go on: quorate ring resume';
  if (waitsFor.length === 0) return undefined;
  const [gone] = dispensable;
  const advice =
    gone === undefined
      ? 'if its disk is lost, start it with --rebuild'
      : `if it is gone for good: quorate ring resume --without ${gone}`;
  return `held up until ${waitsFor.join(' and ')} can be reached again; ${advice}`;
}
