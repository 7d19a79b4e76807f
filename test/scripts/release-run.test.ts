import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { temporaryFolder } from '../support/processes.ts';

const load = (name: string) => import(new URL(`../../../scripts/${name}.js`, import.meta.url).href);
const { ReleaseRun } = await load('release-run');

const stage = (name: string, lane: string, script = 'true') => ({
  name,
  lane,
  command: () => ['sh', '-c', script],
});

/** @param interruptAt a progress line after which the run is interrupted. */
async function run(stages: readonly object[], interruptAt?: string) {
  const folder = temporaryFolder();
  const interrupt = new AbortController();
  const lines: string[] = [];
  const print = (line: string) => {
    lines.push(line);
    if (line === interruptAt) interrupt.abort();
  };
  const options = { jobs: 2, endMs: 0, logFolder: folder.path, signal: interrupt.signal, print };
  const results = await new ReleaseRun(options).run(stages).finally(folder.remove);
  return {
    lines,
    outcomes: Object.fromEntries([...results].map(([name, { outcome }]) => [name, outcome])),
  };
}

describe('the release check', () => {
  it('continues after a failed stage, and does not pass one whose tool is missing', async () => {
    const { outcomes, lines } = await run([
      stage('a', 'alone', 'echo the cause; exit 1'),
      stage('b', 'parallel', 'kill -9 $$'),
      { ...stage('c', 'light'), tools: ['no-such-tool'] },
      stage('d', 'background'),
    ]);
    assert.deepEqual(outcomes, {
      a: 'failed',
      b: 'failed',
      c: 'skipped: needs no-such-tool',
      d: 'passed',
    });
    assert.ok(lines.includes('the cause'));
  });

  it('does not pass an interrupted stage that exits with 0, and starts no other', async () => {
    const { outcomes } = await run([stage('a', 'alone'), stage('b', 'light')], 'a: started');
    assert.deepEqual(outcomes, { a: 'interrupted' });
  });

  it('overlaps stages, except those that must run alone', async () => {
    const { lines } = await run([
      stage('c', 'background'),
      stage('b', 'parallel'),
      stage('a', 'alone'),
    ]);
    assert.deepEqual(lines.slice(0, 4), ['a: started', 'a: passed', 'b: started', 'c: started']);
  });

  it('has a stage for every test file', async () => {
    const { stages } = await load('release-stages');
    const { findTests, releaseStageOf } = await load('test-suites');
    const staged = [...stages].filter(({ name, command }) =>
      command(0).includes(`--stage=${name}`),
    );
    assert.deepEqual(
      new Set(findTests('all', []).map(releaseStageOf)),
      new Set(staged.map(({ name }) => name)),
    );
  });
});
