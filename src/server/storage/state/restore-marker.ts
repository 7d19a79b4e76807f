import { encodeText } from '../../../base/bytes.ts';
import type { TableChange, Tables } from '../tables/tables.ts';

const row = { table: 'meta', key: encodeText('restoring') } as const;
const participantRow = { table: 'meta', key: encodeText('restored') } as const;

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

  /** Whether the node has taken part in a restore without a snapshot. Outlasts {@link clear}. */
  get wasSet(): boolean {
    return this.#tables.get(participantRow.table, participantRow.key) !== undefined;
  }

  /** Sets the marker of a node that has no snapshot. */
  set(): Promise<void> {
    const { change } = RestoreMarker;
    return this.#tables.write([change, { ...change, ...participantRow }]);
  }

  /** Reverts {@link set}. */
  cancel(): Promise<void> {
    return this.#tables.write([row, participantRow].map((each) => ({ ...each, value: undefined })));
  }

  /** Clears the marker. If the disk is full it stays set, and the next start clears it. */
  clear(): Promise<void> {
    return this.#tables.write([{ ...row, value: undefined }]).catch(() => undefined);
  }
}
