import { asBuffer } from '../../../base/bytes.ts';
import { nodeNameAt, nodeNameBytes } from '../../../model/node-names.ts';
import { writeUint64 } from '../../../model/record-layout.ts';
import type { Proposal } from '../../protocol/paxos-messages.ts';
import { recordChecksum } from '../tables/checksum.ts';
import { decodeRecord, encodeRecord } from './record-format.ts';

/**
 * Encodes a row of the `proposals` table, which is keyed by the record's key:
 *
 *     offset  bytes
 *     0       4      CRC-32C of the key and the remaining fields before the record
 *     4       1      format, 1
 *     5       8      ballot clock, big-endian
 *     13      1      length n of the ballot's node name
 *     14      n      node name, UTF-8
 *     14+n           the record as in `record-format.ts`, with its own checksum
 */
export function encodeProposal(key: Uint8Array, { ballot, record }: Proposal): Uint8Array {
  const name = nodeNameBytes(ballot.node);
  const recordOffset = nameOffset + name.length;
  const encoded = encodeRecord(key, record);
  const bytes = Buffer.allocUnsafe(recordOffset + encoded.length);
  bytes[formatOffset] = format;
  writeUint64(bytes, clockOffset, ballot.clock);
  bytes[nameOffset - 1] = name.length;
  bytes.set(name, nameOffset);
  bytes.writeUInt32BE(recordChecksum(key, bytes.subarray(formatOffset, recordOffset)), 0);
  bytes.set(encoded, recordOffset);
  return bytes;
}

/** Decodes a row without copying; `undefined` if it is corrupt. */
export function decodeProposal(key: Uint8Array, value: Uint8Array): Proposal | undefined {
  const bytes = asBuffer(value);
  if (bytes.length < nameOffset || bytes[formatOffset] !== format) return undefined;
  const recordOffset = nameOffset + (bytes[nameOffset - 1] ?? 0);
  if (recordOffset > bytes.length) return undefined;
  const sum = recordChecksum(key, bytes.subarray(formatOffset, recordOffset));
  if (bytes.readUInt32BE(0) !== sum) return undefined;
  const record = decodeRecord(key, bytes.subarray(recordOffset));
  if (record === undefined) return undefined;
  const clock = bytes.readBigUInt64BE(clockOffset);
  return { ballot: { clock, node: nodeNameAt(bytes, nameOffset, recordOffset) }, record };
}

const format = 1;
const formatOffset = 4;
const clockOffset = 5;
const nameOffset = 14;
