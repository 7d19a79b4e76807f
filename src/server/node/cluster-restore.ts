/**
 * The steps of a snapshot restore that involve other nodes.
 *
 * The restored ring has the old addresses. The replicas file, the static list of the founding nodes,
 * overrides theirs. A node that joined later announces its new address to the first node of the ring,
 * which must reach every node before it generates the restored cluster's ID.
 *
 * An announced address is a relocation: the address book keeps it in memory until the ring's address of
 * that node changes. Before a node serves clients, it commits the relocations that it knows to the ring.
 * The durable restore marker stays set until then, so that a restart resumes the restore.
 */

import { QuorateError } from '../../base/quorate-error.ts';
import { everyHost, formatHostPort } from '../../model/node-address.ts';
import { sleep } from '../../runtime/clock.ts';
import { FailureCauses } from '../../runtime/failure-causes.ts';
import type { AddressBook } from '../handlers/address-book.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { nextEpoch } from '../ring/ring-change.ts';
import type { RestoreMarker } from '../storage/state/restore-marker.ts';
import type { Engine } from './engine.ts';
import type { JoinCluster, JoinParams } from './joining/joining.ts';
import type { NodeStorageOptions } from './open-node-storage.ts';

interface RestoreContext extends NodeContext {
  readonly addresses: AddressBook;
  readonly joinCluster: JoinCluster;
  readonly marker: RestoreMarker;
}

const retryMs = 1_000;
const announceAttemptsMax = 30;

export class ClusterRestore {
  readonly #context: RestoreContext;

  constructor(context: RestoreContext) {
    this.#context = context;
  }

  /**
   * Exchanges addresses with the restored cluster, if this node is not in the replicas file.
   *
   * @throws QuorateError CONNECTION_FAILED or CONFIGURATION.
   */
  async announce(options: NodeStorageOptions, clusterName: string): Promise<void> {
    const { addresses, marker, node, ring } = this.#context;
    if (!marker.isSet || addresses.inFile(node) !== undefined) return;
    const old = addresses.of(node);
    const { host = old.host, port = old.port, join: through } = options;
    const [first = node] = ring.current.nodes;
    if (first === node) {
      if (!everyHost.includes(host)) addresses.relocate({ name: node, host, port });
    } else if (through !== undefined) {
      // `isRebuilding` lets this node claim an existing name without a cluster ID. It starts no rebuild.
      const params = { node, host, port, clusterName, clusterId: '', isRebuilding: true };
      await this.#announceTo({ ...params, through });
      const founder = formatHostPort(addresses.of(first));
      if (founder !== through) await this.#announceTo({ ...params, through: founder });
    }
  }

  /** Commits the new addresses to the ring, retrying until that succeeds or the node stops. */
  async commit(engine: Engine, isStopping: () => boolean): Promise<void> {
    const { addresses, clock, logger, marker } = this.#context;
    const causes = new FailureCauses(clock);
    while (!isStopping() && marker.isSet) {
      try {
        await engine.parts.ringChanges.decide((ring) =>
          addresses.hasRelocations ? nextEpoch(ring, { addresses: addresses.all }) : undefined,
        );
        // Adopting the new ring ends its relocations, but another node may have announced one meanwhile.
        if (addresses.hasRelocations || isStopping()) continue;
        return await marker.clear();
      } catch (error: unknown) {
        const reason = QuorateError.from(error).message;
        if (causes.add(reason)) logger.warn('the restore is not complete yet', { reason });
        await sleep(clock, retryMs);
      }
    }
  }

  async #announceTo(params: JoinParams, attempt = 1): Promise<void> {
    const { addresses, clock, joinCluster, logger } = this.#context;
    try {
      const { ring } = await joinCluster(params);
      for (const address of ring.addresses) addresses.relocate(address);
    } catch (error: unknown) {
      if (QuorateError.from(error).code !== 'CONNECTION_FAILED') throw error;
      const old = addresses.of(params.node);
      const isAtOldAddress = old.host === params.host && old.port === params.port;
      const isPeerAtOldAddress = addresses.all.map(formatHostPort).includes(params.through);
      // No address is known to have changed, so there is nothing to announce and no need to wait.
      if (isAtOldAddress && isPeerAtOldAddress && !addresses.hasRelocations) return;
      if (attempt === announceAttemptsMax) throw error;
      if (attempt === 1) logger.info('waiting for a restored node', { address: params.through });
      await sleep(clock, retryMs);
      await this.#announceTo(params, attempt + 1);
    }
  }
}
