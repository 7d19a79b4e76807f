import { assert } from '../../base/assert.ts';
import { formatHostPort, type NodeAddress } from '../../model/node-address.ts';
import type { RingView } from '../../model/ring.ts';
import type { ReplicasView } from './follow-replicas.ts';

/**
 * Resolves node names to addresses. The replicas file takes precedence, so that an operator can
 * change an address while the node runs. The ring supplies the addresses of nodes that joined later.
 */
export class AddressBook {
  readonly #file: ReplicasView;
  readonly #ring: RingView;
  /** New addresses that are not in the ring yet, by node. Each applies until the ring replaces `from`. */
  readonly #relocations = new Map<string, { readonly from: string; readonly to: NodeAddress }>();

  constructor(file: ReplicasView, ring: RingView) {
    this.#file = file;
    this.#ring = ring;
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

  /** Overrides the ring's address of a node until the ring is updated. */
  relocate(to: NodeAddress): void {
    const old = this.#inRing(to.name);
    if (old === undefined || this.inFile(to.name) !== undefined) return;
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
    return this.inFile(node) ?? this.#relocated(node) ?? this.#inRing(node);
  }
}
