import { join } from 'node:path';
import type { Logger } from '../../runtime/logger.ts';
import { makePrivate } from '../../runtime/private-file.ts';
import { hadUsersName } from '../storage/directory/files.ts';
import { systemFileAccess as files } from '../storage/tables/system-file-access.ts';

/** The entries of a data directory that can hold keys or values, including unfinished copies. */
const dataEntry =
  /^(data\.mdb(\.part)?|\w+\.compacted|journal|change-log|lease-timers|discarded-.*|format-1)$/;

/** Makes existing data private, and records whether the node has users. Neither may prevent a start. */
export function protectDirectory(logger: Logger, directory: string, hasUsers: boolean): void {
  for (const name of files.list(directory).filter((each) => dataEntry.test(each))) {
    const path = join(directory, name);
    if (!makePrivate(path)) logger.warn('cannot hide the data from other local users', { path });
  }
  const path = join(directory, hadUsersName);
  if (files.exists(path) === hasUsers) return;
  try {
    if (hasUsers) files.write(path, new Uint8Array(), 'w');
    else files.remove(path);
    files.flushFolder(directory);
  } catch (error: unknown) {
    logger.warn('cannot record whether this node has users', { path, reason: String(error) });
  }
}
