import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from '../../../runtime/logger.ts';
import { makePrivate } from '../../../runtime/private-file.ts';

/** The entries of a data directory that can hold keys or values, including unfinished copies. */
const dataEntry = /^(data\.mdb.*|journal|change-log|lease-timers|discarded-.*|format-1)$/;

/** Restricts the data that an earlier release wrote, or an operator copied, to the node's user. */
export function makeDataPrivate(logger: Logger, directory: string): void {
  for (const name of readdirSync(directory).filter((each) => dataEntry.test(each))) {
    const path = join(directory, name);
    if (!makePrivate(path)) logger.warn('cannot hide the data from other local users', { path });
  }
}
