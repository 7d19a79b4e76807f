import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { clientCommands } from '../../../../src/cli/commands/client-commands.ts';
import { clusterCommand } from '../../../../src/cli/commands/cluster-command.ts';
import { lockCommand } from '../../../../src/cli/commands/lock-command.ts';
import { replicaCommand } from '../../../../src/cli/commands/replica-command.ts';
import { consoleCommand } from '../../../../src/cli/console/console-command.ts';
import type { Command } from '../../../../src/cli/framework/command.ts';
import { completionScript } from '../../../../src/cli/framework/command-help.ts';
import { runWords } from '../../../../src/cli/framework/command-line.ts';
import { forwardedArgs } from '../../../../src/cli/framework/node-flags.ts';
import { commandLineSession } from '../../../../src/cli/framework/session.ts';
import { isSettable } from '../../../../src/cli/framework/setting-rules.ts';
import { targetOf } from '../../../../src/cli/framework/target.ts';
import { type Settings, settingsOfEnvironment } from '../../../../src/config/settings.ts';
import { resourceLimits, workersThatFit } from '../../../../src/runtime/resource-limits.ts';
import { runLine } from '../../../support/cli/run-line.ts';
import { temporaryFolder } from '../../../support/processes.ts';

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
      const expected = { inMemory: index < 4 };
      await parses(`replica a --in-memory=${word}`, expected);
      await parses(`replica a --inMemory=${word}`, expected);
      await parses('replica a', expected, { 'in-memory': word });
      await parses('replica a', expected, config({ inMemory: word }));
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

  it('refuses an unknown, repeated or mistyped config key, but allows comments', async () => {
    await rejects('get k', /json:2: unknown setting "team"/, config({ team: 'x' }));
    await rejects('get k', /json:2: unknown setting "config"/, config({ config: 'x' }));
    await rejects('replica a', /json:2: dataDir takes a value/, config({ dataDir: true }));
    const twice = config('{"timeout": "1s",\n"timeout": "2s"}');
    await rejects('get k', /json:2: timeout conflicts with .*json:1/, twice);
    assert.equal(await parses('get k', {}, config({ _team: 'x', comment: 'y' })), '');
  });

  it('refuses a misspelled variable, unless it would be overridden', async () => {
    await rejects('replica a', /USERS_FILE .* resembles QUORATE_USERS/, { 'users-file': 'x' });
    await rejects('console', /resembles the flag --dry-run/, { dryrun: '1' });
    await rejects('put k v', /^quorate_ttl /, settingsOfEnvironment({ quorate_ttl: '1m' }));
    await rejects('get k', /resembles QUORATE_SERVER/, {
      ...config({ server: 'a:1' }),
      servers: 'b:1',
    });
    assert.equal(await parses('get k -s a:1', { server: 'a:1' }, { servers: 'b:1' }), '');
  });

  it('accepts the variables of platforms, applications, locks and other commands', async () => {
    const services = ['', '_ZOOKEEPER', '_SERVER', '_PEERS', '_0', '_CLUSTER', '_TLS'];
    const suffixes = ['SERVICE_HOST', 'SERVICE_PORT', 'SERVICE_PORT_CLIENT', 'PORT', 'ENV_PATH'];
    const ports = ['', '_PROTO', '_PORT', '_ADDR'].map((end) => `PORT_9090_TCP${end}`);
    const names = [
      ...services.flatMap((name) => [...suffixes, ...ports].map((end) => `${name}_${end}`)),
      ...['_FENCING_TOKEN', '_LOCK_NAME', '_LOCK_JOBS', '_URL', '_VERSION', '_HOME', '_NAME'],
    ];
    const settings = settingsOfEnvironment({
      ...Object.fromEntries(names.map((name) => [`QUORATE${name}`, 'tcp://10.0.0.1:9090'])),
      QUORATE_ZOOKEEPER_PORT: '2181',
      QUORATE_HOST: '0.0.0.0',
      QUORATE_DATA_DIR: '/data',
    });
    const lines = [
      'cluster',
      'replica a',
      'console',
      'lock l -- x',
      'put k v',
      'del k',
      'import f',
    ];
    for (const line of [...lines, 'status', 'export f', 'list'])
      assert.equal(await parses(line, {}, settings), '', line);
  });

  it('supplies every flag of a node, except the mode', () => {
    const flags = [clusterCommand, replicaCommand].flatMap((each) => Object.entries(each.flags));
    const typedOnly = flags.filter((entry) => !isSettable(...entry)).map(([name]) => name);
    assert.deepEqual(typedOnly, ['mode']);
  });

  it("refuses another command's security or mode, unless a flag decides it", async () => {
    await rejects('replica a', /QUORATE_SECURE does not apply/, { secure: '1' });
    await parses('replica a --no-users', { users: undefined }, { secure: '1' });
    await rejects('cluster', /QUORATE_USERS does not apply/, { users: 'users.txt' });
    await parses('cluster --secure', { secure: true }, { users: 'users.txt' });
    await parses('cluster', { secure: false }, { tls: 'off' });
    for (const settings of [{ mode: 'NONE' }, config({ mode: 'NONE' })]) {
      await rejects('replica a', /pass --mode/, settings);
      await parses('replica a --mode BOTH', { mode: 'BOTH' }, settings);
      await parses('replica a 1 replicas.txt BOTH', { repairMode: 'BOTH' }, settings);
    }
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

  it('refuses a setting for a flag that changes what the command does', async () => {
    for (const [line, name, value] of [
      ['delete k', 'prefix', 'true'],
      ['put k v', 'ttl', '5m'],
      ['put k v', 'if-version', '0'],
      ['lock l -- x', 'ttl', '5m'],
      ['list --count', 'limit', '5'],
      ['delete k', 'if-absent', 'true'],
      ['incr k', 'if-version', '1'],
      ['import f', 'ttl', '5m'],
      ['console', 'ttl', '5m'],
      ['console', 'consistency', 'ALL'],
    ] as const) {
      await rejects(line, /^QUORATE_\w+ does not apply/, { [name]: value });
      await rejects(line, /json:2: \S+ does not apply/, config({ [name]: value }));
    }
  });

  it('accepts such a setting if it is off, overridden or irrelevant', async () => {
    await parses('put k v', { ifAbsent: false }, { 'if-absent': 'no', 'dry-run': '0' });
    await parses('put k v --ttl 1s', { ttl: 1_000 }, { ttl: '5m' });
    await parses('get k', { consistency: 'ALL' }, { ttl: '5m', limit: '5', consistency: 'ALL' });
    await parses('console', {}, { consistency: 'quorum', output: 'json', timeout: '5s' });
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
        await assert.rejects(runLine(commands, line, settings), /write the key text:x as x/);
    }
  });

  it('may be off, and is a flag of import', async () => {
    assert.equal(await parses('get text:7', { key: ['text:7'] }, { 'legacy-keys': 'no' }), '');
    await parses('import f --legacy-keys yes', { legacyKeys: true });
  });
});

describe('ignored input', () => {
  it('refuses a dry run setting for a command that writes', async () => {
    const writes = [
      'put k v',
      'delete k',
      'import f',
      'console',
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
      'hints',
      'replica a',
      'export',
      'ring',
      'ring join n',
      'rpc KeyValueService/Get',
    ];
    for (const settings of [{ 'dry-run': '1' }, config({ dryRun: true })]) {
      for (const line of writes) await rejects(line, /dry.?run does not apply/i, settings);
      for (const line of others) assert.equal(await parses(line, {}, settings), '', line);
    }
  });

  it('reads a cluster ID', async () => {
    const clusterId = '0123456789abcdef';
    await parses('put k v', { clusterId }, { 'cluster-id': clusterId });
    await parses('put k v', { clusterId: undefined }, { 'cluster-id': 'any' });
    const empty = settingsOfEnvironment({ QUORATE_CLUSTER_ID: '' });
    await rejects('put k v', /^QUORATE_CLUSTER_ID: "" is not a cluster ID/, empty);
  });

  it('refuses a flag that is repeated with another value', async () => {
    await rejects('get k -s a:1 -s b:1', /--server is repeated.*commas/);
    for (const line of [
      'put k v --ttl 1s --ttl 1h',
      'delete k --dry-run --no-dry-run',
      'get k --json -o raw',
      'get k --config a.json --config b.json',
      'replica n --users u --no-users',
    ])
      await rejects(line, /is repeated with different values/);
    await parses('get k -s a:1 -s a:1 --explain --explain', { server: 'a:1', explain: true });
    assert.equal(await parses('import f --number-prefix a --number-prefix b', {}), '');
  });

  it('refuses a flag that the other input leaves without effect', async () => {
    for (const line of [
      'delete --prefix k --explain',
      'delete k --dry-run --explain',
      'ring leave a --commit 1 --watch',
      'ring pause --without a',
      'ring abort --commit 1',
      'ring status --watch -o json',
      'top --json -o raw',
      'replica a --zookeeper-auth a:b',
    ])
      await rejects(line, /has no effect/);
    await rejects('ring leave a --commit=', /--commit is empty/);
    await parses('ring resume --watch --without a', { watch: true, without: 'a' });
    await parses('delete --prefix k', { prefix: true }, { explain: 'true' });
  });

  it('refuses a long flag with one dash or three', async () => {
    for (const word of ['-dry-run', '---dry-run', '-dryRun', '-secret=x', '-server', '-'.repeat(3)])
      await rejects(`delete k ${word}`, /^-\S+ is not a flag/);
  });

  it('refuses a flag with a typographic dash', async () => {
    for (const word of ['—dry-run', '—Dry-Rn', '–no-explain', '–c', '\u00a0--dry-run'])
      await rejects(`delete k ${word}`, /typographic dash/);
    assert.equal(await parses('delete —other -- —dry-run', {}), '');
  });

  it('refuses a flag of delete that follows its keys after --', async () => {
    await rejects('delete -- -x --dry-run', /put a flag before --/);
    await rejects('delete -- --dry-run a', /put a flag before --/);
    await parses('delete -- --dry-run', { key: ['--dry-run'], dryRun: false });
  });

  it('refuses a wildcard, except after --', async () => {
    for (const line of ['delete a*', 'delete --prefix=a*', 'list *', 'import f --prefix a*'])
      await rejects(line, /is not a wildcard/);
    await parses('delete --prefix -- a*', { key: ['a*'], prefix: true });
    await parses('put a* *', { key: 'a*', value: '*' });
  });

  it('refuses a quoted wildcard in a console', async () => {
    const words = [
      { text: 'list', isQuoted: false },
      { text: 'a*', isQuoted: true },
    ];
    const init = {
      commands,
      hints: [],
      session: commandLineSession,
      settings: {},
      isConsole: true,
    };
    await assert.rejects(runWords(words, init), /is not a wildcard/);
  });

  it('refuses a delete in a console whose quotes or comment would become keys', async () => {
    for (const line of [
      'delete “old cart items”',
      'delete user:"a b"',
      'delete a //old b',
      'delete s;',
      'delete “a”',
      'delete a, b',
      'delete a,',
      'delete a -- not b',
      'delete a > b',
    ])
      await assert.rejects(runLine(commands, line, {}, true), /in (straight )?quotes/, line);
    await parses("delete o'neill", { key: ["o'neill"] }, {}, true);
  });

  it('passes the audited prefixes of a config file to the nodes of a cluster', async () => {
    await parses('cluster', {}, config({ 'audit-writes': '*' }));
    assert.ok(forwardedArgs(received as never).includes('--audit-writes=*'));
  });

  it('refuses an argument that is not UTF-8', async () => {
    await rejects('put caf\ufffd v', /use UTF-8/);
  });

  it('refuses a level among the keys in a shell', async () => {
    for (const verb of ['get', 'delete']) await rejects(`${verb} 7 ALL`, /write -c ALL/);
    for (const line of ['delete -- 7 ALL', 'delete 7 ALL -c ONE'])
      await parses(line, { key: ['7', 'ALL'] });
    await parses('delete ALL', { key: ['ALL'] });
    await parses('delete one two', { key: ['one', 'two'] });
  });

  it('refuses a trailing level that differs from -c', async () => {
    await assert.rejects(runLine(commands, 'put k v ONE -c ALL', {}, true), /-c conflicts/);
    await parses('put k v ONE -c one', { consistency: 'ONE' }, {}, true);
  });
});
