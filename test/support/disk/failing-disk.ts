import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeText } from '../../../src/base/bytes.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { LmdbTables } from '../../../src/server/storage/tables/lmdb-tables.ts';
import { StorageError } from '../../../src/server/storage/tables/storage-error.ts';
import { scanTable } from '../../../src/server/storage/tables/tables.ts';

/**
 * A child process that writes before, during and after system call failures and prints the
 * outcomes. With the shim from failing-calls.ts loaded, calls fail while the flag file exists.
 *
 *     node failing-disk.js <directory> <flag> [<number of 1 MiB values in each write>]
 */
const [directory = '', flag = '', largeValues = '0'] = process.argv.slice(2);
const clock = new SystemClock();
const path = join(directory, 'data.mdb');
let unhandled = 0;
process.on('unhandledRejection', () => {
  unhandled += 1;
});

function outcomeOf(thrown: unknown): string {
  return thrown instanceof StorageError ? thrown.code : String(thrown);
}

async function write(tables: LmdbTables, key: string): Promise<string> {
  const bytes = encodeText(key);
  const large = Array.from({ length: Number(largeValues) }, (_, index) => ({
    table: 'meta' as const,
    key: encodeText(`${key}${index}`),
    value: new Uint8Array(1024 * 1024),
  }));
  return tables.write([{ table: 'data', key: bytes, value: bytes }, ...large]).then(
    () => 'acknowledged',
    (error: unknown) => outcomeOf(error),
  );
}

const tables = new LmdbTables({ clock }, path);
const states: string[] = [];
const settled = new Promise<void>((resolve) => {
  tables.onState((state) => {
    states.push(state);
    if (state !== 'read-only') resolve();
  });
});
const before = await write(tables, 'before');
writeFileSync(flag, '');
const during = await write(tables, 'during');
rmSync(flag);
await settled;
const after = await write(tables, 'after');
await tables.close();
const reopened: string[] = [];
const again = new LmdbTables({ clock }, path);
scanTable(again, 'data', new Uint8Array(), ({ key }) => {
  reopened.push(Buffer.from(key).toString());
  return true;
});
await again.close();
process.stdout.write(
  `\n${JSON.stringify({ before, during, after, states, reopened, unhandled })}\n`,
);
