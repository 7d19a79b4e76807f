import { join } from 'node:path';
import { parseHex } from '../../../base/bytes.ts';
import { DiskJournalFile } from '../tables/disk-journal-file.ts';
import { Journal } from '../tables/journal.ts';
import { checkpointedFrame, JournaledTables } from '../tables/journaled-tables.ts';
import { metaRows, upgradeRow } from '../tables/meta-rows.ts';
import type { TableChange } from '../tables/tables.ts';
import type { Database, DiskComponents, FileSystem } from './file-system.ts';
import { journalFileName } from './files.ts';
import { corrupt } from './refusal.ts';

/** Creates an empty journal, replacing any existing one. The caller must fsync the directory. */
export function createJournal(files: FileSystem, directory: string, dataId: string): void {
  const blank = Journal.blank(ownerOf(dataId), files.journalBytes);
  files.write(join(directory, journalFileName), blank, 'w');
}

/**
 * Recovers a directory's journal and layers it over the database.
 *
 * @throws QuorateError CONFIGURATION, after closing the database, if the journal is missing or
 * corrupt.
 */
export async function openJournal(
  { clock, files }: DiskComponents,
  directory: string,
  database: Database,
  dataId: string,
): Promise<JournaledTables> {
  const path = join(directory, journalFileName);
  const file = files.exists(path) ? new DiskJournalFile(files, path) : undefined;
  const opened = file && Journal.open(file, ownerOf(dataId), checkpointedFrame(database));
  if (opened !== undefined) {
    addMissingChecksums(database);
    const changes = opened.changes.flatMap(withChecksum);
    const reserve = database.keepReserve();
    return new JournaledTables({ clock, reserve }, database, {
      journal: opened.journal,
      changes,
    });
  }
  await file?.close();
  await database.close();
  const fault = file === undefined ? 'missing' : 'corrupt';
  throw corrupt(directory, `the file ${journalFileName} is ${fault}`);
}

function addMissingChecksums(database: Database): void {
  const changes = metaRows(database).flatMap(upgradeRow);
  // On a full disk the rows stay readable as they are, and a later start upgrades them.
  if (changes.length > 0 && database.state === 'open') database.writeNow(changes);
}

/** The journal may hold metadata that an earlier release wrote. */
function withChecksum(change: TableChange): readonly TableChange[] {
  const { table, key, value } = change;
  return table === 'meta' && value !== undefined
    ? [change, ...upgradeRow({ key, value })]
    : [change];
}

function ownerOf(dataId: string): Uint8Array {
  return parseHex(dataId) ?? new Uint8Array();
}
