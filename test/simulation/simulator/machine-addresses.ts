import { isSameAddress, type NodeAddress } from '../../../src/model/node-address.ts';
import type { Clock } from '../../../src/runtime/clock.ts';
import type { ReplicasView } from '../../../src/server/handlers/follow-replicas.ts';
import { addressOf, cloneOf, nodeOn } from '../../support/simulated-cluster.ts';

/** As in `FollowedFile`. */
const reloadEveryMs = 1_000;

/** The address of each machine, and the replicas file, which the operator keeps current. */
export class MachineAddresses {
  /** The nodes of the replicas file, including those that have left. */
  readonly founders: readonly string[];
  /** The machines whose replicas file lists the clone of a node instead of the original, and that node. */
  readonly misled = new Map<string, string>();
  readonly #changed = new Map<string, NodeAddress>();

  constructor(founders: readonly string[]) {
    this.founders = [...founders];
  }

  of(node: string): NodeAddress {
    return this.#changed.get(node) ?? addressOf(node);
  }

  /** The machine that has an address, if any. */
  at(address: NodeAddress): string | undefined {
    if (address.host === cloneOf(address.name)) return address.host;
    return isSameAddress(this.of(address.name), address) ? address.name : undefined;
  }

  /** Changes the address of a machine, and its line in every copy of the replicas file. */
  set(address: NodeAddress): void {
    this.#changed.set(address.name, address);
  }

  /** The replicas file as a process sees it, which is up to a second late. Only founders have one. */
  fileOf(machine: string, clock: Clock): ReplicasView {
    const lineOf = (name: string) =>
      this.misled.get(machine) === name ? { ...this.of(name), host: cloneOf(name) } : this.of(name);
    const read = () => this.founders.map(lineOf);
    if (!this.founders.includes(nodeOn(machine))) return { current: [] };
    let loaded = { lines: read(), atMs: clock.monotonicMs() };
    return {
      get current() {
        const nowMs = clock.monotonicMs();
        if (nowMs - loaded.atMs >= reloadEveryMs) loaded = { lines: read(), atMs: nowMs };
        return loaded.lines;
      },
    };
  }
}
