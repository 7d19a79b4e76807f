/**
 * Decides whether this process is the only one that runs its node. A copy of a data directory has
 * the name and the data ID of the original, so only the peers can tell the two apart: a peer that
 * is connected to one of them refuses the other as a duplicate.
 */
import type { Refusal } from './codecs/frames.ts';
import type { PeerLink } from './peer-link.ts';

/** Evaluates the refusals that this node's outbound links have received. */
export class CloneCheck {
  readonly #links: ReadonlyMap<string, PeerLink>;
  #isPassed = false;

  constructor(links: ReadonlyMap<string, PeerLink>) {
    this.#links = links;
  }

  /** Once true, stays true: a clone that starts later must not stop the original. */
  get isPassed(): boolean {
    return this.#isPassed;
  }

  /** The refusals by peers that are connected to another process of this node. */
  duplicateRefusals(): readonly Refusal[] {
    return [...this.#links.values()]
      .flatMap(({ refusal }) => refusal ?? [])
      .filter(({ reason, addressFault }) => reason === 'duplicate-node' && !addressFault);
  }

  /** Call after every peer has been tried. Returns true when the check passes for the first time. */
  run(): boolean {
    if (this.#isPassed || this.duplicateRefusals().length > 0) return false;
    this.#isPassed = true;
    return true;
  }
}
