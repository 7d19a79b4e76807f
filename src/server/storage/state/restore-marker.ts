import { encodeText } from '../../../base/bytes.ts';
import type { TableChange, Tables } from '../tables/tables.ts';

const row = { table: 'meta', key: encodeText('restoring') } as const;
const joinedRow = { table: 'meta', key: encodeText('restored') } as const;

/**
 * Marks a node that takes part in a snapshot restore until it has joined the restored cluster, so
 * that a restart resumes the restore. Only the presence of a row matters.
 */
export class RestoreMarker {
  /** The change that sets the marker. */
  static readonly change: TableChange = { ...row, value: Uint8Array.of(1) };
  readonly #tables: Tables;

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  get isSet(): boolean {
    return this.#tables.get(row.table, row.key) !== undefined;
  }

  /** Whether the node has joined a restored cluster, although it had no snapshot. */
  get hasJoined(): boolean {
    return this.#tables.get(joinedRow.table, joinedRow.key) !== undefined;
  }

  recordJoin(): Promise<void> {
    return this.#tables.write([{ ...joinedRow, value: Uint8Array.of(1) }]);
  }

  set(): Promise<void> {
    return this.#tables.write([RestoreMarker.change]);
  }

  /** Clears the marker. If the disk is full it stays set, and the next start clears it. */
  clear(): Promise<void> {
    return this.#tables.write([{ ...row, value: undefined }]).catch(() => undefined);
  }
}
