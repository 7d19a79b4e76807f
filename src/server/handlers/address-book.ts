import { assert } from '../../base/assert.ts';
import { formatHostPort, isSameAddress, type NodeAddress } from '../../model/node-address.ts';
import { firstEpoch, type RingView } from '../../model/ring.ts';
import type { ReplicasView } from './follow-replicas.ts';

/**
 * Resolves node names to addresses. The replicas file takes precedence over the ring, but the file
 * can be edited while the node runs, and an edit applies only once it is confirmed. The first match
 * in this list is used:
 *
 * 1. The file's current entry, if it names this node and matches this node's own address.
 * 2. The file's current entry, if a ring change has committed the same address and peer port.
 * 3. The file's last accepted entry: read at startup, or confirmed through {@link useListed}.
 * 4. A new address that is not in the ring yet; see {@link relocate}.
 * 5. The ring's address, as for a node that joined later and is not in the file.
 */
export class AddressBook {
  readonly #file: ReplicasView;
  readonly #ring: RingView;
  /** The file entries that were read at startup or confirmed since, by node name. */
  readonly #acceptedFromFile: Map<string, NodeAddress>;
  /** New addresses that are not in the ring yet, by node. Each applies until the ring replaces `from`. */
  readonly #relocations = new Map<string, { readonly from: string; readonly to: NodeAddress }>();
  readonly #own: NodeAddress | undefined;

  /** @param own the address at which this node listens. */
  constructor(file: ReplicasView, ring: RingView, own?: NodeAddress) {
    this.#own = own;
    this.#file = file;
    this.#ring = ring;
    this.#acceptedFromFile = new Map(file.current.map((address) => [address.name, address]));
  }

  /** The addresses of all members, in ring order. */
  get all(): readonly NodeAddress[] {
    return this.#ring.current.nodes.map((node) => this.of(node));
  }

  /** Returns the address of a node that is known to have one, such as a member of the ring. */
  of(node: string): NodeAddress {
    const address = this.#resolve(node);
    assert(address !== undefined, 'every node of the ring has an address');
    return address;
  }

  /** Returns `undefined` for a node that is not in the ring. */
  find(node: string): NodeAddress | undefined {
    return this.#ring.current.nodes.includes(node) ? this.#resolve(node) : undefined;
  }

  /** The node's entry in the replicas file, even if it has left the ring. */
  inFile(node: string): NodeAddress | undefined {
    return this.#file.current.find(({ name }) => name === node);
  }

  /** Accepts the node's current file entry if it matches `address`, where the node was reached. */
  useListed(address: NodeAddress): void {
    const inFile = this.inFile(address.name);
    if (inFile && isSameAddress(inFile, address)) this.#acceptedFromFile.set(inFile.name, inFile);
  }

  /**
   * Overrides the ring's address of a node until that address changes in the ring. Does nothing if
   * the node has an accepted file entry, or no address in the ring.
   */
  relocate(to: NodeAddress): void {
    const old = this.#inRing(to.name);
    if (old === undefined || this.#acceptedFromFile.has(to.name)) return;
    const from = formatHostPort(old);
    if (from === formatHostPort(to)) this.#relocations.delete(to.name);
    else this.#relocations.set(to.name, { from, to });
  }

  /** Whether the ring is still missing an address passed to {@link relocate}. */
  get hasRelocations(): boolean {
    return this.#ring.current.nodes.some((node) => this.#relocated(node) !== undefined);
  }

  /** Returns a node's pending relocation, or discards it if the ring's address has changed. */
  #relocated(node: string): NodeAddress | undefined {
    const relocation = this.#relocations.get(node);
    const inRing = this.#inRing(node);
    if (inRing && relocation?.from === formatHostPort(inRing)) return relocation.to;
    this.#relocations.delete(node);
    return undefined;
  }

  #inRing(node: string): NodeAddress | undefined {
    return this.#ring.current.addresses.find(({ name }) => name === node);
  }

  /** Applies the order of precedence in the class comment. */
  #resolve(node: string): NodeAddress | undefined {
    const [inFile, inRing] = [this.inFile(node), this.#inRing(node)];
    if (inFile && node === this.#own?.name && isSameAddress(this.#own, inFile)) return inFile;
    // Addresses are committed only by ring changes, so the first ring confirms nothing. The peer
    // port is compared here because `isSameAddress` ignores it.
    const canRingConfirm =
      this.#ring.current.epoch !== firstEpoch && inRing?.peerPort === inFile?.peerPort;
    if (inFile !== undefined && canRingConfirm && isSameAddress(inRing, inFile)) return inFile;
    return this.#acceptedFromFile.get(node) ?? this.#relocated(node) ?? inRing;
  }
}
