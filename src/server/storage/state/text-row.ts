/** A `meta` row that holds a CRC-32C, and then a format number and fields separated by spaces. */
import { asBuffer } from '../../../base/bytes.ts';
import { checksum } from '../tables/checksum.ts';
import type { TableChange, Tables } from '../tables/tables.ts';

const checksumBytes = 4;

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
