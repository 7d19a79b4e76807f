/** Smoke tests for `npm run bench` and `npm run bench:compare`. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const mainOf = (name: string) =>
  fileURLToPath(new URL(`../../bench/${name}-main.js`, import.meta.url));

async function run<Report>(name: string, args: readonly string[]): Promise<Report> {
  const main = [mainOf(name), ...args, '--json'];
  const { stdout } = await promisify(execFile)(process.execPath, main);
  return JSON.parse(stdout) as Report;
}

describe('npm run bench', () => {
  const brief = ['--seconds', '0.1', '--rounds', '1', '--keys', '20', '--levels', 'QUORUM'];

  it('measures its own clusters and the echo server in closed loops and under overload', async () => {
    const load = ['--in-flight', '4', '--rate', '100%,300000', '--connections', '2'];
    const { results } = await run<{
      readonly results: readonly {
        readonly operation: string;
        readonly inFlight?: number;
        readonly errors: number;
        readonly wrong: number;
        readonly unsent: number;
      }[];
    }>('get-put', [...brief, ...load, '--read-share', '0.5', '--distribution', 'zipf']);
    const names = results.map(({ operation }) => operation);
    const round = ['echo', '50% get QUORUM', '50% get QUORUM, on disk'];
    assert.deepEqual(names, [...round, ...round, ...round]);
    assert.ok(results.slice(0, 3).every(({ errors, wrong }) => errors + wrong === 0));
    assert.ok(results.slice(6).every(({ unsent }) => unsent > 0));
  });

  it('times an import and a join', async () => {
    const args = ['--keys', '3000', '--transfers', 'import,join'];
    const results = await run<readonly { readonly transfer: string }[]>('transfer', args);
    assert.deepEqual(
      results.map(({ transfer }) => transfer),
      ['import', 'join'],
    );
  });

  it('stops all its processes on Ctrl-C', async () => {
    const bench = spawn(process.execPath, [mainOf('get-put'), '--seconds', '30'], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    await once(bench.stderr, 'data');
    bench.kill('SIGINT');
    assert.deepEqual(await once(bench, 'exit'), [130, null]);
  });

  it('compares with the installed tools without errors and reports missing ones', async () => {
    const { rows } = await run<{
      readonly rows: readonly {
        readonly tool: string;
        readonly subject: string;
        readonly callsPerSecond: number | null;
        readonly errors: number;
        readonly absent?: string;
      }[];
    }>('compare', ['--rounds', '1', '--seconds', '0.5', '--in-flight', '2']);
    assert.equal(rows.length, 6 + 6 + 3 + 10 + 4);
    for (const { tool, subject, callsPerSecond, errors, absent } of rows) {
      // The list rows also use h2load.
      const isOurs = tool !== 'h2load' && tool !== 'lists' && !subject.startsWith('etcd');
      if (absent !== undefined && !isOurs) assert.match(absent, /is not installed/);
      else assert.ok((callsPerSecond ?? 0) > 0 && errors === 0, `${tool}, ${subject}`);
    }
  });
});
