/** The console with piped input against real nodes: output, exit codes and error handling. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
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

const kept = { kind: 'text', text: 'kept' } as const;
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

  /** Runs a script whose output has no reader. */
  async function runUnread(context: TestContext, lines: readonly string[]): Promise<CliProcess> {
    const args = ['console', cluster.address('replica0'), '--keep-going'];
    const script = new CliProcess(args, { input: lines.join('\n') });
    context.after(() => script.kill());
    script.closeOutput();
    await script.until('the script ends', () => script.exit !== undefined);
    return script;
  }

  for (const line of [
    'level',
    'get archived',
    'put other x',
    'list archived',
    'entries -o json',
    'rpc KeyValueService/List',
    'export -',
    'watch archived --current',
    'watch archived --current --limit 2',
  ]) {
    it(`stops once the output of "${line}" is lost, even with --keep-going`, async (context) => {
      await cluster.client('replica0').put('archived', kept, { consistency: 'ALL' });
      const script = await runUnread(context, [line, '# note', 'delete archived']);
      assert.equal(script.exit?.code, 5, script.stderr);
      assert.match(script.stderr, /stops before line 3: its output is closed/);
      assert.deepEqual((await cluster.client('replica0').get('archived')).value, kept);
    });
  }

  it('ends quietly if its last command loses its output, and records no backup', async (context) => {
    const folder = temporaryFolder();
    context.after(() => folder.remove());
    const metrics = join(folder.path, 'backup.prom');
    const script = await runUnread(context, [`export - --metrics-file ${metrics}`, '', 'exit']);
    assert.equal(script.exit?.code, 0, script.stderr);
    assert.equal(existsSync(metrics), false);
  });

  it('changes nothing if a comment or a quote has two readings', async () => {
    await cluster.client('replica0').put('banner', kept);
    const values = ["'D'Arcy'", "'O''Neill'", '"{"a":"b"}"', "'blue';", '"C:\\tools\\new"'];
    const lines = ['delete old # see banner', ...values.map((value) => `put banner ${value}`)];
    const { code, stdout, stderr } = await runConsole([...lines, 'get banner'], '--keep-going');
    assert.deepEqual({ code, stdout }, { code: 2, stdout: 'kept\n' });
    assert.deepEqual(stderr.match(/(?<=\(script line )\d+/g), ['1', '2', '3', '4', '5', '6']);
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

  it('names the lines of each failed command', async () => {
    const lines = ['# note\r', '', 'putt 1 [', '2]', 'bogus', 'put 1 "open', 'level'];
    const { stderr } = await runConsole(lines, '--keep-going');
    const places = ['lines 3 to 4', 'line 5', 'lines 6 to 7'];
    assert.deepEqual(stderr.match(/(?<=\(script )[^)]+/g), places);
  });

  it('continues after an error when configured to', async () => {
    const { code, stdout } = await runConsole(['put 300 --json {x}', 'level'], '--keep-going');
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

  it('runs no line of a broken or unclosed value, even with --keep-going', async () => {
    const broken = ['put 304 [', '1,', 'put 305 x', ']'];
    const lines = [...broken, 'exists 304', 'exists 305', 'put 304 {', 'level'];
    const { code, stdout, stderr } = await runConsole(lines, '--keep-going');
    assert.deepEqual({ code, stdout }, { code: 2, stdout: 'false\nfalse\n' });
    assert.match(stderr, /^the value is not JSON.*\na bracket is not closed.*\n$/);
  });

  it('survives arbitrary binary input', async () => {
    const bytes = Buffer.alloc(64 * 1024);
    let state = 1;
    for (let index = 0; index < bytes.length; index++) {
      state = (state * 48_271) % 2_147_483_647;
      // A quote or bracket could open a value that includes the commands below.
      bytes[index] = '"\'{['.includes(String.fromCharCode(state % 256)) ? 0 : state % 256;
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
