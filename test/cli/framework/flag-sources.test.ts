import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { clientCommands } from '../../../src/cli/commands/client-commands.ts';
import { clusterCommand } from '../../../src/cli/commands/cluster-command.ts';
import { lockCommand } from '../../../src/cli/commands/lock-command.ts';
import { replicaCommand } from '../../../src/cli/commands/replica-command.ts';
import { consoleCommand } from '../../../src/cli/console/console-command.ts';
import type { Command } from '../../../src/cli/framework/command.ts';
import { completionScript } from '../../../src/cli/framework/command-parser.ts';
import { targetOf } from '../../../src/cli/framework/target.ts';
import type { Settings } from '../../../src/config/settings.ts';
import { resourceLimits, workersThatFit } from '../../../src/runtime/resource-limits.ts';
import { runLine } from '../../support/cli/run-line.ts';
import { temporaryFolder } from '../../support/processes.ts';

const folder = temporaryFolder();
after(() => folder.remove());

let received: Readonly<Record<string, unknown>> = {};
/** The real declarations, recording their values instead of running. */
const commands = [
  clusterCommand,
  consoleCommand,
  replicaCommand,
  lockCommand,
  ...clientCommands,
].map(
  (command): Command => ({
    ...command,
    run: (values) => {
      received = values;
      return 0;
    },
  }),
);

/** Asserts some of the values that a line produces. @returns the warnings. */
async function parses(
  line: string,
  expected: object,
  settings?: Settings,
  isConsole?: boolean,
): Promise<string> {
  const { stderr } = await runLine(commands, line, settings, isConsole);
  assert.deepEqual(received, { ...received, ...expected }, line);
  return stderr;
}

function rejects(line: string, message: RegExp, settings?: Settings): Promise<void> {
  return assert.rejects(
    runLine(commands, line, settings),
    { code: 'CONFIGURATION', message },
    line,
  );
}

function config(content: object | string): Settings {
  const path = join(folder.path, 'c.json');
  writeFileSync(
    path,
    typeof content === 'string' ? content : JSON.stringify(content, undefined, 2),
  );
  return { config: path };
}

describe('settings', () => {
  it('reads every boolean spelling from every source', async () => {
    for (const [index, word] of ['True', '1', 'yes', 'ON', 'FALSE', '0', 'No', 'off'].entries()) {
      const expected = { dryRun: index < 4 };
      await parses(`import f --dry-run=${word}`, expected);
      await parses(`import f --dryRun=${word}`, expected);
      await parses('import f', expected, { 'dry-run': word });
      await parses('import f', expected, config({ dryRun: word }));
    }
  });

  it('names the source of an invalid value', async () => {
    await rejects('cluster --secure=maybe', /^--secure: "maybe" is not a boolean/);
    await rejects('cluster --secure=', /not a boolean/);
    await rejects('cluster --no-secure=false', /takes no value/);
    await rejects('cluster', /^QUORATE_SECURE: "2" is not a boolean/, { secure: '2' });
    await rejects('get k', /c\.json:2: timeout: .* has no unit/, config({ timeout: 5 }));
    await rejects('cluster', /c\.json:2: .* not a list/, config({ dataDir: ['a', 'b'] }));
  });

  it('rejects an empty address to listen on', async () => {
    await rejects('replica a --host=', /--host is empty/);
    await rejects('replica a', /c\.json:2: host: --host is empty/, config({ host: '' }));
  });

  it('rejects a config key that resembles a known one', async () => {
    const meanings = {
      servers: 'server',
      'users-file': 'users',
      userFile: 'users',
      Users: 'users',
      'tls-cert': 'certificate',
      'data.dir': 'data-dir',
      timeoutMs: 'timeout',
    };
    for (const [key, meant] of Object.entries(meanings)) {
      await rejects(
        'replica a',
        new RegExp(`json:2: .* Did you mean "${meant}"`),
        config({ [key]: 'x' }),
      );
    }
  });

  it('warns about settings that have no effect', async () => {
    assert.match(await parses('get k', {}, config({ team: 'x' })), /json:2: .*"team" is ignored/);
    assert.match(await parses('replica a', {}, { 'users-file': 'x' }), /mean QUORATE_USERS\?/);
    assert.match(await parses('replica a', {}, { secure: '1' }), /ignores the setting "secure"/);
    for (const settings of [{ mode: 'NONE' }, config({ mode: 'NONE' })])
      assert.match(await parses('replica a', { mode: undefined }, settings), /"mode": pass --mode/);
    const twice = config('{"limit": 1,\n"limit": 2}');
    assert.match(await parses('list', { limit: 2 }, twice), /json:1: .* overridden by line 2/);
    assert.equal(await parses('get k', {}, { ...config({ dataDir: 'x' }), url: 'x' }), '');
  });

  it('warns if a variable overrides its data directory', async () => {
    const settings = (dataDir: string) => ({ ...config({ dataDir }), 'data-dir': '/image' });
    assert.match(await parses('replica n', {}, settings('/mine')), /QUORATE_DATA_DIR overrides/);
    assert.equal(await parses('replica n', {}, settings('/image')), '');
    assert.equal(await parses('replica n --data-dir /flag', {}, settings('/mine')), '');
  });

  it('reads arrays, a BOM, and false for a flag that can be off', async () => {
    await parses('get k', { server: 'a:1,b:2' }, config('\ufeff{"server": ["a:1", "b:2"]}\r\n'));
    await parses('cluster', { zookeeper: false }, config({ zookeeper: false }));
  });

  it('names the line of invalid JSON without quoting values', async () => {
    for (const text of [
      '{',
      '[]',
      'null',
      '{"a": {}}',
      '{"a": null}',
      '{"secret": hunter2}',
      '{} {}',
      '{"a": 1 "b": 2}',
    ]) {
      await rejects('get k', /c\.json:2: expected (?!.*hunter2)/, config(`\n${text}`));
    }
  });

  it('derives the worker count from the resource limits for auto', async () => {
    const { cores, memoryBytes } = resourceLimits();
    const workers = cores === 1 ? 0 : Math.min(4, cores, workersThatFit(memoryBytes));
    await parses('replica a --workers auto', { workers });
    await parses('replica a', { workers }, { workers: 'AUTO' });
  });

  it('accepts doors as an alias of workers', async () => {
    await parses('replica a --workers 2', { workers: 2 }, { doors: '3' });
    await parses('replica a --doors=2', { workers: 2 }, { workers: '3' });
    await parses('replica a', { workers: 3 }, { doors: '3' });
    await parses('replica a', { workers: 0 }, config({ doors: 0 }));
  });

  it('deletes by prefix only when the command line says so', async () => {
    await parses('delete k', { prefix: false }, { prefix: 'true' });
    await parses('delete k', { prefix: false }, config({ prefix: true }));
  });
});

describe('command syntax', () => {
  it('accepts ordinary spellings', async () => {
    await parses('status --wait=5m', { wait: true, duration: 300_000 });
    await parses('increment c -1 -c all', { by: -1n, consistency: 'ALL' });
    await parses('get k --json -s localhost', { output: 'json', server: 'localhost:9090' });
    await parses('get k -s http://a:1/', { server: 'a:1' });
    for (const words of ['--prefix a', 'a --prefix', '--prefix=a']) {
      await parses(`list ${words}`, { prefix: 'a' });
      await parses(`delete ${words}`, { prefix: true, key: ['a'] });
    }
  });

  it('requires a certificate for an https address', async () => {
    const target = { server: 'https://a:1', zookeeper: undefined };
    await parses('get k -s https://a:1/', target);
    assert.equal(targetOf({ ...target, certificate: 'ca.crt' }), 'a:1');
    assert.throws(() => targetOf(target), /needs --certificate/);
  });

  it('passes the command of a lock through unchanged', async () => {
    await parses('lock a -- ls -s -- --json', { command: ['ls', '-s', '--', '--json'] });
    await rejects('lock a ls -s dir', /must follow --/);
  });

  it('never suggests a destructive command or flag', async () => {
    for (const line of ['dl k', 'delet k', 'expir k', 'inport f', 'replica a --rebuld']) {
      await rejects(line, /^(?!.*Did you mean)/);
    }
    await rejects('set k v', /Did you mean put\?/);
  });

  it('completes commands, flags and levels', async () => {
    assert.match(await completionScript('zsh'), /^#compdef quorate/);
    assert.match(await completionScript('bash'), /SHELL=bash quorate --get-yargs-completions/);
    const complete = async (line: string) =>
      (await runLine(commands, `--get-yargs-completions quorate ${line}`)).stdout;
    assert.match(await complete('ex'), /^expire$/m);
    assert.match(await complete('del k --d'), /^--dry-run$/m);
    assert.equal(await complete('get k -c Q'), 'QUORUM');
    assert.equal(await complete('import '), '');
  });
});

describe('ambiguous words', () => {
  it('are refused if they look like the value of a switch', async () => {
    for (const line of [
      'delete k --explain true',
      'delete k --explain no',
      'delete k --no-explain true',
      'delete k --json true',
      'delete --dry-run 0 k',
      'get 7 --explain false',
      'put k --if-absent true',
      'put k v --if-absent true',
    ])
      await rejects(line, /is ambiguous.*put the flag last/);
  });

  it('are arguments if they follow the advice or have one meaning', async () => {
    await parses('delete k true --explain', { explain: true, key: ['k', 'true'] });
    await parses('delete k --explain=false', { explain: false, key: ['k'] });
    await parses('get --explain 1', { explain: true, key: ['1'] });
    await parses('get -- --explain true', { explain: false, key: ['--explain', 'true'] });
    await parses('put k --json false', { json: true, value: 'false' });
    await parses('lock l -- job --json true', { command: ['job', '--json', 'true'] });
  });

  it('are refused in a console if they start with a dash, unless quoted or numbers', async () => {
    for (const line of ['get -k ONE', 'put k -v'])
      await assert.rejects(runLine(commands, line, {}, true), /goes after --/);
    await assert.rejects(runLine(commands, 'put k --jsno', {}, true), /Did you mean --json/);
    await parses('put -- -k -v', { key: '-k', value: '-v' }, {}, true);
    await parses('put -1 -5', { key: '-1', value: '-5' }, {}, true);
    await parses('get -1 -.5 -1e-7', { key: ['-1', '-.5', '-1e-7'] }, {}, true);
  });
});

describe('legacy-keys', () => {
  it('is refused from every source by a command that takes keys', async () => {
    await rejects('get text:7 --legacy-keys', /--legacy-keys/);
    for (const settings of [{ 'legacy-keys': '1' }, config({ legacyKeys: true })]) {
      for (const line of ['get text:7', 'put text:7 v', 'delete text:7'])
        await assert.rejects(runLine(commands, line, settings), /apply only to import/);
    }
  });

  it('may be off, and still applies to import', async () => {
    assert.equal(await parses('get text:7', { key: ['text:7'] }, { 'legacy-keys': 'no' }), '');
    await parses('import f', { legacyKeys: true }, { 'legacy-keys': 'yes' });
  });
});

describe('ignored input', () => {
  it('warns if a command writes despite a dry run', async () => {
    const writes = [
      'put k v',
      'incr k',
      'expire k 1m',
      'lock l -- x',
      'hints drop n',
      'replica a --rebuild',
      'replica a --restore',
      'snapshot d',
      'export f',
      'ring abort',
      'ring join n --commit 1',
      'rpc KeyValueService/Put',
    ];
    const others = [
      'get k',
      'delete k',
      'import f',
      'hints',
      'replica a',
      'export',
      'ring',
      'ring join n',
      'rpc KeyValueService/Get',
    ];
    for (const settings of [{ 'dry-run': '1' }, config({ dryRun: true })]) {
      for (const line of writes)
        assert.match(await parses(line, {}, settings), /has no dry run/, line);
      for (const line of others) assert.equal(await parses(line, {}, settings), '', line);
    }
    assert.equal(await parses('put k v', {}, { ...config({ dryRun: true }), 'dry-run': 'no' }), '');
  });

  it('warns that commands do not check the cluster ID', async () => {
    assert.match(
      await parses('put k v', {}, { 'cluster-id': 'x' }),
      /QUORATE_CLUSTER_ID is ignored/,
    );
  });

  it('warns about a repeated list or prefix, but not about an override', async () => {
    assert.match(await parses('get k -s a:1 -s b:1', { server: 'b:1' }), /--server is repeated/);
    assert.match(await parses('replica n --mode BOTH --mode NONE', {}), /--mode is repeated/);
    assert.match(await parses('import f --prefix a --prefix b', {}), /--prefix is repeated/);
    assert.match(await parses('replica n --audit-writes a --audit-writes b', {}), /is repeated/);
    assert.equal(await parses('get k -s a:1 -s a:1 --timeout 1s --timeout 3s', {}), '');
    assert.equal(await parses('import f --number-prefix a --number-prefix b', {}), '');
  });

  it('warns about a repeated config file', async () => {
    const line = `get k --config first.json --config ${config({})['config']}`;
    assert.match(await parses(line, {}), /--config is repeated/);
  });

  it('warns about a misspelled dry run for a console', async () => {
    assert.match(await parses('console', {}, { dryrun: '1' }), /mean QUORATE_DRY_RUN\?/);
  });

  it('refuses a flag with a typographic dash', async () => {
    await rejects('delete k —dry-run', /typographic dash/);
    assert.equal(await parses('delete —other -- —dry-run', {}), '');
  });

  it('warns about an argument that is not UTF-8', async () => {
    assert.match(await parses('put caf\ufffd v', {}), /use UTF-8/);
  });

  it('warns if a trailing level overrides -c', async () => {
    assert.match(
      await parses('put k v ONE -c ALL', { consistency: 'ONE' }, {}, true),
      /-c is ignored/,
    );
  });
});
