import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { readAhead } from '../../../../../src/server/storage/directory/read-ahead.ts';

describe('readAhead', () => {
  const size = 5 * 1024 * 1024 + 1;
  let folder: string;
  let path: string;

  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'quorate-test-'));
    path = join(folder, 'data');
    writeFileSync(path, new Uint8Array(size));
  });
  after(() => rmSync(folder, { recursive: true }));

  it('reads to the end of the file', async () => {
    assert.equal(await readAhead(path, new AbortController().signal), size);
  });

  it('stops when aborted', async () => {
    const closing = new AbortController();
    const reading = readAhead(path, closing.signal);
    closing.abort();
    assert.ok((await reading) < size);
  });
});
