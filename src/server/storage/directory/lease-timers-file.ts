/**
 * Carries lease timers across a graceful restart. After the checksum of shutdown-file.ts and a
 * format byte comes the JSON array `[wall time, boot ID, uptime, [[key, time left], …]]`. Times
 * are in milliseconds, keys are Latin-1, and an unknown boot ID is empty.
 */
import { join } from 'node:path';
import type { SavedLeaseTimers } from '../../protocol/ports.ts';
import type { FileAccess } from '../tables/file-access.ts';
import { leaseTimersFileName } from './files.ts';
import { saveShutdownFile, sumBytes, takeShutdownFile } from './shutdown-file.ts';

type Fields = [realtimeMs: number, bootId: string, uptimeMs: number, SavedLeaseTimers['running']];

const format = 1;

export function saveLeaseTimers(
  files: FileAccess,
  directory: string,
  fingerprint: Uint8Array,
  { realtimeMs, running, uptime }: SavedLeaseTimers,
): void {
  const fields: Fields = [realtimeMs, uptime?.bootId ?? '', uptime?.ms ?? 0, running];
  const bytes = Buffer.concat([
    Buffer.alloc(sumBytes),
    Buffer.of(format),
    Buffer.from(JSON.stringify(fields)),
  ]);
  saveShutdownFile(files, join(directory, leaseTimersFileName), fingerprint, bytes);
}

/** Removes the file. @returns its timers, unless it is missing, corrupt or outdated. */
export function takeLeaseTimers(
  files: FileAccess,
  directory: string,
  fingerprint: Uint8Array,
): SavedLeaseTimers | undefined {
  const bytes = takeShutdownFile(files, join(directory, leaseTimersFileName), fingerprint);
  if (bytes?.[sumBytes] !== format) return undefined;
  const [realtimeMs, bootId, ms, running]: Fields = JSON.parse(
    bytes.toString('utf8', sumBytes + 1),
  );
  return { realtimeMs, running, uptime: bootId === '' ? undefined : { bootId, ms } };
}
