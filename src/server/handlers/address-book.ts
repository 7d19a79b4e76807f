import { assert } from '../../base/assert.ts';
import { formatHostPort, isSameAddress, type NodeAddress } from '../../model/node-address.ts';
import { firstEpoch, type RingView } from '../../model/ring.ts';
import type { ReplicasView } from './follow-replicas.ts';

/**
 * Resolves node names to addresses. The replicas file takes precedence, and the ring supplies the
 * addresses of nodes that joined later. An address that is edited in the file applies once the node
 * has been reached there, or the ring has it too.
 */
export class AddressBook {
  readonly #file: ReplicasView;
  readonly #ring: RingView;
  /** The addresses from the file that are in use, by node. */
  readonly #listed: Map<string, NodeAddress>;
  /** New addresses that are not in the ring yet, by node. Each applies until the ring replaces `from`. */
  readonly #relocations = new Map<string, { readonly from: string; readonly to: NodeAddress }>();
  readonly #own: NodeAddress | undefined;

  /** @param own where this node listens, which needs no proof once the file lists it. */
  constructor(file: ReplicasView, ring: RingView, own?: NodeAddress) {
    this.#own = own;
    this.#file = file;
    this.#ring = ring;
    this.#listed = new Map(file.current.map((address) => [address.name, address]));
  }

  /** The addresses of all members, in ring order. */
  get all(): readonly NodeAddress[] {
    return this.#ring.current.nodes.map((node) => this.of(node));
  }

  of(node: string): NodeAddress {
    const address = this.#find(node);
    assert(address !== undefined, 'every node of the ring has an address');
    return address;
  }

  /** Returns `undefined` for a node that is not in the ring. */
  find(node: string): NodeAddress | undefined {
    return this.#ring.current.nodes.includes(node) ? this.#find(node) : undefined;
  }

  /** The node's entry in the replicas file, even if it has left the ring. */
  inFile(node: string): NodeAddress | undefined {
    return this.#file.current.find(({ name }) => name === node);
  }

  /** Uses the file's address of a node that has proved to be there. */
  useListed(address: NodeAddress): void {
    const listed = this.inFile(address.name);
    if (listed && isSameAddress(listed, address)) this.#listed.set(listed.name, listed);
  }

  /** Overrides the ring's address of a node until the ring is updated. */
  relocate(to: NodeAddress): void {
    const old = this.#inRing(to.name);
    if (old === undefined || this.#listed.has(to.name)) return;
    const from = formatHostPort(old);
    if (from === formatHostPort(to)) this.#relocations.delete(to.name);
    else this.#relocations.set(to.name, { from, to });
  }

  /** Whether the ring is still missing an address passed to {@link relocate}. */
  get hasRelocations(): boolean {
    return this.#ring.current.nodes.some((node) => this.#relocated(node) !== undefined);
  }

  #relocated(node: string): NodeAddress | undefined {
    const relocation = this.#relocations.get(node);
    const listed = this.#inRing(node);
    if (listed && relocation?.from === formatHostPort(listed)) return relocation.to;
    this.#relocations.delete(node);
    return undefined;
  }

  #inRing(node: string): NodeAddress | undefined {
    return this.#ring.current.addresses.find(({ name }) => name === node);
  }

  #find(node: string): NodeAddress | undefined {
    const [inFile, inRing] = [this.inFile(node), this.#inRing(node)];
    if (inFile && node === this.#own?.name && isSameAddress(this.#own, inFile)) return inFile;
    const isPublished =
      this.#ring.current.epoch !== firstEpoch && inRing?.peerPort === inFile?.peerPort;
    if (inFile !== undefined && isPublished && isSameAddress(inRing, inFile)) return inFile;
    return this.#listed.get(node) ?? this.#relocated(node) ?? inRing;
  }
}
