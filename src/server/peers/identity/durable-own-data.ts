import type { DurableState } from '../../storage/state/durable-state.ts';
import {
  marksMax,
  type NodeState,
  type Provenance,
  replacedMax,
} from '../../storage/state/node-state.ts';
import { nextMark, type OwnData } from './data-history.ts';

/**
 * The provenance of this node's data, in the state file, which can be written even when the disk is
 * full.
 */
export class DurableOwnData implements OwnData {
  readonly lineage: string | undefined;
  readonly #state: DurableState<NodeState>;
  readonly #id: string;
  readonly #isRebuilding: () => boolean;

  constructor(
    state: DurableState<NodeState>,
    id: string,
    isRebuilding: () => boolean,
    lineage?: string,
  ) {
    this.lineage = lineage;
    this.#state = state;
    this.#id = id;
    this.#isRebuilding = isRebuilding;
  }

  get origin(): OwnData['origin'] {
    const { replaced, marks } = this.#state.durable.provenance;
    return { id: this.#id, isRebuilding: this.#isRebuilding(), replaced, marks };
  }

  get clusterId(): string {
    return this.#state.durable.provenance.clusterId;
  }

  joinCluster(clusterId: string): Promise<void> {
    return this.#update((provenance) => ({ ...provenance, clusterId }));
  }

  addReplaced(ids: readonly string[]): void {
    const isNew = (id: string) =>
      id !== this.#id && !this.#state.latest.provenance.replaced.includes(id);
    const added = ids.filter(isNew);
    if (added.length === 0) return;
    this.#updateInBackground((provenance) => ({
      ...provenance,
      replaced: [...provenance.replaced, ...added].slice(-replacedMax),
    }));
  }

  mark(entropy: bigint): void {
    this.#updateInBackground((provenance) => {
      const mark = nextMark(provenance.marks.at(-1) ?? 0n, entropy);
      return { ...provenance, marks: [...provenance.marks, mark].slice(-marksMax) };
    });
  }

  /** Ignores errors, because DurableState reports a failed write as a fatal disk failure. */
  #updateInBackground(change: (provenance: Provenance) => Provenance): void {
    this.#update(change).catch(() => undefined);
  }

  #update(change: (provenance: Provenance) => Provenance): Promise<void> {
    return this.#state.update((state) => ({ ...state, provenance: change(state.provenance) }));
  }
}
