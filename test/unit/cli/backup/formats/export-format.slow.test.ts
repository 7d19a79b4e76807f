import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { ExportFile } from '../../../../../src/cli/backup/export-file.ts';
import { exportLines } from '../../../../../src/cli/backup/formats/export-format.ts';
import type { EntryResult } from '../../../../../src/client/transport/responses.ts';
import { readImport } from '../../../../support/cli/read-import.ts';
import { fc } from '../../../../support/fast-check.ts';
import { temporaryFolder } from '../../../../support/processes.ts';

const folder = temporaryFolder();
after(() => folder.remove());
const path = join(folder.path, 'backup');

function entriesOf(texts: readonly (string | undefined)[]): readonly EntryResult[] {
  return texts.map((text, index) => ({
    key: `key${index}`,
    value: text === undefined ? undefined : { kind: 'text', text },
    version: '0000019b00000000-a',
    writeTimeMs: undefined,
    expireTimeMs: undefined,
    token: index,
  }));
}

async function linesFor(texts: readonly (string | undefined)[]): Promise<string[]> {
  const lines: string[] = [];
  for await (const line of exportLines([entriesOf(texts)])) lines.push(`${line}\n`);
  return lines;
}

describe('export format 2', () => {
  it('reveals truncation at every byte except the final line feed', async () => {
    const values = fc.option(fc.string({ unit: 'grapheme' }), { nil: undefined });
    const property = fc.property(fc.array(values, { maxLength: 3 }), async (texts) => {
      const bytes = Buffer.from((await linesFor(texts)).join(''));
      for (let length = 0; length <= bytes.length; length++) {
        const { code } = await readImport(path, bytes.subarray(0, length));
        assert.equal(code, length < bytes.length - 1 ? 4 : 0, `cut at ${length}`);
      }
    });
    await fc.assert(property, { numRuns: 5, examples: [[[]]], endOnFailure: true });
  });

  it('reveals a flipped bit in any byte', async () => {
    const bytes = Buffer.from((await linesFor(['a', undefined])).join(''));
    for (let at = 0; at < bytes.length; at++) {
      const flipped = bytes.map((byte, index) => (index === at ? byte ^ 1 : byte));
      assert.equal((await readImport(path, flipped)).code, 4, `byte ${at}`);
    }
  });

  it('reveals removed and replaced records, but allows sorting and concatenation', async () => {
    const [a, b, c] = await linesFor(['a', 'b', 'c']);
    const other = await linesFor(['x', 'y']);
    const read = (...lines: unknown[]) => readImport(path, lines.join(''));
    assert.match((await read(a, c)).messages, /has 2 records, but was exported with 3/);
    assert.match((await read(other[0], b, c)).messages, /records were replaced/);
    assert.equal((await read(c, b, a, ...other)).code, 0);
    assert.equal((await readImport(path, `${a}`, { allowIncomplete: true })).code, 0);
  });

  it('accepts an edited record only as a new write', async () => {
    const edited = (await linesFor(['old'])).join('').replace('old', 'new');
    const plain = await readImport(path, edited);
    assert.deepEqual([plain.code, plain.values], [4, {}]);
    assert.match(plain.messages, /line 1 .* --as-new --overwrite/);
    const asNew = await readImport(path, edited, { asNew: true });
    assert.deepEqual([asNew.code, asNew.values], [0, { key0: 'new' }]);
  });

  it('reveals an edited digit that a double cannot hold, and keeps it', async () => {
    const text = '[12345678901234567000]';
    const value = { kind: 'json', json: JSON.parse(text) } as const;
    let edited = '';
    for await (const line of exportLines([entriesOf(['']).map((entry) => ({ ...entry, value }))]))
      edited += line.replace('567000', '567001');
    assert.equal((await readImport(path, edited)).code, 4);
    const withText = edited.replace('"version"', `"text":"${text}","version"`);
    assert.match((await readImport(path, withText, { asNew: true })).messages, /text differ/);
    const { values } = await readImport(path, edited, { asNew: true });
    assert.deepEqual(values, { key0: '[12345678901234567001]' });
  });

  it('resumes a file truncated at a line end, even if no records remain', async () => {
    const [first = ''] = await linesFor(['ü', 'b']);
    for (const texts of [['ü', 'b'], ['ü']]) {
      writeFileSync(path, first);
      assert.equal(await ExportFile.isComplete(path), false);
      const file = await ExportFile.open(path, true);
      file.append(entriesOf(texts).slice(file.lines));
      file.finish();
      file.close();
      assert.equal(readFileSync(path, 'utf8'), (await linesFor(texts)).join(''));
    }
  });
});
