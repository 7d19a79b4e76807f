import type { Clock } from '../../runtime/clock.ts';
import { initialNodeState, type NodeState, noProvenance } from '../storage/state/node-state.ts';
import { MemoryStateFile } from '../storage/state/state-file.ts';
import { noStoredRing } from '../storage/state/stored-ring.ts';
import { MemoryTables } from '../storage/tables/memory-tables.ts';
import type { OpenDirectory } from './disk.ts';

/**
 * A data directory in memory: everything is where a disk would have it. It lasts as long as its
 * owner holds it, so a test can start a node again on what the last run acknowledged.
 */
export class MemoryDirectory {
  readonly #dataId: string;
  readonly #stateFile: MemoryStateFile<NodeState>;
  readonly #ringFile = new MemoryStateFile(noStoredRing);
  #tables: MemoryTables | undefined;

  /**
   * @param clusterId the identity of its cluster, if the nodes need not agree on one first.
   * @param dataId how the peers know the data; empty if the next run of the node loses it.
   */
  constructor(clusterId = '', dataId = '') {
    this.#dataId = dataId;
    const provenance = { ...noProvenance, clusterId };
    // No version is older than data that lasts, so its first run need not wait for the clock.
    const ceiling = dataId === '' ? 0n : 1n;
    this.#stateFile = new MemoryStateFile({ ...initialNodeState, ceiling, provenance });
  }

  /** Opens it for a run of the node; the previous run must have closed it. */
  open(clock: Clock): OpenDirectory {
    const tables = new MemoryTables({ clock }, { ...(this.#tables && { from: this.#tables }) });
    this.#tables = tables;
    return {
      dataId: this.#dataId,
      tables,
      stateFile: this.#stateFile,
      ringFile: this.#ringFile,
      isRebuilding: false,
      finishRebuild: () => Promise.resolve(),
      close: () => tables.close(),
    };
  }
}
