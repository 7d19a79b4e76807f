/**
 * Carries a replica's change log across a graceful restart, so that watches resume without a replay.
 *
 *     offset  bytes
 *     0       4      checksum; see shutdown-file.ts
 *     4       1      format, 1
 *     5       8      number of the first entry
 *     13      1      number r of runs
 *     14      16r    each run's ID and final position
 *     then           entries to the end: 8 bytes each for the version's clock and number, 1 and 2
 *                    bytes for the lengths of the node's name and the key, the name, the key
 *
 * Numbers are big-endian.
 */
import { join } from 'node:path';
import { nodeNameAt, nodeNameBytes } from '../../../model/node-names.ts';
import { versionWith } from '../../../model/version.ts';
import type { SavedChanges } from '../../protocol/watch-messages.ts';
import type { FileAccess } from '../tables/file-access.ts';
import { changeLogFileName } from './files.ts';
import { saveShutdownFile, sumBytes, takeShutdownFile } from './shutdown-file.ts';

const format = 1;
const headerBytes = 14;
const runBytes = 16;
const entryHeaderBytes = 19;

/** Writes the file, unless the disk is full or failing. */
export function saveChangeLog(
  files: FileAccess,
  directory: string,
  fingerprint: Uint8Array,
  log: SavedChanges,
): void {
  saveShutdownFile(files, join(directory, changeLogFileName), fingerprint, encode(log));
}

/** Removes the file. @returns its log, unless it is missing, corrupt or outdated. */
export function takeChangeLog(
  files: FileAccess,
  directory: string,
  fingerprint: Uint8Array,
): SavedChanges | undefined {
  const bytes = takeShutdownFile(files, join(directory, changeLogFileName), fingerprint);
  return bytes?.[sumBytes] === format ? decode(bytes) : undefined;
}

function encode({ runs, first, entries }: SavedChanges): Buffer {
  const header = Buffer.alloc(headerBytes + runs.length * runBytes);
  header[sumBytes] = format;
  header.writeBigUInt64BE(BigInt(first), sumBytes + 1);
  header[headerBytes - 1] = runs.length;
  for (const [index, { runId, number }] of runs.entries()) {
    const at = header.writeBigUInt64BE(runId, headerBytes + index * runBytes);
    header.writeBigUInt64BE(BigInt(number), at);
  }
  const parts = [header];
  for (const [mapKey, { clock, node, number = 0 }] of entries) {
    const name = nodeNameBytes(node);
    const part = Buffer.allocUnsafe(entryHeaderBytes + name.length + mapKey.length);
    part.writeBigUInt64BE(clock, 0);
    part.writeBigUInt64BE(BigInt(number), 8);
    part.writeUInt8(name.length, 16);
    part.writeUInt16BE(mapKey.length, 17);
    part.set(name, entryHeaderBytes);
    part.write(mapKey, entryHeaderBytes + name.length, 'latin1');
    parts.push(part);
  }
  return Buffer.concat(parts);
}

function decode(bytes: Buffer): SavedChanges {
  const runs = Array.from({ length: bytes.readUInt8(headerBytes - 1) }, (_, index) => {
    const at = headerBytes + index * runBytes;
    return { runId: bytes.readBigUInt64BE(at), number: Number(bytes.readBigUInt64BE(at + 8)) };
  });
  const first = Number(bytes.readBigUInt64BE(sumBytes + 1));
  return { runs, first, entries: decodeEntries(bytes, headerBytes + runs.length * runBytes) };
}

function* decodeEntries(bytes: Buffer, start: number): SavedChanges['entries'] {
  for (let at = start; at < bytes.length;) {
    const keyStart = at + entryHeaderBytes + bytes.readUInt8(at + 16);
    const end = keyStart + bytes.readUInt16BE(at + 17);
    const node = nodeNameAt(bytes, at + entryHeaderBytes, keyStart);
    const number = Number(bytes.readBigUInt64BE(at + 8));
    const version = versionWith(bytes.readBigUInt64BE(at), node, number);
    yield [bytes.toString('latin1', keyStart, end), version];
    at = end;
  }
}
