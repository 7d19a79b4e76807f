/**
 * Prints whether another process has a database open, using LMDB's own file lock.
 *
 * LMDB does not expose that lock, but `mdb_env_setup_locks` enlarges the reader table only if it can
 * lock the file exclusively. This program requests a slightly larger table and checks whether the
 * file grew. It runs as a child process because LMDB can crash on a corrupt database.
 *
 *     node database-lock-main.js <database file>
 */
import { statSync } from 'node:fs';
import { lmdb } from '../tables/lmdb-library.ts';

const readerSlotBytes = 64;

const [path = ''] = process.argv.slice(2);
const lockBytes = () => statSync(`${path}-lock`).size;
const bytesBefore = lockBytes();
// Unlike `open`, this starts no read transaction, which fails if another container's reader has our pid.
lmdb.openAsClass({
  path,
  readOnly: true,
  maxReaders: Math.ceil(bytesBefore / readerSlotBytes) + 1,
});
process.stdout.write(lockBytes() > bytesBefore ? 'free' : 'held');
