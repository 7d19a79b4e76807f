/** A `meta` row that holds a CRC-32C, and then a format number and fields separated by spaces. */
import { asBuffer } from '../../../base/bytes.ts';
import { checksum } from '../tables/checksum.ts';
import type { TableChange, Tables } from '../tables/tables.ts';

const checksumBytes = 4;
const optionalRowFormat = 1;

/** Returns the change that stores the fields, which must not contain spaces. */
export function encodeTextRow(
  key: Uint8Array,
  format: number,
  fields: readonly (string | number)[],
): TableChange {
  const text = Buffer.from([format, ...fields].join(' '));
  const value = Buffer.concat([Buffer.alloc(checksumBytes), text]);
  value.writeUInt32BE(checksum(text));
  return { table: 'meta', key, value };
}

/** Returns the fields; `undefined` if the row is missing, corrupt or of another format. */
export function readTextRow(
  tables: Pick<Tables, 'get'>,
  key: Uint8Array,
  format: number,
): readonly string[] | undefined {
  const row = asBuffer(tables.get('meta', key) ?? new Uint8Array());
  const text = row.subarray(checksumBytes);
  const [rowFormat, ...fields] = text.toString().split(' ');
  return Number(rowFormat) === format && row.readUInt32BE() === checksum(text) ? fields : undefined;
}

/** A text row that a node can do without. Releases that do not know its name ignore it. */
export class OptionalRow {
  readonly #tables: Pick<Tables, 'get' | 'write'>;
  readonly #key: Uint8Array;

  constructor(tables: Pick<Tables, 'get' | 'write'>, name: string) {
    this.#tables = tables;
    this.#key = Buffer.from(name);
  }

  read(): readonly string[] | undefined {
    return readTextRow(this.#tables, this.#key, optionalRowFormat);
  }

  /**
   * Stores the fields, or removes the row.
   *
   * @returns false if the disk is full or has failed, which is reported elsewhere.
   */
  write(fields: readonly (string | number)[] | undefined): Promise<boolean> {
    const key = this.#key;
    const removal: TableChange = { table: 'meta', key, value: undefined };
    const change = fields === undefined ? removal : encodeTextRow(key, optionalRowFormat, fields);
    return this.#tables.write([change]).then(
      () => true,
      () => false,
    );
  }
}
