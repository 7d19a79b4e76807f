import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, it } from 'node:test';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { LmdbTables } from '../../../../../src/server/storage/tables/lmdb-tables.ts';
import { systemFileAccess as files } from '../../../../../src/server/storage/tables/system-file-access.ts';
import { tablesConformance } from '../../../../support/conformance/tables.ts';
import { temporaryFolder } from '../../../../support/processes.ts';

const folder = temporaryFolder();
after(folder.remove);

let opened = 0;
const freshPath = () => join(folder.path, `data${opened++}.mdb`);

tablesConformance('LmdbTables', () => new LmdbTables({ clock: new SystemClock() }, freshPath()));

it('flushes the drive after a commit where O_DSYNC does not, as on macOS', async (context) => {
  const { isWriteThroughDurable, open } = files;
  context.after(() => Object.assign(files, { isWriteThroughDurable }));
  Object.assign(files, { isWriteThroughDurable: false });
  const key = Buffer.from('key');
  const flushed: unknown[] = [];
  context.mock.method(files, 'open', (path: string) => {
    const file = open(path, false);
    const flush = async () => {
      const value = tables.get('data', key)?.[0];
      await file.flush();
      flushed.push(value);
    };
    return { flush, close: () => file.close() };
  });
  const tables = new LmdbTables({ clock: new SystemClock() }, freshPath());
  await tables.write([{ table: 'data', key, value: Uint8Array.of(7) }]);
  const acknowledged = [...flushed];
  await tables.close();
  assert.deepEqual(acknowledged, [7]);
});
