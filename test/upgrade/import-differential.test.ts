/**
 * Whatever an earlier release imported correctly still imports. The quick run compares with the
 * recorded results of those releases. QUORATE_TEST_LONG builds the releases, checks the record, and
 * compares on many more files.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { pathToFileURL } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { ImportReport } from '../../src/cli/backup/import-report.ts';
import { ImportSource } from '../../src/cli/backup/import-source.ts';
import { checkout } from '../support/cli/installation.ts';
import { skipUnlessLong } from '../support/long-suite.ts';
import { temporaryFolder } from '../support/processes.ts';
import { type OrdinaryFile, ordinaryFiles } from './ordinary-files.ts';
import { releaseProgram, skipWithoutRelease } from './release-build.ts';

const releases = [
  'fbc268d',
  '93f88da',
  '3aac759',
  '384deb6',
  '96914bf',
  '73c6815',
  '20cbb41',
  '5394b11',
];
const recordPath = join(checkout, 'test/fixtures/import/read-by-releases.txt');
const quickFiles = ordinaryFiles(60, 20);
const folder = temporaryFolder();
after(() => folder.remove());

const current = { ImportSource, ImportReport };
type Importer = typeof current;

async function importerOf(release: string): Promise<Importer> {
  const main = pathToFileURL(releaseProgram(release));
  const load = (name: string) => import(new URL(`backup/${name}.js`, main).href);
  return { ...(await load('import-source')), ...(await load('import-report')) };
}

async function read(importer: Importer, { name, text, options, pairs }: OrdinaryFile) {
  const path = join(folder.path, name);
  writeFileSync(path, text);
  const messages: string[] = [];
  const report = new importer.ImportReport((line) => messages.push(line));
  const source = new importer.ImportSource(path, { nowMs: 0, ...options }, report);
  const found: unknown[] = [];
  for await (const chunk of source.items()) {
    // 0.2.0 yields single items.
    for (const item of Symbol.iterator in chunk ? chunk : [chunk]) {
      if ('problem' in item) report.reject(item.line, item.problem);
      else found.push([item.entry.key, item.entry.value]);
    }
  }
  // A JSON object lists numeric names first.
  const sorted = (rows: readonly unknown[]) => rows.map((row) => JSON.stringify(row)).sort();
  const meant = pairs.map(([key, value]) => [key, { kind: 'text', text: value }]);
  const isCorrect = report.exitCode === 0 && isDeepStrictEqual(sorted(found), sorted(meant));
  return { isCorrect, messages };
}

/** One character per file: 1 if the release reads it correctly. */
async function resultsOf(release: string, files: readonly OrdinaryFile[]): Promise<string> {
  const importer = await importerOf(release);
  let results = '';
  for (const file of files) results += Number((await read(importer, file)).isCorrect);
  return results;
}

async function assertStillRead(files: readonly OrdinaryFile[], results: readonly string[]) {
  const broken: string[] = [];
  for (const [index, file] of files.entries()) {
    const readers = releases.filter((_, release) => results[release]?.[index] === '1');
    if (readers.length === 0) continue;
    const { isCorrect, messages } = await read(current, file);
    const { tool, name, options, text } = file;
    if (!isCorrect) broken.push(JSON.stringify({ readers, tool, name, options, text, messages }));
  }
  assert.ok(broken.length === 0, `${broken.length} files no longer import:\n${broken.join('\n')}`);
}

describe('a file that an earlier release imported correctly', () => {
  it('still imports, according to the recorded results', async () => {
    const results = readFileSync(recordPath, 'utf8').trimEnd().split('\n');
    assert.deepEqual(
      results.map(({ length }) => length),
      releases.map(() => quickFiles.length),
    );
    await assertStillRead(quickFiles, results);
  });

  const skip = skipUnlessLong || skipWithoutRelease(...releases);

  it('is recorded as such', { skip }, async () => {
    let actual = '';
    for (const release of releases) actual += `${await resultsOf(release, quickFiles)}\n`;
    const isCurrent = actual === readFileSync(recordPath, 'utf8');
    assert.ok(isCurrent, `the generated files have changed; put this in ${recordPath}:\n${actual}`);
  });

  it('still imports, according to the releases themselves', { skip }, async (test) => {
    const files = ordinaryFiles(1_000, 100);
    const results: string[] = [];
    for (const release of releases) {
      const result = await resultsOf(release, files);
      test.diagnostic(`${release} reads ${result.replaceAll('0', '').length} of ${files.length}`);
      results.push(result);
    }
    await assertStillRead(files, results);
  });
});
