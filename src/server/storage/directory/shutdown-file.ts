/**
 * Files that carry in-memory state across a graceful restart. They exist only while the node is
 * stopped, and losing one loses no data.
 *
 * The first four bytes are a big-endian CRC-32C of the data's fingerprint and of the rest of the file.
 * A release that does not know a file leaves it in place, but changes the fingerprint, which
 * invalidates the file.
 */
import { dirname } from 'node:path';
import { asBuffer } from '../../../base/bytes.ts';
import { recordChecksum } from '../tables/checksum.ts';
import type { FileAccess } from '../tables/file-access.ts';

/** The length of the checksum. The next byte is the format number. */
export const sumBytes = 4;

/** Fills in the checksum and writes the file, unless the disk is full or failing. */
export function saveShutdownFile(
  files: FileAccess,
  path: string,
  fingerprint: Uint8Array,
  bytes: Buffer,
): void {
  bytes.writeUInt32BE(recordChecksum(fingerprint, bytes, sumBytes));
  try {
    files.write(path, bytes, 'w');
  } catch {
    // The next start rejects and removes a partial file.
  }
}

/** Removes the file. @returns its bytes, unless it is missing, corrupt or outdated. */
export function takeShutdownFile(
  files: FileAccess,
  path: string,
  fingerprint: Uint8Array,
): Buffer | undefined {
  if (!files.exists(path)) return undefined;
  try {
    const bytes = asBuffer(files.read(path));
    files.remove(path);
    files.flushFolder(dirname(path));
    return bytes.readUInt32BE() === recordChecksum(fingerprint, bytes, sumBytes)
      ? bytes
      : undefined;
  } catch {
    // An unreadable file must not prevent the start.
    return undefined;
  }
}
