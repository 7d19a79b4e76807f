import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { benchCommand } from '../../../../src/cli/bench/bench-command.ts';
import { clientCommands } from '../../../../src/cli/commands/client-commands.ts';
import { clusterCommand } from '../../../../src/cli/commands/cluster-command.ts';
import { replicaCommand } from '../../../../src/cli/commands/replica-command.ts';
import { consoleCommand } from '../../../../src/cli/console/console-command.ts';
import { defineCommand } from '../../../../src/cli/framework/command.ts';
import { describeCommand } from '../../../../src/cli/framework/command-help.ts';
import { runWords } from '../../../../src/cli/framework/command-line.ts';
import { exitCodesHelp } from '../../../../src/cli/framework/exit-code.ts';
import { optional, preset, required, toggle } from '../../../../src/cli/framework/flags.ts';
import { commandLineSession } from '../../../../src/cli/framework/session.ts';

const zookeeper = { ...optional('a ZooKeeper', String), canBeOff: true } as const;

/** Runs a line of a command that takes one flag of each kind. @returns what it received. */
async function received(line: string, settings: Readonly<Record<string, string>> = {}) {
  let values: unknown;
  const command = defineCommand({
    names: ['take', 'have'],
    describe: 'Take things',
    positionals: { what: required('a thing', String), more: optional('another one', String) },
    flags: {
      server: { ...optional('a node', String), letter: 's' },
      zookeeper,
      hintLimit: preset('1', 'how many', Number),
      explain: toggle('say more'),
    },
    run: (given) => {
      const { config: _config, ...others } = given as typeof given & { config?: unknown };
      values = others;
      return 0;
    },
  });
  const words = line.split(' ').map((text) => ({ text, isQuoted: false }));
  const session = commandLineSession;
  await runWords(words, { commands: [command], hints: [], session, settings, isConsole: false });
  return values;
}

const plain = {
  what: 'it',
  more: undefined,
  server: undefined,
  zookeeper: undefined,
  hintLimit: 1,
  explain: false,
};

describe('a command line', () => {
  it('accepts every flag spelling, before and after the command', async () => {
    assert.deepEqual(await received('take it'), plain);
    for (const flag of ['--hint-limit 5', '--hint-limit=5', '--hintLimit 5']) {
      assert.deepEqual(await received(`have it ${flag}`), { ...plain, hintLimit: 5 }, flag);
    }
    for (const flag of ['-s a:1', '-sa:1', '-s=a:1', '--server a:1']) {
      assert.deepEqual(await received(`take ${flag} it`), { ...plain, server: 'a:1' }, flag);
      assert.deepEqual(await received(`${flag} take it`), { ...plain, server: 'a:1' }, flag);
    }
    assert.deepEqual(await received('take --explain it'), { ...plain, explain: true });
    assert.deepEqual(await received('take true --explain'), {
      ...plain,
      explain: true,
      what: 'true',
    });
  });

  it('treats everything after -- literally', async () => {
    assert.deepEqual(await received('take -- --explain -h'), {
      ...plain,
      what: '--explain',
      more: '-h',
    });
  });

  it('takes precedence over the environment, which takes precedence over the config file', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'quorate-settings-'));
    const config = join(folder, 'settings.json');
    writeFileSync(config, JSON.stringify({ 'hint-limit': 7, explain: true, zookeeper: 'file:1' }));
    try {
      const found = { ...plain, hintLimit: 7, explain: true };
      assert.deepEqual(await received(`take it --config ${config}`), {
        ...found,
        zookeeper: 'file:1',
      });
      // An explicit node overrides a ZooKeeper from a lower-priority source.
      const settings = { config, server: 'env:1', explain: 'false' };
      const mixed = { ...plain, hintLimit: 7, server: 'env:1' };
      assert.deepEqual(await received('take it', settings), mixed);
      assert.deepEqual(await received('take it --hint-limit 2', settings), {
        ...mixed,
        hintLimit: 2,
      });
      const typed = await received('take it --zookeeper typed:1 --no-explain', settings);
      assert.deepEqual(typed, { ...plain, hintLimit: 7, zookeeper: 'typed:1' });
    } finally {
      rmSync(folder, { recursive: true });
    }
  });

  it('preserves quotes, numbers, dots and empty arguments', async () => {
    assert.deepEqual(await received(`take "it" 007 -s "a"`), {
      ...plain,
      what: '"it"',
      more: '007',
      server: '"a"',
    });
    assert.deepEqual(await received('take - false --server='), {
      ...plain,
      what: '-',
      more: 'false',
      server: '',
    });
    assert.deepEqual(await received('take a.b 1e3 --explain -s 0x10'), {
      ...plain,
      what: 'a.b',
      more: '1e3',
      server: '0x10',
      explain: true,
    });
  });

  it('rejects the built-in flags and reserved names of yargs', async () => {
    for (const word of ['--version', '--_', '--$0', '--__proto__', '-_', '--no-more']) {
      await assert.rejects(received(`take it ${word}`), { message: /^-.* is not a flag/ }, word);
    }
  });

  it('overrides an environment setting with a --no- flag', async () => {
    const settings = { zookeeper: 'env:1', explain: 'true' };
    assert.deepEqual(await received('take it --no-zookeeper --no-explain', settings), plain);
  });
});

const allCommands = [
  ...[clusterCommand, replicaCommand, consoleCommand, benchCommand],
  ...clientCommands,
];

describe('the help', () => {
  it('lists the commands within 80 columns', async () => {
    const lines: string[] = [];
    const session = { ...commandLineSession, print: (text: string) => void lines.push(text) };
    const init = { commands: allCommands, hints: exitCodesHelp, session, settings: {} };
    await runWords([{ text: 'help', isQuoted: false }], { ...init, isConsole: false });
    assert.ok(lines.length > allCommands.length);
    assert.deepEqual(
      lines.filter(({ length }) => length > 80),
      [],
    );
  });

  it('of a command has examples that can be copied from a terminal of 80 columns', async () => {
    const { columns } = process.stdout;
    process.stdout.columns = 80;
    try {
      for (const command of allCommands) {
        const help = await describeCommand(command, 'quorate ');
        for (const [line] of command.examples) {
          assert.ok(help.includes(line.replaceAll('$0', 'quorate')), help);
        }
        assert.ok(
          help.split('\n').every(({ length }) => length <= 80),
          help,
        );
      }
    } finally {
      process.stdout.columns = columns;
    }
  });
});
