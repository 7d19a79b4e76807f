/** The console with piped input against real nodes: output, exit codes and error handling. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import {
  CliProcess,
  mainPath,
  type ProcessCluster,
  runCli,
  startCluster,
  temporaryFolder,
  until,
} from '../../support/processes.ts';

let cluster: ProcessCluster;

before(async () => {
  cluster = await startCluster();
});

after(() => cluster?.stop());

/** Runs the console to completion with this input. */
function runConsole(lines: readonly string[] | Uint8Array, ...args: readonly string[]) {
  const input = lines instanceof Uint8Array ? lines : lines.map((line) => `${line}\n`).join('');
  return runCli(['console', cluster.address('replica0'), ...args], { input });
}

describe('the console in a pipe', () => {
  it('puts, gets and deletes, with data on stdout and no prompt', async () => {
    const { code, stdout, stderr } = await runConsole([
      'put 7 "hello world"',
      'get 7',
      'put user:42 --json {"name": "it\'s"}',
      'get user:42 ONE',
      'put 8 --hex 00ff',
      'get 8',
      'delete 7',
      'get 7',
      'locate 63',
    ]);
    const data = stdout.split('\n').filter((line) => !/^(stored|deleted) at |^token /.test(line));
    assert.deepEqual(data, [
      'hello world',
      '{"name":"it\'s"}',
      'hex:00ff',
      '63     replica0, replica1, replica2  1',
      '',
    ]);
    assert.match(stderr, /^Key does not exist \(deleted at /);
    assert.equal(code, 0);
  });

  it('runs no line if a setting asks for a dry run', async () => {
    const run = (input: string, env: Record<string, string>) =>
      runCli(['console', cluster.address('replica0')], { input, env });
    const refused = await run('put dry:1 v\n', { QUORATE_DRY_RUN: 'true' });
    assert.equal(refused.code, 2);
    assert.match(refused.stderr, /QUORATE_DRY_RUN does not apply to console/);
    const read = await run('get dry:1\n', { QUORATE_TIMEOUT: '5s', QUORATE_OUTPUT: 'json' });
    assert.deepEqual([read.code, read.stderr], [1, 'Key does not exist\n']);
  });

  it('runs the whole script after its output is closed, and ends its streams', async (context) => {
    const folder = temporaryFolder();
    context.after(() => folder.remove());
    const metrics = join(folder.path, 'backup.prom');
    const lines = [
      'put closed:1 first',
      'watch closed: --current',
      'list',
      'entries',
      'put closed:2 last',
      `export - --metrics-file ${metrics}`,
    ];
    const script = new CliProcess(['console', cluster.address('replica0')], {
      input: lines.join('\n'),
    });
    context.after(() => script.kill());
    script.closeOutput();
    await script.until('the script ends', () => script.exit !== undefined);
    assert.equal(script.exit?.code, 0, script.stderr);
    assert.equal((await runConsole(['get closed:2'])).stdout, 'last\n');
    assert.equal(existsSync(metrics), false);
  });

  for (const line of ['export -', 'watch exported --current --limit 2']) {
    it(`stops a script if closed output cuts short "${line}"`, async (context) => {
      const input = `put exported kept\n${line}\ndelete exported`;
      const script = new CliProcess(['console', cluster.address('replica0')], { input });
      context.after(() => script.kill());
      script.closeOutput();
      await script.until('the script ends', () => script.exit !== undefined);
      assert.equal(script.exit?.code, 5);
      assert.match(script.stderr, /before line 3.* is incomplete/);
      assert.equal(script.stderr.includes('before --limit 2'), line.startsWith('watch'));
      assert.equal((await runConsole(['get exported'])).stdout, 'kept\n');
    });
  }

  /** Runs a script whose output has no reader. */
  async function runUnread(context: TestContext, input: string): Promise<CliProcess> {
    const script = new CliProcess(['console', cluster.address('replica0')], { input });
    context.after(() => script.kill());
    script.closeOutput();
    await script.until('the script ends', () => script.exit !== undefined);
    return script;
  }

  for (const line of ['list archived -o json', 'entries -o json', 'rpc KeyValueService/List']) {
    it(`stops before the write that follows a lost "${line}"`, async (context) => {
      await runConsole(['put archived kept ALL']);
      for (const reads of ['', 'get archived\nusage\n']) {
        const script = await runUnread(context, `${line}\n${reads}delete archived`);
        assert.equal(script.exit?.code, 5);
        assert.match(
          script.stderr,
          new RegExp(`before line ${reads ? 4 : 2}.* listing is incomplete`),
        );
      }
      assert.equal((await runConsole(['get archived'])).stdout, 'kept\n');
    });
  }

  it('runs the commands that change no key after a lost listing', async (context) => {
    await runConsole(['put archived kept ALL']);
    const folder = temporaryFolder();
    context.after(() => folder.remove());
    const backup = join(folder.path, 'backup.ndjson');
    const lines = [
      'ring -o json',
      'hints -o json',
      'delete --prefix archived --dry-run',
      'delete --dry-run archived',
      'DEL --dry-run=true --prefix archived -o json',
      '-c ONE get archived',
      'put --help',
      `export ${backup}`,
      `import ${backup} --verify`,
      `import --as-new --dry-run ${backup}`,
    ];
    const script = await runUnread(context, ['list archived -o json', ...lines].join('\n'));
    assert.equal(script.exit?.code, 0, script.stderr);
    assert.match(readFileSync(backup, 'utf8'), /archived/);
  });

  it('stops before a delete that only looks like a dry run', async (context) => {
    await runConsole(['put archived kept ALL']);
    for (const [words, code] of [
      ['--prefix archived --dry-run --no-dry-run', 2],
      ['-- archived --dry-run', 2],
      ['-- --dry-run archived', 2],
      ['--dry-run=false archived', 5],
    ] as const) {
      const script = await runUnread(context, `list archived -o json\ndelete ${words}`);
      assert.equal(script.exit?.code, code);
    }
    assert.equal((await runConsole(['get archived'])).stdout, 'kept\n');
  });

  it('runs the write that follows an empty listing whose output is closed', async (context) => {
    const script = await runUnread(context, 'level\nlist none -o json\nput after-none x ALL');
    assert.equal(script.exit?.code, 0);
    assert.equal((await runConsole(['get after-none'])).stdout, 'x\n');
  });

  it('runs the lines after a large rpc response that is not read yet', async (context) => {
    await runConsole([`put large ${'x'.repeat(400_000)}`]);
    const script = spawn(process.execPath, [mainPath, 'console', cluster.address('replica0')]);
    context.after(() => script.kill('SIGKILL'));
    script.stdin.end('rpc KeyValueService/Get {"text_key":"large"}\nput after-rpc x ALL\n');
    await until(
      'the put has run',
      async () => (await runConsole(['get after-rpc'])).stdout === 'x\n',
      30_000,
    );
    await runConsole(['delete large']);
  });

  it('stops a flood of identical reads once its output is closed', async (context) => {
    const script = await runUnread(context, 'exists flood\n'.repeat(15_000));
    assert.equal(script.exit?.code, 5);
    assert.match(script.stderr, /it only repeats reads/);
  });

  it('accepts host and port as separate arguments', async () => {
    const [host = '', port = ''] = cluster.address('replica1').split(':');
    const { code, stderr } = await runCli(['console', host, port], { input: 'status' });
    assert.equal(code, 0);
    assert.match(stderr, /^cluster: +quorate$.*^seen by: +replica1 \(node 2 of 4\)/ms);
  });

  it('exits with 1 if the last command was a get of an absent key', async () => {
    assert.equal((await runConsole(['get never-written'])).code, 1);
  });

  it('stops at the first error, with its exit code', async () => {
    const { code, stdout, stderr } = await runConsole(['putt 1 2', 'put 1 2']);
    assert.deepEqual({ code, stdout }, { code: 2, stdout: '' });
    assert.match(stderr, /Did you mean put\?/);
  });

  it('names the line on which each failed command starts', async () => {
    const lines = ['# note\r', '', 'putt 1 [', '2]', 'put 1 "open', 'level', 'bogus'];
    const { stderr } = await runConsole(lines, '--keep-going');
    assert.deepEqual(stderr.match(/(?<=\(script line )\d+/g), ['3', '5', '7']);
  });

  it('continues after an error when configured to', async () => {
    const { code, stdout } = await runConsole(['put 300 --json {', 'level'], '--keep-going');
    assert.deepEqual({ code, stdout }, { code: 2, stdout: 'QUORUM\n' });
  });

  it('never consumes its command input as a value', async () => {
    const { code, stdout } = await runConsole(['put 301 -', 'get 301']);
    assert.equal(code, 0);
    assert.match(stdout, /^stored at .*\n-\n$/);
  });

  it('reads JSON and quoted text of several lines', async () => {
    const json = ['put 302 {\r', '', '  "a": ["}"]\r', '} --json', 'get 302'];
    const text = ["put 303 'a\u2028b", 'delete 302', "'", 'get 303', 'exists 302'];
    const { code, stdout } = await runConsole([...json, ...text]);
    assert.equal(code, 0);
    assert.match(stdout, /\{\s*"a": ?\[\s*"\}"\s*\]\s*\}\n.*\na\u2028b\ndelete 302\n+true\n$/);
  });

  it('runs the commands after a lone bracket or an unclosed quote, but stores no part of JSON', async () => {
    const lines = [
      'put 304 {',
      '',
      '# note',
      'put 304 "open',
      'put 304 [',
      '1,',
      'get 304',
      'level',
    ];
    const { code, stdout, stderr } = await runConsole(lines, '--keep-going');
    assert.equal(code, 2);
    assert.equal(stdout, 'QUORUM\n');
    assert.match(
      stderr,
      /^a bracket is not closed.*\na quote is not closed.*\nthe value is not JSON/,
    );
  });

  it('survives arbitrary binary input', async () => {
    const bytes = Buffer.alloc(64 * 1024);
    let state = 1;
    for (let index = 0; index < bytes.length; index++) {
      state = (state * 48_271) % 2_147_483_647;
      bytes[index] = state % 256;
    }
    const input = Buffer.concat([bytes, Buffer.from('\nput 9 "\u0000"\nput 9 end\nget 9\n')]);
    const { code, signal, stdout } = await runConsole(input, '--keep-going');
    assert.deepEqual({ code, signal }, { code: 2, signal: null });
    assert.match(stdout, /\nend\n$/);
  });

  it('displays the entries of each node and reports an unreachable node', async () => {
    await runConsole(['put 200 here']);
    await cluster.kill('replica3');
    const { code, stdout, stderr } = await runConsole(['display']);
    await cluster.restart('replica3');
    assert.equal(code, 0);
    assert.match(stdout, /replica0 at \S+ holds[\s\S]*200 .* here\n/);
    assert.match(stderr, /^replica3 at \S+ cannot be reached/);
  });

  it('reports the loss of its coordinator and reconnects when it returns', async () => {
    const name = 'replica2';
    const console = new CliProcess(['console', cluster.address(name), '--keep-going']);
    console.type('put 130 before');
    await console.until('the put is done', () => console.stdout.includes('stored at'));
    await cluster.kill(name);
    console.type('get 130');
    await console.until('it says so', () => console.stderr.includes('is not responding'));
    await cluster.restart(name);
    await cluster.untilMet();
    const answered = () => console.stdout.includes('\nbefore\n');
    // Until gRPC's own back-off is over, the console says that the node does not answer.
    await console.until('it is answered', () => {
      if (!answered()) console.type('get 130');
      return answered();
    });
    console.closeInput();
    assert.deepEqual(await console.exited, { code: 3, signal: null });
  });
});
