import type { ClusterRegister, DirectoryClaim } from '../../protocol/ports.ts';
import type { FirstDirectoryEvidence, FoundingView } from './cluster-founding.ts';
import type { OwnData } from './data-history.ts';

/** Collects the proof that a directory is the node's first; see rule 8 in `cluster-founding.ts`. */
export class FirstDirectory {
  readonly #ownData: Pick<OwnData, 'origin'>;
  readonly #register: ClusterRegister | undefined;
  /** The cluster ID of each member that has welcomed this process. */
  readonly #welcomes = new Map<string, string>();
  /** The register's last answer per cluster ID; `undefined` if it was unreachable. */
  readonly #claims = new Map<string, DirectoryClaim | undefined>();

  constructor(ownData: Pick<OwnData, 'origin'>, register: ClusterRegister | undefined) {
    this.#ownData = ownData;
    this.#register = register;
  }

  /** Records the current welcomes, which remain valid after their senders disconnect. */
  evidence(peers: FoundingView['peers']): FirstDirectoryEvidence {
    for (const [node, { clusterId }] of peers) {
      if (clusterId !== '') this.#welcomes.set(node, clusterId);
    }
    const claimIn = (clusterId: string) =>
      this.#claims.has(clusterId) ? (this.#claims.get(clusterId) ?? 'unrecorded') : 'pending';
    return { welcomes: this.#welcomes, claimIn: this.#register && claimIn };
  }

  /** Whether there is a register that has not answered a claim in this cluster yet. */
  isUnclaimedIn(clusterId: string): boolean {
    return this.#register !== undefined && this.#claims.get(clusterId) === undefined;
  }

  /** Asks the register to record this directory as the node's first. A denial is final. */
  async claim(clusterId: string): Promise<DirectoryClaim | undefined> {
    if (this.#claims.get(clusterId) === 'denied') return 'denied';
    const claim = await this.#register?.claim(clusterId, this.#ownData.origin.id);
    this.#claims.set(clusterId, claim);
    return claim;
  }
}
