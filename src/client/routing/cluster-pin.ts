import { QuorateError } from '../../base/quorate-error.ts';
import type { DescribedCluster } from '../transport/responses.ts';

/**
 * Keeps a client on one cluster when an address is reassigned to a node of another. Every
 * connection is verified before it carries a request.
 */
export class ClusterPin {
  readonly #option: string | undefined;
  #name: string | undefined;
  #id: string | undefined;

  /** @param option see `ConnectOptions.clusterId`. */
  constructor(option: string | undefined) {
    this.#option = option;
    if (option !== 'any' && option !== 'first') this.#id = option;
  }

  /**
   * Checks the description of a node, and pins its cluster if none is pinned yet.
   *
   * @throws QuorateError CONNECTION_FAILED if the node belongs to another cluster.
   */
  verify({ clusterName, clusterId, status, storage }: DescribedCluster): void {
    if (this.#name !== undefined && clusterName !== this.#name) {
      throw mismatch(`is named "${clusterName}", expected "${this.#name}"`);
    }
    // Only a ready node is certain to have an ID. A proxy can forward a later check to a node that is starting.
    if (status !== 'ready' && clusterId === '') return;
    if (this.#id !== undefined && clusterId !== this.#id) {
      throw mismatch(
        `has ID ${clusterId}, expected ${this.#id}; if it was recreated on purpose, create a new client or set the option clusterId: 'any'`,
      );
    }
    this.#name = clusterName;
    // An in-memory cluster gets a new ID at every full restart.
    const shouldPin = this.#option === undefined ? storage !== 'memory' : this.#option !== 'any';
    if (shouldPin) this.#id = clusterId;
  }
}

/** Starts the reason of a mismatch. An error that lists the problems of several nodes keeps only their text. */
export const otherCluster = 'the node belongs to another cluster';

function mismatch(difference: string): QuorateError {
  const reason = `${otherCluster}, which ${difference}`;
  return new QuorateError('CONNECTION_FAILED', { mayHaveApplied: false, reason }, reason);
}
