/**
 * Whatever the latest release imported correctly still imports. The quick run compares with the
 * recorded results of that release. QUORATE_TEST_LONG builds the release, checks the record, and
 * compares on many more files.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { pathToFileURL } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { ImportReport } from '../../../src/cli/backup/import-report.ts';
import { ImportSource } from '../../../src/cli/backup/import-source.ts';
import { checkout } from '../../support/cli/installation.ts';
import { skipUnlessLong } from '../../support/long-suite.ts';
import { temporaryFolder } from '../../support/processes.ts';
import { type OrdinaryFile, ordinaryFiles } from './ordinary-files.ts';
import { latestRelease, releaseProgram, skipWithoutRelease } from './release-build.ts';

const recordPath = join(checkout, 'test/fixtures/import/read-by-latest-release.txt');
const quickFiles = await ordinaryFiles(60, 20);
const folder = temporaryFolder();
after(() => folder.remove());

const current = { ImportSource, ImportReport };
type Importer = typeof current;

async function releasedImporter(): Promise<Importer> {
  const main = pathToFileURL(releaseProgram(latestRelease));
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
    for (const item of chunk) {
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
async function releasedResults(files: readonly OrdinaryFile[]): Promise<string> {
  const importer = await releasedImporter();
  let results = '';
  for (const file of files) results += Number((await read(importer, file)).isCorrect);
  return results;
}

async function assertStillRead(files: readonly OrdinaryFile[], results: string) {
  const broken: string[] = [];
  for (const [index, file] of files.entries()) {
    if (results[index] !== '1') continue;
    const { isCorrect, messages } = await read(current, file);
    if (isCorrect) continue;
    const { tool, name, options, text } = file;
    broken.push(JSON.stringify({ tool, name, options, text, messages }));
  }
  assert.ok(broken.length === 0, `${broken.length} files no longer import:\n${broken.join('\n')}`);
}

describe('a file that the latest release imported correctly', () => {
  const recorded = readFileSync(recordPath, 'utf8').trimEnd();

  it('still imports, according to the recorded results', async () => {
    assert.equal(recorded.length, quickFiles.length);
    await assertStillRead(quickFiles, recorded);
  });

  const skip = skipUnlessLong || skipWithoutRelease(latestRelease);

  it('is recorded as such', { skip }, async () => {
    const actual = await releasedResults(quickFiles);
    assert.ok(actual === recorded, `the record is outdated; put this in ${recordPath}:\n${actual}`);
  });

  it('still imports, according to the release itself', { skip }, async (test) => {
    const files = await ordinaryFiles(1_000, 100);
    const results = await releasedResults(files);
    test.diagnostic(`the release reads ${results.replaceAll('0', '').length} of ${files.length}`);
    await assertStillRead(files, results);
  });
});
