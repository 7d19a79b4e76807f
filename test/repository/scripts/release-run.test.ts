import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { describe, it } from 'node:test';
import { temporaryFolder, until } from '../../support/processes.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';

const load = (name: string) =>
  import(new URL(`../../../../scripts/${name}.js`, import.meta.url).href);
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

describe('the release check', { skip: skipWithoutLinux }, () => {
  it('continues after a failed stage, and does not pass one whose tool is missing', async () => {
    const { outcomes, lines } = await run([
      stage('a', 'alone', 'echo the cause; exit 1'),
      stage('b', 'parallel', 'kill -9 $$'),
      { ...stage('c', 'light'), tools: ['no-such-tool'] },
      stage('d', 'background'),
    ]);
    assert.deepEqual(outcomes, {
      a: 'failed',
      b: 'killed or timed out',
      c: 'skipped: needs no-such-tool',
      d: 'passed',
    });
    assert.ok(lines.includes('the cause'));
  });

  it('does not pass an interrupted stage that exits with 0, and starts no other', async () => {
    const { outcomes } = await run([stage('a', 'alone'), stage('b', 'light')], 'a: started');
    assert.deepEqual(outcomes, { a: 'interrupted' });
  });

  it('does not pass a stage that skips a test', async () => {
    const test = `require('node:test').it('test', { skip: 'reason' })`;
    const script = `unset NODE_TEST_CONTEXT; "${process.execPath}" --test-reporter=spec -e "${test}"`;
    assert.deepEqual((await run([stage('a', 'alone', script)])).outcomes, { a: 'skipped a test' });
  });

  it('removes the processes and temporary files that a stage leaves', async () => {
    const { lines } = await run([stage('a', 'alone', 'sleep 60 & echo $!; mktemp; exit 1')]);
    const [pid = '', file = ''] = lines.at(-1)?.split('\n') ?? [];
    assert.ok(file.startsWith('/') && !existsSync(file));
    const isAlive = () => spawnSync('grep', ['-q', 'sleep', `/proc/${pid}/cmdline`]).status === 0;
    await until('the process has ended', () => !isAlive());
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
