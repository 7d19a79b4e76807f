import { reached } from '../../../base/rare-paths.ts';
import { isSameAddress, type NodeAddress } from '../../../model/node-address.ts';
import { firstEpoch, type Ring } from '../../../model/ring.ts';
import type { AddressBook } from '../../handlers/address-book.ts';
import { BackgroundTask } from '../../process/background-task.ts';
import type { NodeContext } from '../../protocol/node-context.ts';
import { withNode } from '../../ring/ring-nodes.ts';
import type { RingChanges } from '../../topology/ring-changes.ts';

interface PublisherComponents extends NodeContext {
  readonly addresses: AddressBook;
  readonly ringChanges: Pick<RingChanges, 'decide'>;
}

const retryMs = 500;

/**
 * Commits a member's new address to the ring, where nodes without a replicas file find it. This
 * runs in the background, because the majority may need the vote of the member that has moved.
 */
export class AddressPublisher {
  readonly #components: PublisherComponents;
  readonly #pending = new Set<string>();
  readonly #task: BackgroundTask;

  constructor(components: PublisherComponents) {
    this.#components = components;
    this.#task = new BackgroundTask(components, {
      name: 'storing a new address in the ring',
      step: () => this.#step(),
      delayMs: () => (this.#pending.size > 0 ? retryMs : undefined),
    });
  }

  /** Copies the address book's entry for a member to the ring, if the two differ. */
  publish(node: string): void {
    if (this.#unpublished(this.#components.ring.current, node) === undefined) return;
    reached('address: seed publishes a new address');
    this.#pending.add(node);
    this.#task.start(0);
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  async #step(): Promise<void> {
    for (const node of this.#pending) {
      await this.#components.ringChanges.decide((ring) => {
        const address = this.#unpublished(ring, node);
        return address && withNode(ring, address);
      });
      this.#pending.delete(node);
    }
  }

  #unpublished({ addresses, epoch }: Ring, node: string): NodeAddress | undefined {
    // Until the ring changes, every member has a replicas file.
    if (epoch === firstEpoch) return undefined;
    const address = this.#components.addresses.find(node);
    const stored = addresses.find(({ name }) => name === node);
    if (address === undefined || stored === undefined) return undefined;
    return isSameAddress(stored, address) && stored.peerPort === address.peerPort
      ? undefined
      : address;
  }
}
