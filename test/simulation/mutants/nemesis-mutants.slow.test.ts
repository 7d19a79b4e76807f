/** Runs the ordinary nemesis, with all its faults in random order, on a mutated copy of the code. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { transformSync } from 'esbuild';
import type { Report } from '../../nemesis/report.ts';
import { skipUnlessLong } from '../../support/long-suite.ts';
import { brokenCopy, removeCopy } from './broken-copy.ts';
import { nemesisMutants } from './nemesis-mutants.ts';

/** The bursts find these defects, so the steady load can be light. */
const flags = ['--minutes=10', '--rate=20', '--faults-only', '--fail-fast', '--json'];

describe('the nemesis finds a node that', { skip: skipUnlessLong }, () => {
  for (const { name, edits, violation } of nemesisMutants) {
    it(name, async (context) => {
      const folder = brokenCopy(name, edits);
      context.after(() => removeCopy(folder));
      unbundleCommand(folder);
      const markers = edits.map(({ file }) => markWhenLoaded(join(folder, file)));
      const { violations, seconds } = await runNemesisIn(folder, context.signal);
      assert.deepEqual(
        markers.filter((marker) => !existsSync(marker)),
        [],
        'nodes load the edits',
      );
      const found = violations.find((each) => violation.test(each));
      assert.ok(found, `no such violation among ${violations.length}: ${violations[0]}`);
      context.diagnostic(`after ${seconds.toFixed(0)} s: ${found}`);
    });
  }
});

/** The built command is a bundle with its own copy of each module, which the edits do not change. */
function unbundleCommand(folder: string): void {
  const source = readFileSync(new URL('../../../../src/cli/main.ts', import.meta.url), 'utf8');
  const { code } = transformSync(source, { loader: 'ts' });
  replaceFile(join(folder, 'src/cli/main.js'), code.replaceAll('.ts"', '.js"'));
}

/** Makes a module create a file when a node loads it. @returns the path of that file. */
function markWhenLoaded(module: string): string {
  const marker = `${module}.loaded`;
  const addition = `
import { writeFileSync as writeMarker } from 'node:fs';
if (process.argv[2] === 'replica') writeMarker(${JSON.stringify(marker)}, '');`;
  replaceFile(module, readFileSync(module, 'utf8') + addition);
  return marker;
}

/** Writing through the hard link would change the original. */
function replaceFile(path: string, text: string): void {
  rmSync(path);
  writeFileSync(path, text);
}

function runNemesisIn(folder: string, signal: AbortSignal): Promise<Report> {
  const args = [join(folder, 'test/nemesis/main.js'), ...flags];
  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, { signal, maxBuffer: 1e8 }, (error, stdout) => {
      // A run that finds a violation prints its report and exits with 1.
      if (stdout === '') reject(error);
      else resolve(JSON.parse(stdout));
    });
  });
}
