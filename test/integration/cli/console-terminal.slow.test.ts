/** Key handling and screen output of the console on a terminal. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { type ProcessCluster, startCluster, until } from '../../support/processes.ts';
import { skipWithoutLinux, skipWithoutTool } from '../../support/requirements.ts';

const main = fileURLToPath(new URL('../../../src/cli/main.js', import.meta.url));
const skip = skipWithoutLinux || skipWithoutTool('script');

describe('the console on a terminal', { skip }, () => {
  let cluster: ProcessCluster;
  const terminals: Terminal[] = [];

  before(async () => {
    cluster = await startCluster({ nodes: 1, args: ['--replication-factor=1'] });
    const client = cluster.client('replica0');
    for (let index = 10; index < 40; index++) {
      await client.put(`user:${index}`, { kind: 'text', text: `value ${index}` });
    }
  });

  after(async () => {
    for (const terminal of terminals) terminal.kill();
    await cluster?.stop();
  });

  /** A console of ten rows whose history is in the cluster's folder. */
  async function openConsole(): Promise<Terminal> {
    const command = `stty rows 10 cols 120; "${process.execPath}" "${main}" console ${cluster.address('replica0')}`;
    const terminal = new Terminal(command, cluster.folder.path);
    terminals.push(terminal);
    await terminal.press('', 'replica0@');
    return terminal;
  }

  it('rejects a mistyped level, and reports the delete of an absent key', async () => {
    const terminal = await openConsole();
    await terminal.press('delete user:10 ONEE\r', 'Did you mean ONE?');
    await terminal.press('exists user:10\r', 'true');
    await terminal.press('delete absent\r', 'Key does not exist; tombstone written');
  });

  it('pages a listing until the user quits', async () => {
    const terminal = await openConsole();
    await terminal.press('display\r', 'any key for more');
    assert.doesNotMatch(terminal.shown, /value 20/);
    await terminal.press(' ', 'any key for more');
    assert.doesNotMatch(terminal.shown, /value 30/);
    await terminal.press('q', 'replica0@');
    await terminal.press('get user:39\r', 'value 39');
    await terminal.press('exit\r');
    assert.equal(await terminal.exitCode, 0);
  });

  it('searches the history of an earlier console with Ctrl-R', async () => {
    const first = await openConsole();
    await first.press('get user:15\r', 'value 15');
    await first.press('get user:16\r', 'value 16');
    await first.press('\u0004');
    assert.equal(await first.exitCode, 0);
    const second = await openConsole();
    await second.press('\u0012', '(search "")');
    await second.press('r:15', '(search "r:15") get user:15');
    await second.press('\r', 'value 15');
    await second.press('exit\r');
    assert.equal(await second.exitCode, 0);
  });

  for (const isMarked of [true, false]) {
    const paste = (text: string) => {
      const keys = text.replaceAll('\n', '\r');
      return isMarked ? `\u001b[200~${keys}\u001b[201~` : keys;
    };

    it(`stores a paste exactly or not at all, ${isMarked ? 'with' : 'without'} bracketed paste`, async () => {
      const terminal = await openConsole();
      const client = cluster.client('replica0');
      const stored = async () => (await client.get('pasted')).value;
      const json = { 'a"}': ['é😀', {}] };
      await terminal.press(paste(`put pasted ${JSON.stringify(json, null, '\t')}`), '... \\t]');
      await terminal.press(' --json\r', 'stored');
      assert.deepEqual(await stored(), { kind: 'json', json, text: JSON.stringify(json) });
      await terminal.press("put pasted ''\u001b[D", '\u001b[1D');
      await terminal.press(paste('a\n'), "... '");
      await terminal.press('\r', 'stored');
      assert.deepEqual(await stored(), { kind: 'text', text: 'a\n' });
      const text = `\t"é😀" \u001b[31m\\n\n\n# a\ndelete user:11\n`.repeat(20_000);
      await terminal.press(`${paste(`put pasted '${text}'`)}\r`, 'stored');
      assert.ok(terminal.shown.length < 10_000);
      await terminal.press(`${paste('put pasted a\ndelete user:11\nb')}\r`, '"b" is not a command');
      await terminal.press(paste('put pasted a b\nlevel\n'), isMarked ? 'was not run' : '\nQUORUM');
      await terminal.press('put pasted ', 'put pasted ');
      await terminal.press(`${paste('a\n# b\ndelete user:11')}\r`, 'nothing was run');
      await terminal.press(paste('put pasted {\n"a":'), '... ');
      await terminal.press('\u0003', 'replica0@');
      await terminal.press(paste('exists absent\nget user:11\n'), 'value 11');
      await terminal.press('\u001b[A'.repeat(isMarked ? 3 : 4), 'put pasted a b');
      await terminal.press('\u0015put pasted [\r', '... ');
      await terminal.press('\u0004', '\u001b[?2004l');
      assert.equal(await terminal.exitCode, 0);
      assert.deepEqual(await stored(), { kind: 'text', text });
    });
  }

  it('runs every command of a script that types at the prompt', async () => {
    const terminal = await openConsole();
    const client = cluster.client('replica0');
    await terminal.press('put typed [1,5)\r', 'stored');
    await terminal.press('put typed "Q:\\nWhy?"\r', '\\n is an escape');
    await terminal.press('\u001b[200~put typed "C:\\temp"\u001b[201~\r', '\\t is an escape');
    await terminal.press("put typed '", "typed '");
    await terminal.press("\fpage'\r", 'nothing was run');
    await terminal.press('put typed2 ', 'typed2 ');
    await terminal.press('1\rput typed x --ttl bogus\rget typed2\rexit\r', '\u001b[?2004l');
    assert.equal(await terminal.exitCode, 0);
    assert.deepEqual((await client.get('typed')).value, { kind: 'text', text: '[1,5)' });
    assert.notEqual((await client.get('typed2')).value, undefined);
  });

  it('exits after a pasted command fails', async () => {
    const terminal = await openConsole();
    await terminal.press('\u001b[200~put a b c\rexit\r\u001b[201~', 'was not run');
    assert.equal(await terminal.exitCode, 0);
  });

  it('cancels a watch with Ctrl-C', async () => {
    const terminal = await openConsole();
    await terminal.press('watch user:\r', 'watching');
    await cluster.client('replica0').put('user:new', { kind: 'text', text: 'fresh' });
    await until('the change', () => /user:new +fresh/.test(terminal.shown));
    await terminal.press('\u0003', 'replica0@');
    assert.doesNotMatch(terminal.shown, /interrupted/);
    await terminal.press('exit\r');
    assert.equal(await terminal.exitCode, 0);
  });

  it('cancels an import with Ctrl-C', async () => {
    const file = join(cluster.folder.path, 'many.ndjson');
    const version = '01a28332561d0000-replica0';
    const record = { tombstone: false, kind: 'text', value: 'imported', version };
    const lines = Array.from(
      { length: 100_000 },
      (_, index) => `${JSON.stringify({ key: `imported:${index}`, ...record })}\n`,
    );
    writeFileSync(file, lines.join(''));
    const terminal = await openConsole();
    await terminal.press(`import ${file}\r`, ' records, ');
    await terminal.press('\u0003', 'interrupted');
    const client = cluster.client('replica0');
    let [before, now] = [-1, 0];
    const isStill = async () => {
      [before, now] = [now, (await client.describeCluster()).entries];
      return before === now;
    };
    await until('the import ends', async () => {
      await terminal.press('get user:15\r', 'value 15');
      return isStill();
    });
    assert.ok(now < lines.length, `${now} entries`);
    await terminal.press('exit\r');
    assert.equal(await terminal.exitCode, 0);
  });
});

/** A command on a terminal of its own. */
class Terminal {
  readonly exitCode: Promise<number | null>;
  readonly #child: ChildProcess;
  /** Output since the last key press. */
  shown = '';

  constructor(command: string, stateFolder: string) {
    this.#child = spawn('script', ['--quiet', '--return', '--command', command, '/dev/null'], {
      env: { ...process.env, XDG_STATE_HOME: stateFolder, NO_COLOR: '1', TERM: 'xterm' },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    this.#child.stdout?.on('data', (bytes: Buffer) => {
      this.shown += bytes.toString();
    });
    this.exitCode = new Promise((resolve) => this.#child.once('close', resolve));
  }

  /** Types keys and waits until something is shown. */
  async press(keys: string, shows = ''): Promise<void> {
    this.shown = '';
    this.#child.stdin?.write(keys);
    await until(
      () => `${JSON.stringify(keys)} shows ${shows}, not ${this.shown}`,
      () => this.shown.includes(shows),
    );
  }

  kill(): void {
    this.#child.kill();
  }
}
