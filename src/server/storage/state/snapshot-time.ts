import { encodeText } from '../../../base/bytes.ts';
import type { TableChange, Tables } from '../tables/tables.ts';
import { encodeTextRow, readTextRow } from './text-row.ts';

const rowKey = encodeText('snapshot-time');
const format = 1;

/**
 * When the first of the snapshots was taken from which the cluster was last restored.
 *
 * A restore discards the GC thresholds, so this time stands in for them: the cluster has every write
 * that was acknowledged before it, and an absent key with an older record was therefore deleted.
 *
 * A restored node starts with the time of its own snapshot. Handshakes spread the earliest one, also
 * to nodes that join or rebuild later, and replace a corrupt row.
 */
export class SnapshotTime {
  readonly #tables: Pick<Tables, 'get' | 'write'>;
  #ms: number | undefined;

  /** The change that stores a time, or removes that of an earlier restore. */
  static change(ms: number | undefined): TableChange {
    if (ms === undefined) return { table: 'meta', key: rowKey, value: undefined };
    return encodeTextRow(rowKey, format, [Math.floor(ms)]);
  }

  constructor(tables: Pick<Tables, 'get' | 'write'>) {
    this.#tables = tables;
    this.#ms = Number(readTextRow(tables, rowKey, format)?.[0]) || undefined;
  }

  /** In Unix milliseconds; `undefined` if the cluster was never restored, or by an older release. */
  get ms(): number | undefined {
    return this.#ms;
  }

  /** Adopts a peer's time if it is earlier. Ignores a full or failed disk, which is reported elsewhere. */
  learn(ms: number): void {
    if (this.#ms !== undefined && this.#ms <= ms) return;
    this.#ms = ms;
    this.#tables.write([SnapshotTime.change(ms)]).catch(() => undefined);
  }
}
