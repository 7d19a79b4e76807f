/**
 * Checks a database before the node opens it. This runs as a child process because LMDB crashes on
 * some kinds of corruption. It validates the file structure first, which gives precise errors, and
 * then reads both ends of every table through LMDB. It prints a {@link ProbeResult} as one line of
 * JSON.
 *
 *     node probe-main.js <database file>
 */

import type { Database } from 'lmdb';
import { disableFastApiCalls } from '../../../runtime/fast-api-calls.ts';
import { SystemClock } from '../../../runtime/system-clock.ts';
import { lmdb } from '../tables/lmdb-library.ts';
import { findCorruptRow } from '../tables/meta-rows.ts';
import { tableNames } from '../tables/tables.ts';
import { decodeIdentity, metaKeys } from './directory-identity.ts';
import { checkLmdbFile } from './lmdb-file.ts';
import type { ProbeResult } from './probe.ts';

/** About 0.3 s for a cached file. On slow disks the time limit applies first. */
const leavesMax = 16_384;
const checkMsMax = 800;
const recordsAtEachEnd = 64;

// The node would report an abort of this process as corruption.
disableFastApiCalls();
const [path = ''] = process.argv.slice(2);
const clock = new SystemClock();
const endMs = clock.monotonicMs() + checkMsMax;
const isOver = () => clock.monotonicMs() > endMs;
const { fault } = checkLmdbFile(path, { leavesMax, isOver });
const finding: ProbeResult = fault === undefined ? await readWithLmdb() : { fault };
process.stdout.write(`${JSON.stringify(finding)}\n`);

async function readWithLmdb(): Promise<ProbeResult> {
  const encodings = { keyEncoding: 'binary', encoding: 'binary' } as const;
  const environment = lmdb.open<Buffer, Uint8Array>({ path, ...encodings, readOnly: true });
  const tables = tableNames.flatMap((name) => {
    // A foreign database may not have this table.
    const table: Database<Buffer, Uint8Array> | undefined = environment.openDB({
      name,
      ...encodings,
    });
    return table === undefined ? [] : [{ name, table }];
  });
  for (const { table } of tables) {
    for (const reverse of [false, true]) {
      for (const { value } of table.getRange({ reverse, limit: recordsAtEachEnd })) value.at(-1);
    }
  }
  const meta = tables.find(({ name }) => name === 'meta')?.table;
  const bytes = meta?.get(metaKeys.identity);
  const corrupt = findCorruptRow([...(meta?.getRange() ?? [])]);
  await environment.close();
  if (corrupt !== undefined)
    return { fault: `has a corrupt metadata row, ${JSON.stringify(corrupt)}` };
  return { identity: bytes && decodeIdentity(bytes) };
}
