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

  const storedAt = async (key: string) => (await cluster.client('replica0').get(key)).value;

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

  it('recalls whole commands, also those of an earlier console', async () => {
    const first = await openConsole();
    await first.press('get user:15\r', 'value 15');
    await first.press("put recalled 'a\rdelete user:15\r'\r", 'stored');
    await first.press('get cancelled\u0003', 'replica0@');
    await first.press('\u001b[A\r', 'value 15');
    await first.press('\u0004');
    assert.equal(await first.exitCode, 0);
    const second = await openConsole();
    await second.press('\u001b[A\r', 'value 15');
  });

  it('completes a word with Tab, and reads a tab between other words as a space', async () => {
    const terminal = await openConsole();
    await terminal.press('lev\tal\t\r', '[ALL]');
    await terminal.press('get\tuser:16\tuser:17\r', 'value 17');
  });

  for (const isBracketed of [true, false]) {
    const paste = (text: string) => (isBracketed ? bracketed(text) : text.replaceAll('\n', '\r'));
    const mode = `${isBracketed ? 'with' : 'without'} bracketed paste`;

    it(`stores a pasted value exactly, ${mode}`, async () => {
      const terminal = await openConsole();
      const json = { 'a"}': ['é😀\u2028\u0085', true, {}] };
      // Each tab is the last character of a read, where readline would complete.
      for (const piece of paste(`put pasted ${JSON.stringify(json, null, '\t')}`).split(/(?<=\t)/))
        await terminal.press(piece, isBracketed ? '' : piece.slice(-1));
      await terminal.press(' --json\r', 'stored');
      assert.deepEqual(await storedAt('pasted'), {
        kind: 'json',
        json,
        text: JSON.stringify(json),
      });
      const text = 'le\t"é😀" \\n\n\n# a\ndelete user:11\n'.repeat(200);
      await terminal.press(`${paste(`put pasted '${text}'`)}\r`, 'stored');
      assert.deepEqual(await storedAt('pasted'), { kind: 'text', text });
      const long = 'a\tb '.repeat(20_000);
      await terminal.press(`${paste(`put pasted '${long}'`)}\r`, 'stored');
      assert.deepEqual(await storedAt('pasted'), { kind: 'text', text: long });
      await terminal.press(`${paste('put pasted "a\r\nb"').replace('\r\r', '\r\n')}\r`, 'stored');
      assert.deepEqual(await storedAt('pasted'), { kind: 'text', text: 'a\nb' });
    });

    it(`runs no line of a broken or cancelled value, ${mode}`, async () => {
      const terminal = await openConsole();
      await terminal.press(`${paste('put broken {\n"a": NaN,\ndelete user:11\n}')}\r`, 'not JSON');
      await terminal.press(`${paste("put broken 'it's\ndelete user:11\n'")}\r`, 'closing quote');
      await terminal.press(paste("put broken 'a\ndelete user:11\ndelete user:11"), '... ');
      await terminal.press('\u0003', 'replica0@');
      await terminal.press(`${paste('exists broken\nget user:11\n')}\r`, 'value 11');
      await terminal.press(paste('put broken [\ndelete user:11\n'), '... ');
      await terminal.press('\u0004', 'the unfinished input was discarded');
      assert.equal(await terminal.exitCode, 0);
      assert.match(terminal.shown, /\[\?2004l/);
      assert.equal(await storedAt('broken'), undefined);
      assert.notEqual(await storedAt('user:11'), undefined);
    });
  }

  it('inserts a bracketed paste at the cursor, with its control characters', async () => {
    const terminal = await openConsole();
    const text = '\u0003\f\u007f\u001b[31m\u2029\n';
    await terminal.press(`put pasted ''\u001b[D${bracketed(text)}\r`, 'stored');
    assert.doesNotMatch(terminal.shown, /\[31m(?<!\ufffd....)/);
    assert.deepEqual(await storedAt('pasted'), { kind: 'text', text });
    await terminal.press(`put pasted ${bracketed('[\n1\n]\n')} --json\r`, 'stored');
    assert.equal((await storedAt('pasted'))?.kind, 'json');
  });

  it('runs a bracketed paste only after Enter, and only if all of it is commands', async () => {
    const terminal = await openConsole();
    await terminal.press(bracketed('delete user:12\nput held a\n'), 'put held a');
    await terminal.press('\u0003', 'replica0@');
    await terminal.press(`put held ${bracketed('a\ndelete user:12\nb')}\r`, 'nothing was run');
    await terminal.press(`${bracketed('use nobody\ndelete user:12')}\r`, 'was not run (1 of 2');
    await terminal.press('\u001b[200~delete user:12\r\u0003\u0003', 'to quit');
    await terminal.press('get user:12\r', 'value 12');
    assert.equal(await storedAt('held'), undefined);
  });

  it('keeps two pasted commands apart, and shows that they wait', async () => {
    const terminal = await openConsole();
    await terminal.press(`put zeroth ${bracketed('z\nput first a\n')}`, '... ');
    await terminal.press(`${bracketed('put second b\n')}\rget user:12\r`, 'value 12');
    assert.deepEqual(await storedAt('first'), { kind: 'text', text: 'a' });
    assert.deepEqual(await storedAt('second'), { kind: 'text', text: 'b' });
  });

  it('runs every command of a script that types at the prompt', async () => {
    const terminal = await openConsole();
    await terminal.press('put typed x --ttl bogus\rput typed 1\rexit\r', '\u001b[?2004l');
    assert.equal(await terminal.exitCode, 0);
    assert.deepEqual(await storedAt('typed'), { kind: 'text', text: '1' });
  });

  it('discards the commands that wait behind an interrupted one', async () => {
    const terminal = await openConsole();
    for (const keys of ['watch x\rdelete user:13\r', `${bracketed('watch x\ndelete user:13')}\r`]) {
      await terminal.press(keys, 'watching');
      await terminal.press('\u0003', 'replica0@');
      await terminal.press('get user:13\r', 'value 13');
    }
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

/** The input that a terminal with bracketed paste sends for this text. */
function bracketed(text: string): string {
  return `\u001b[200~${text.replaceAll('\n', '\r')}\u001b[201~`;
}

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
