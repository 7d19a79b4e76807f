import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { temporaryFolder } from '../../support/processes.ts';

const { SharedTestProcess } = await import(
  new URL('../../../../scripts/shared-test-process.js', import.meta.url).href
);
// With this variable set, the child would report to this test's runner.
delete process.env['NODE_TEST_CONTEXT'];

function start(context: TestContext, isSimulation = false) {
  const folder = temporaryFolder();
  const shared = new SharedTestProcess(isSimulation);
  context.mock.method(console, 'log', () => undefined);
  context.after(() => shared.stop().then(folder.remove));
  const log = join(folder.path, 'log');
  const prelude = `import { after, beforeEach, describe, it } from 'node:test';
    import { appendFileSync } from 'node:fs';
    const log = (text) => appendFileSync(${JSON.stringify(log)}, text + ' ');`;
  const run = (label: string, source: string, timeoutMs = 600_000) => {
    const file = join(folder.path, `${label}.mjs`);
    writeFileSync(file, prelude + source);
    return shared.run(file, { label, timeoutMs, signal: context.signal });
  };
  return { shared, run, logged: () => readFileSync(log, 'utf8').trim() };
}

describe('a shared test process', () => {
  it('counts the tests of each file, and confines its top-level hooks to it', async (context) => {
    const { run, logged } = start(context, true);
    const first = `beforeEach(() => log('before')); after(() => log('after'));
      it('one', () => { globalThis.mark = 'shared'; });`;
    assert.deepEqual(await run('first', first), { passed: 1, failed: 0, skips: [] });
    const second = `await null; it('two', () => log(globalThis.mark));
      describe('suite', () => { it('three', () => {}); it('four', { skip: 'reason' }); });`;
    assert.deepEqual(await run('second', second), { passed: 2, failed: 0, skips: ['reason'] });
    assert.equal(logged(), 'before after shared');
  });

  for (const [behavior, source, timeoutMs] of [
    ['fails a test', `it('test', () => { throw new Error('wrong'); });`],
    ['fails a hook', `after(() => { throw new Error('wrong'); }); it('test', () => {});`],
    ['does not parse', 'it(;'],
    [
      'throws from a callback',
      `it('test', () => new Promise((resolve) => setImmediate(() => { resolve(); throw new Error('wrong'); })));`,
    ],
    ['leaves a rejection unhandled', `it('test', () => { Promise.reject(new Error('wrong')); });`],
    ['exits early', `it('test', () => process.exit(0));`],
    ['awaits a promise that never settles', `it('test', () => new Promise(() => {}));`],
    ['blocks the event loop', `it('test', () => { for (;;); });`, 500],
  ] as const) {
    it(`names a file that ${behavior}, and runs the next one`, async (context) => {
      const { run } = start(context);
      assert.equal((await run('earlier', `it('test', () => {});`)).passed, 1);
      assert.match((await run('broken', source, timeoutMs)).firstFailure, /^broken/);
      assert.deepEqual(await run('later', `it('test', () => {});`), {
        passed: 1,
        failed: 0,
        skips: [],
      });
    });
  }

  it('restores a method that a test has mocked twice', async (context) => {
    const { run, logged } = start(context);
    await run(
      'first',
      `it('test', ({ mock }) => { for (const n of [1, 2]) mock.method(Math, 'cbrt', () => n); });`,
    );
    await run('second', `it('test', () => log(Math.cbrt(27)));`);
    assert.equal(logged(), '3');
  });

  it('fails if a test throws after it has ended', async (context) => {
    const { shared, run } = start(context);
    await run(
      'late',
      `it('test', () => { setTimeout(() => { throw new Error('late'); }, 300); });`,
    );
    const { failed, label } = await shared.stop();
    assert.deepEqual([failed, label], [1, 'late']);
  });
});
