import type { Clock } from '../../runtime/clock.ts';
import { initialNodeState, type NodeState, noProvenance } from '../storage/state/node-state.ts';
import { MemoryStateFile } from '../storage/state/state-file.ts';
import { noStoredRing } from '../storage/state/stored-ring.ts';
import { MemoryTables } from '../storage/tables/memory-tables.ts';
import type { OpenDirectory } from './disk.ts';

/**
 * An in-memory data directory. Its contents live as long as this object, so a test can restart a
 * node with the writes that the previous run acknowledged.
 */
export class MemoryDirectory {
  readonly #dataId: string;
  readonly #stateFile: MemoryStateFile<NodeState>;
  readonly #ringFile = new MemoryStateFile(noStoredRing);
  #tables: MemoryTables | undefined;

  /**
   * @param clusterId a preassigned cluster ID, which skips cluster formation.
   * @param dataId the ID by which peers recognize the data; empty if a restart loses the data.
   */
  constructor(clusterId = '', dataId = '') {
    this.#dataId = dataId;
    const provenance = { ...noProvenance, clusterId };
    // The ceiling is an upper bound on the clocks of all versions that the node has issued, and
    // startup waits for the wall clock to pass it. If a restart loses the data, the bound is
    // unknown (0), and startup waits for the maximum clock drift. Otherwise this is the first run,
    // and the lowest known bound (1) avoids the wait.
    const ceiling = dataId === '' ? 0n : 1n;
    this.#stateFile = new MemoryStateFile({ ...initialNodeState, ceiling, provenance });
  }

  /** Opens the directory. The node's previous run must have closed it. */
  open(clock: Clock): OpenDirectory {
    const tables = new MemoryTables({ clock }, { ...(this.#tables && { from: this.#tables }) });
    this.#tables = tables;
    return {
      dataId: this.#dataId,
      tables,
      stateFile: this.#stateFile,
      ringFile: this.#ringFile,
      isRebuilding: false,
      hasTransactions: false,
      enableTransactions() {
        Object.assign(this, { hasTransactions: true });
      },
      finishRebuild: () => Promise.resolve(),
      close: () => tables.close(),
    };
  }
}
