/** Output and exit codes of `quorate` commands against real nodes. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { closeSync, openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { importCommand } from '../../../src/cli/commands/import-command.ts';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import { runLine } from '../../support/cli/run-line.ts';
import {
  CliProcess,
  freePorts,
  type ProcessCluster,
  runCli,
  startCluster,
  startNode,
  temporaryFolder,
  until,
  writeReplicas,
} from '../../support/processes.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';

const main = fileURLToPath(new URL('../../../src/cli/main.js', import.meta.url));

describe('client commands', () => {
  let cluster: ProcessCluster;
  before(async () => {
    cluster = await startCluster({ nodes: 4 });
  });
  after(() => cluster.stop());

  const run = (name: string, words: readonly string[], input?: string | Uint8Array) =>
    runCli(
      [...words.slice(0, 1), '-s', cluster.address(name), ...words.slice(1)],
      input === undefined ? {} : { input },
    );
  const json = async (name: string, words: readonly string[]) => {
    const { stdout, stderr, code } = await run(name, [...words, '-o', 'json']);
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout) as Record<string, unknown>;
  };

  it('refuse an empty variable only if they would lose a condition or a prefix', async () => {
    const refused = async (line: string, name = 'QUORATE_IF_VERSION') => {
      const env = { QUORATE_TTL: '', [name]: '' };
      const words = [...line.split(' '), '-s', cluster.address('replica0')];
      return (await runCli(words, { env })).stderr.match(/QUORATE_\w+(?= does not apply)/g)?.join();
    };
    assert.equal(await refused('put unguarded ada'), 'QUORATE_IF_VERSION');
    assert.equal(await refused('put unguarded bob --if-absent'), 'QUORATE_IF_VERSION');
    assert.equal(await refused('put unguarded ada', 'QUORATE_IF_ABSENT'), 'QUORATE_IF_ABSENT');
    assert.equal(await refused('import - --verify', 'QUORATE_PREFIX'), 'QUORATE_PREFIX');
    assert.equal(await refused('get unguarded'), undefined);
    assert.equal(await refused('delete unguarded'), 'QUORATE_IF_VERSION');
    assert.equal((await run('replica0', ['get', 'unguarded'])).code, 1);
  });

  it('spread a large import over the nodes that they are given', async (context) => {
    const path = join(cluster.folder.path, 'spread.ndjson');
    const version = '01a2833b13fe0000-replica0';
    const lineOf = (index: number) =>
      JSON.stringify({ key: `spread${index}`, tombstone: true, version });
    writeFileSync(path, Array.from({ length: 3_000 }, (_, index) => lineOf(index)).join('\n'));
    const connect = context.mock.method(NodeClient.prototype, 'connect');
    const servers = [cluster.address('replica0'), cluster.address('replica1')];
    await runLine([importCommand], `import ${path} --foreign`, { server: servers.join() });
    const targets = connect.mock.calls.map((call) => (call.this as NodeClient).target);
    assert.deepEqual(new Set(targets), new Set(servers));
  });

  it('read JSON in UTF-16 only with a byte order mark', async () => {
    const put = (text: string) =>
      run('replica0', ['put', 'wide', '-', '--json'], Buffer.from(text, 'utf16le'));
    assert.equal((await put('\ufeff["é"]')).code, 0);
    assert.match((await put('["a"]')).stderr, /NUL byte.*save it as UTF-8/);
    assert.deepEqual((await json('replica0', ['get', 'wide']))['value'], ['é']);
  });

  it('store and read text, with exit code 0 and data on stdout only', async () => {
    const put = await run('replica0', ['put', '7', 'hello']);
    assert.deepEqual([put.code, put.stderr], [0, '']);
    assert.match(put.stdout, /^stored at \S+-replica0\n$/);
    const get = await run('replica1', ['get', '7']);
    assert.deepEqual([get.code, get.stdout, get.stderr], [0, 'hello\n', '']);
  });

  it('return values exactly as written', async () => {
    await run('replica0', ['put', 'a', '{"n": [1, null, "x"]}', '--json']);
    const { version, writeTime, ...rest } = await json('replica1', ['get', 'a']);
    assert.deepEqual(rest, { key: 'a', found: true, kind: 'json', value: { n: [1, null, 'x'] } });
    assert.match(String(version), /-replica0$/);
    assert.match(String(writeTime), /^\d{4}-/);

    await run('replica0', ['put', 'b', '00ff', '--hex']);
    assert.deepEqual(
      (await run('replica1', ['get', 'b', '-o', 'raw'])).stdoutBytes,
      Buffer.of(0, 255),
    );

    const path = join(cluster.folder.path, 'value.bin');
    writeFileSync(path, Buffer.of(1, 2, 254));
    await run('replica0', ['put', 'c', '--file', path]);
    assert.deepEqual(
      (await run('replica1', ['get', 'c', '-o', 'raw'])).stdoutBytes,
      Buffer.of(1, 2, 254),
    );

    await run('replica0', ['put', 'd', '-'], 'two\nlines\n');
    assert.equal((await run('replica1', ['get', 'd', '-o', 'raw'])).stdout, 'two\nlines\n');

    await run('replica0', ['put', 'e', '--', '-dash']);
    assert.equal((await run('replica1', ['get', 'e'])).stdout, '-dash\n');

    await run('replica0', ['put', 'f', '']);
    assert.equal((await json('replica1', ['get', 'f']))['value'], '');
  });

  it('write conditionally and show the current value on a conflict', async () => {
    const put = (...words: string[]) => run('replica0', ['put', 'seat', ...words]);
    const first = await put('Ada', '--if-absent');
    const [version = ''] = /\S+$/.exec(first.stdout.trim()) ?? [];
    assert.deepEqual([first.code, first.stdout], [0, `stored at ${version}\n`]);
    const taken = await put('Bob', '--if-absent');
    assert.deepEqual(
      [taken.code, taken.stdout, taken.stderr],
      [1, 'Ada\n', `Not stored: the key is at ${version}\n`],
    );
    assert.equal((await put('Eve', '--if-version', version)).code, 0);
    const late = await run('replica1', ['delete', 'seat', '--if-version', version, '-o', 'json']);
    const { applied, value } = JSON.parse(late.stdout) as Record<string, unknown>;
    assert.deepEqual([late.code, applied, value], [1, false, 'Eve']);
    assert.equal((await run('replica1', ['delete', 'seat', '--if-present'])).code, 0);
    const gone = await run('replica1', ['delete', 'seat', '--if-present']);
    assert.deepEqual([gone.code, gone.stdout], [1, '']);
    assert.match(gone.stderr, /^Not deleted: the key does not exist \(deleted at \S+\)\n$/);
    const both = await put('x', '--if-absent', '--if-version', version);
    assert.deepEqual([both.code, both.stdout], [2, '']);
    const weak = await put('x', '--if-absent', '-c', 'ONE');
    assert.equal(weak.code, 4, weak.stderr);
  });

  it('list keys in order, and read several at once', async () => {
    for (const [key, value] of [
      ['list:b', '2'],
      ['list:a', '1'],
      ['list:c', '3'],
    ] as const) {
      await run('replica0', ['put', key, value]);
    }
    const list = async (...words: string[]) =>
      (await run('replica1', ['list', 'list:', ...words])).stdout;
    assert.match(await list(), /^list:a +1\nlist:b +2\nlist:c +3\n$/);
    assert.equal(await list('--keys-only', '--limit', '2'), 'list:a\nlist:b\n');
    const [last = '', ...more] = (await list('-o', 'json', '--reverse', '--limit=1')).split('\n');
    const { key, value } = JSON.parse(last) as Record<string, unknown>;
    assert.deepEqual([key, value, more], ['list:c', '3', ['']]);
    const read = await run('replica2', ['get', 'list:a', 'list:none', '-o', 'raw']);
    assert.deepEqual([read.code, read.stdout], [1, 'list:a\t1\nlist:none\t\n']);
  });

  it('watch until Ctrl-C', async () => {
    const watch = new CliProcess(['watch', 'watched:', '-s', cluster.address('replica0')]);
    await watch.until('it watches', () => watch.stderr.includes('watching'));
    await run('replica1', ['put', 'watched:a', '1']);
    await watch.until('a change', () => /^watched:a +1\n$/.test(watch.stdout));
    await run('replica1', ['delete', 'watched:a']);
    await watch.until('a deletion', () => /\nwatched:a +\(absent\)\n$/.test(watch.stdout));
    watch.signal('SIGINT');
    assert.deepEqual(await watch.exited, { code: 0, signal: null });
  });

  it('watch for a number of changes', async () => {
    await run('replica1', ['put', 'limited:a', '1']);
    const { code, stdout } = await run('replica0', ['watch', 'limited:', '--current', '--limit=1']);
    assert.deepEqual([code, stdout.trim()], [0, 'limited:a                 1']);
  });

  it('increment counters', async () => {
    const add = (...words: string[]) => run('replica0', ['increment', 'hits', ...words]);
    assert.deepEqual([(await add()).stdout, (await add('41')).stdout], ['1\n', '42\n']);
    assert.equal((await add('--', '-2')).stdout, '40\n');
    assert.equal((await run('replica2', ['get', 'hits'])).stdout, '40\n');
    assert.equal((await add('1.5')).code, 2);
    await run('replica0', ['put', 'word', 'x']);
    const refused = await run('replica0', ['increment', 'word']);
    assert.equal(refused.code, 4);
    assert.match(refused.stderr, /NOT_A_NUMBER: the value of the key is not a 64-bit integer/);
  });

  it('store values with a TTL', async () => {
    assert.equal((await run('replica0', ['put', 'short', 'x', '--ttl', '1m'])).code, 0);
    const kept = await json('replica1', ['get', 'short']);
    const writtenMs = Date.parse(String(kept['writeTime']));
    const expiresMs = Date.parse(String(kept['expireTime']));
    assert.ok(Math.abs(expiresMs - writtenMs - 60_000) <= 500, JSON.stringify(kept));
    assert.equal((await run('replica0', ['put', 'short', 'x', '--ttl', '1s'])).code, 0);
    const client = cluster.client('replica1');
    await until('it has expired', async () => (await client.get('short')).value === undefined);
    const { code, stdout, stderr } = await run('replica2', ['get', 'short']);
    assert.deepEqual([code, stdout], [1, '']);
    assert.match(stderr, /^Key does not exist \(expired at \d{4}-.*Z\)\n$/);
    assert.match((await run('replica1', ['entries'])).stdout, /short .* \d{4}-\S+Z +x\n/);

    await client.put('short', { kind: 'text', text: 'y' });
    assert.equal((await client.get('short')).expireTimeMs, undefined);
    await client.put('short', { kind: 'text', text: 'y' }, { ttlMs: 60_000 });
    assert.notEqual((await client.get('short')).expireTimeMs, undefined);
    client.close();
    const refused = await run('replica0', ['put', 'short', 'z', '--ttl', '3651d']);
    assert.equal(refused.code, 4);
    assert.match(refused.stderr, /INVALID_TTL/);
  });

  it('exit with 1 for an absent or deleted key', async () => {
    const never = await run('replica0', ['get', 'never']);
    assert.deepEqual([never.code, never.stdout, never.stderr], [1, '', 'Key does not exist\n']);
    await run('replica0', ['put', 'gone', 'x']);
    assert.equal((await run('replica1', ['delete', 'gone'])).code, 0);
    assert.equal((await run('replica2', ['get', 'gone'])).code, 1);
  });

  it('explain the response of each replica', async () => {
    const { explanation } = await json('replica0', ['put', '9', 'x', '-c', 'all', '--explain']);
    const { consistency, replicas } = explanation as {
      consistency: string;
      replicas: readonly { node: string; state: string }[];
    };
    assert.equal(consistency, 'ALL');
    assert.deepEqual(
      replicas.map(({ node, state }) => `${node} ${state}`),
      ['replica0 answered', 'replica1 answered', 'replica2 answered'],
    );
    const table = await run('replica0', ['get', '9', '--explain']);
    assert.equal(table.stdout, 'x\n');
    assert.match(table.stderr, /coordinator replica0, ring epoch 1, token 9; QUORUM needs 2/);
  });

  it('show the cluster, ring, key placement, hints and entries', async () => {
    const status = await json('replica3', ['status']);
    assert.equal(status['node'], 'replica3');
    assert.deepEqual([status['serverId'], status['nodeCount']], [4, 4]);
    assert.equal((status['nodes'] as readonly unknown[]).length, 4);
    const shown = await run('replica3', ['status']);
    assert.match(shown.stdout, /^node .*\nreplica0 .* up /);
    assert.match(shown.stderr, /^cluster: +quorate$.*^seen by: +replica3 \(node 4 of 4\)/ms);

    const ring = await json('replica0', ['ring']);
    assert.deepEqual((ring['ranges'] as readonly unknown[])[3], {
      owner: 'replica3',
      first: 192,
      last: 255,
      preferenceList: ['replica3', 'replica0', 'replica1'],
      next: [],
    });
    assert.deepEqual((await json('replica0', ['locate', '200']))['preferenceList'], [
      'replica3',
      'replica0',
      'replica1',
    ]);
    assert.match((await run('replica0', ['hints'])).stdout, /^for .*\nreplica1 +0 /);
    const dropped = await run('replica0', ['hints', 'drop', 'replica1']);
    assert.match(dropped.stdout, /^for .*\nreplica1 +0 /);
    assert.match(dropped.stderr, /^dropped 0 hints for/);
    const unknown = await run('replica0', ['hints', 'drop', 'replica9']);
    assert.deepEqual([unknown.code, unknown.stdout], [4, '']);
    assert.match(unknown.stderr, /no node "replica9": use one of replica0/);
    const unnamed = await run('replica0', ['hints', 'drop']);
    assert.equal(unnamed.code, 2);
    assert.equal((await run('replica0', ['hints', 'dorp', 'replica1'])).code, 2);
    assert.equal((await json('replica0', ['ping']))['status'], 'ready');

    await run('replica0', ['put', '200', 'x', '-c', 'ALL']);
    const entries = await run('replica3', ['entries', '-o', 'json']);
    const found = entries.stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as { key: string; value: unknown })
      .find(({ key }) => key === '200');
    assert.equal(found?.value, 'x');
  });

  it('call any RPC with a JSON request and print a JSON response', async () => {
    const rpc = async (method: string, request: unknown) => {
      const address = cluster.address('replica0');
      const words = ['rpc', method, JSON.stringify(request), '-s', address];
      const { stdout, stderr, code } = await runCli(words);
      assert.equal(code, 0, stderr);
      return stdout
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line) as Record<string, unknown>);
    };
    const value = { name: 'Ada', list: [1, { deep: null }], empty: {} };
    const [put] = await rpc('KeyValueService/Put', { text_key: 'rpc', json: value });
    const client = cluster.client('replica1');
    const read = await client.get('rpc');
    assert.deepEqual(read.value, { kind: 'json', json: value, text: JSON.stringify(value) });
    assert.equal(put?.['version'], read.version);

    await client.put('rpc', { kind: 'bytes', bytes: Buffer.of(0, 255) });
    const [got] = await rpc('quorate.v1.KeyValueService/Get', {
      textKey: 'rpc',
      consistency: 'ALL',
    });
    assert.equal(got?.['rawValue'], 'AP8=');
    assert.equal(got?.['found'], true);
    assert.deepEqual((await rpc('KeyValueService/Get', { text_key: 'none' }))[0]?.['found'], false);

    await rpc('KeyValueService/Put', { text_key: 'rpc', value: 'x', ttl: '2s' });
    const [expiring] = await rpc('KeyValueService/Get', { text_key: 'rpc' });
    assert.match(String(expiring?.['expireTime']), /^\d{4}-.*Z$/);
    await until('it has expired', async () => (await client.get('rpc')).value === undefined);
    const [expired] = await rpc('KeyValueService/Get', { text_key: 'rpc' });
    assert.equal(expired?.['found'], false);
    assert.equal(expired['expireTime'], expiring?.['expireTime']);

    const slices = await rpc('ClusterService/ListEntries', {});
    assert.ok(Array.isArray(slices[0]?.['entries']));
    const [described] = await rpc('ClusterService/DescribeCluster', {});
    assert.equal(described?.['status'], 'STATUS_READY');
  });

  it('show flag defaults in their help, without type annotations', async () => {
    const { code, stdout } = await runCli(['help', 'entries']);
    assert.equal(code, 0);
    assert.match(stdout, /^ +--timeout +request timeout, 30s at most \[default: 30s\]$/m);
    assert.doesNotMatch(stdout, /\[string\]|\[boolean\]/);
  });

  it('exit with 2 on a usage error and suggest a fix', async () => {
    const wrong: readonly (readonly [readonly string[], RegExp])[] = [
      [['get', '7', '--servr', 'x'], /--servr is not a flag\. Did you mean --server\?/],
      [['gte', '7'], /unknown command "gte".*Did you mean get\?/],
      [['get'], /an argument is missing: use get <key..>/],
      [['locate', '7', 'more'], /unexpected argument "more" for locate <key>/],
      [['get', '7', '-c'], /--consistency needs a value/],
      [['get', '7', '--config'], /--config needs a value/],
      [['get', '7', '--no-server'], /--no-server is not a flag/],
      [['get', '7', '--zookeeper', '127.0.0.1:9'], /both specify the nodes to connect to/],
      [['get', '-x'], /text that begins with a dash goes after --/],
      [['put', '7', '--hex'], /give one value/],
      [['get', 'hex:0'], /not hexadecimal/],
      [['get', '7', '-c', 'MOST'], /ONE, TWO, THREE, QUORUM, ALL/],
      [['get', '7', '--timeout', '5'], /not a duration/],
      [['get', '7', '--timeout', '31s'], /nodes allow 30s at most/],
      [['put', '7'], /give one value/],
      [['put', '7', '{', '--json'], /not JSON/],
      [['increment', '7', '9223372036854775808'], /out of range/],
      [['increment', '7', '-9223372036854775809'], /out of range/],
      [['export', ''], /the file name is empty/],
      [['salvage', ''], /the file name is empty/],
      [['put', '7', '--file', 'missing.bin'], /cannot read missing\.bin/],
      [['rpc', 'KeyValueService/Put', '{"key": "7"'], /not JSON/],
      [['rpc', 'KeyValueService/Put', '{"keey": 7}'], /"keey" is unknown; it takes key, text_key/],
      [['rpc', 'KeyValueService/Put', '{"key": "abc"}'], /key .*expected number/],
      [['rpc', 'KeyValueService/Get', '{"key": 1, "consistency": "MOST"}'], /QUORUM/],
      [['rpc', 'Nothing/Here'], /unknown method/],
    ];
    for (const [words, sentence] of wrong) {
      const { code, stdout, stderr } = await run('replica0', words);
      assert.deepEqual([code, stdout], [2, ''], words.join(' '));
      assert.match(stderr, sentence);
    }
    const { code, stderr } = await runCli(['get', '7', '--zookeeper', '127.0.0.1:9/..']);
    assert.equal(code, 2);
    assert.match(stderr, /is not the address of a ZooKeeper/);
  });

  it('reject binary input where text is expected and store nothing', async () => {
    const { code, stderr } = await run('replica0', ['put', 'h', '-'], Buffer.of(255, 254));
    assert.equal(code, 2);
    assert.match(stderr, /not UTF-8 text/);
    const json = await run('replica0', ['put', 'h', '-', '--json'], Buffer.of(0x22, 255, 0x22));
    assert.equal(json.code, 2);
    assert.match(json.stderr, /invalid UTF-8.*save it as UTF-8/);
    assert.equal((await run('replica0', ['get', 'h'])).code, 1);
  });

  it('stop reading an endless file at the value size limit', async () => {
    const { code, stderr } = await run('replica0', ['put', 'h', '--file', '/dev/zero']);
    assert.equal(code, 2);
    assert.match(
      stderr,
      /^quorate: \/dev\/zero is too long: values are limited to 1048576 bytes$/m,
    );
  });

  it('report an output write failure in one line', { skip: skipWithoutLinux }, () => {
    const full = openSync('/dev/full', 'w');
    const stdio = ['ignore', full, 'pipe'] as const;
    const { status, stderr } = spawnSync(process.execPath, [main, '--version'], {
      stdio: [...stdio],
    });
    closeSync(full);
    assert.equal(status, 5);
    assert.match(stderr.toString(), /^quorate: cannot write the output: ENOSPC.*\n$/);
  });

  it('report output truncated by a full disk', async () => {
    await run('replica0', ['put', 'long', '-'], 'x'.repeat(100_000));
    const { path, remove } = temporaryFolder();
    const script = 'ulimit -f 8; exec "$@" > "$0"';
    const words = [process.execPath, main, 'get', 'long', '-s', cluster.address('replica0')];
    const { status, stderr } = spawnSync('sh', ['-c', script, join(path, 'long.txt'), ...words]);
    remove();
    assert.equal(status, 5);
    assert.match(stderr.toString(), /^quorate: cannot write the output: EFBIG.*\n$/);
  });

  it('exit with 4 when the server rejects the request', async () => {
    const long = await run('replica0', ['get', 'k'.repeat(1_025)]);
    assert.equal(long.code, 4);
    assert.match(long.stderr, /INVALID_KEY/);
    const rpc = await run('replica0', [
      'rpc',
      'KeyValueService/Put',
      '{"text_key": "", "value": ""}',
    ]);
    assert.equal(rpc.code, 4);
    assert.match(rpc.stderr, /INVALID_KEY/);
  });

  it('exit with 3 when no node is reachable, including for an unsent write', async () => {
    const [port] = await freePorts(1);
    const { code, stderr } = await runCli(['put', '7', 'x', '-s', `127.0.0.1:${port}`]);
    assert.equal(code, 3);
    assert.match(stderr, /cannot connect to/);
  });

  it('fail over to another node wherever several can be configured', async () => {
    await run('replica1', ['put', 'several', 'x']);
    await cluster.kill('replica0');
    const nodes = ['replica0', 'replica1'].map((name) => cluster.address(name)).join(',');
    // By default these are the nodes of the replicas file in the working folder.
    const cwd = cluster.folder.path;
    const ways = [
      ['get', 'several'],
      ['get', 'several', '-s', nodes],
      ['get', 'several', '-s', `quorate://${nodes}`],
      ['ring'],
      ['entries'],
      ['rpc', 'KeyValueService/Get', '{"text_key": "several"}'],
      ['export', '-s', nodes],
      ['console'],
    ];
    try {
      for (const words of ways) {
        const { code, stdout, stderr } = await runCli(words, { cwd, input: 'get several' });
        assert.equal(code, 0, `${words.join(' ')}: ${stderr}`);
        assert.match(stderr, /\S+ cannot be reached \(.*refused\); going through \S+ now\n$/);
        assert.notEqual(stdout, '');
      }
      const [away = 0] = await freePorts(1);
      const none = await runCli(['put', 'k', 'v', '-s', `127.0.0.1:${away},localhost:${away}`]);
      assert.equal(none.code, 3);
      assert.match(none.stderr, /no node responds \(127\S+, localhost\S+: .*refused\)/);
    } finally {
      await cluster.restart('replica0');
      await cluster.untilMet();
    }
  });

  it('read settings from the environment and a file, with flags taking precedence', async () => {
    const path = join(cluster.folder.path, 'settings.json');
    writeFileSync(path, JSON.stringify({ server: cluster.address('replica2'), output: 'json' }));
    const env = { QUORATE_SERVER: cluster.address('replica1') };
    const nodeOf = async (words: readonly string[], options = {}) => {
      const { stdout, stderr } = await runCli(['ping', ...words], options);
      assert.equal(stderr, '');
      return (JSON.parse(stdout) as { node: string }).node;
    };
    assert.equal(await nodeOf(['--config', path]), 'replica2');
    assert.equal(await nodeOf(['--config', path], { env }), 'replica1');
    assert.equal(await nodeOf([], { env: { ...env, QUORATE_CONFIG: path } }), 'replica1');
    const own = ['--config', path, '-s', cluster.address('replica0')];
    assert.equal(await nodeOf(own, { env }), 'replica0');
  });

  it('exit quietly when stdout is closed', async () => {
    const client = cluster.client('replica0');
    const bytes = Buffer.alloc(100_000, 1);
    for (let key = 0; key < 16; key++) await client.put(key, { kind: 'bytes', bytes });
    const entries = new CliProcess(['entries', '-s', cluster.address('replica0')]);
    entries.closeOutput();
    const { code } = await entries.exited;
    assert.equal(code, 0, entries.stderr);
    assert.equal(entries.stderr, '');
  });

  it('exit with 5 for a write with unknown outcome, and 3 once the replicas are marked down', async () => {
    // Both other replicas of key 7 are paused, so the write is sent but never acknowledged. The
    // attempt is inconclusive if they are marked down before the command starts.
    const put = ['put', '7', 'x', '-c', 'TWO', '--timeout', '500ms'];
    let { code, stderr } = { code: 3, stderr: '' } as { code: number | null; stderr: string };
    for (let tries = 0; code === 3 && tries < 5; tries++) {
      for (const name of ['replica1', 'replica2']) {
        cluster.resume(name);
        await cluster.untilSeen('replica0', name, 'up');
      }
      for (const name of ['replica1', 'replica2']) cluster.pause(name);
      ({ code, stderr } = await run('replica0', put));
    }
    assert.equal(code, 5, stderr);
    assert.match(stderr, /may have been applied/);
    await cluster.untilSeen('replica0', 'replica1', 'down');
    await cluster.untilSeen('replica0', 'replica2', 'down');
    const later = await run('replica0', ['put', '7', 'x']);
    assert.equal(later.code, 3, later.stderr);
    assert.match(later.stderr, /NOT_ENOUGH_REPLICAS/);
    cluster.resume('replica1');
    cluster.resume('replica2');
  });
});

describe('a node', () => {
  const folder = temporaryFolder();
  const started: CliProcess[] = [];
  after(async () => {
    await Promise.all(started.map((each) => each.kill()));
    folder.remove();
  });
  const start = async (words: readonly string[]) => {
    const node = new CliProcess(words);
    started.push(node);
    return node;
  };

  it('drains and exits with 0 on SIGTERM', async () => {
    const [port = 0] = await freePorts(1);
    const replicasFile = writeReplicas(folder.path, [port]);
    const node = await startNode({ name: 'replica0', port, replicasFile });
    started.push(node);
    const [first] = node.stderr.split('\n');
    assert.equal((JSON.parse(first ?? '') as { node: string }).node, 'replica0');
    assert.match(node.stderr, /storage is in memory/);
    node.signal('SIGTERM');
    assert.deepEqual(await node.exited, { code: 0, signal: null });
    assert.equal(node.stdout, '');
  });

  // A node reads its open file limit from /proc.
  it('exits with 2 when the open file limit is too low', { skip: skipWithoutLinux }, () => {
    const bin = fileURLToPath(new URL('../../../../bin/quorate.js', import.meta.url));
    for (const max of [30, 64, 100]) {
      const replica = `"${process.execPath}" "${bin}" replica a 9 replicas.txt BOTH`;
      const limited = `ulimit -n ${max} && exec ${replica}`;
      const { stderr, status } = spawnSync('sh', ['-c', limited], { encoding: 'utf8' });
      assert.equal(status, 2, stderr);
      assert.match(stderr, /^quorate: the open file limit is .*ulimit -n 4096.*\n$/);
    }
  });

  it('exits with 2 when its port is in use', async () => {
    const [port = 0] = await freePorts(1);
    const replicasFile = writeReplicas(folder.path, [port]);
    started.push(await startNode({ name: 'replica0', port, replicasFile }));
    const second = await start(['replica', 'replica0', String(port), replicasFile, 'BOTH']);
    assert.equal((await second.exited).code, 2);
    assert.match(
      second.stderr,
      new RegExp(`quorate: cannot listen on 127\\.0\\.0\\.1:${port}.*Stop`),
    );
  });

  it('names file and line of a broken replicas file', async () => {
    const path = join(folder.path, 'broken.txt');
    writeFileSync(path, '# nodes\nreplica0 127.0.0.1 9090\nreplica1 127.0.0.1 zero\n');
    for (const words of [
      ['replica', 'replica0', '9090', path, 'both'],
      ['cluster', '--replicas', path],
    ]) {
      const { code, stderr } = await runCli(words);
      assert.equal(code, 2);
      assert.equal(
        stderr,
        `quorate: ${path}:3: "zero" is not a port; use a number from 1 to 65535.\n`,
      );
    }
  });

  it('rejects unrecognized arguments', async () => {
    const [port = 0] = await freePorts(1);
    const path = writeReplicas(folder.path, [port]);
    const wrong: readonly (readonly [readonly string[], RegExp])[] = [
      [['replica9', String(port), path, 'BOTH'], /no node named "replica9"/],
      [['replica0', 'x', path, 'BOTH'], /"x" is not a port/],
      [
        ['replica0', String(port), 'missing.txt', 'BOTH'],
        /cannot read the replicas file missing\.txt/,
      ],
      [['replica0', String(port), path, 'SOME'], /READ-REPAIR, HINTED-HANDOFF, BOTH, NONE/],
      [
        ['replica0', String(port), path, 'BOTH', '--datadir', 'x'],
        /--datadir is not a flag\. Did you mean --data-dir/,
      ],
      [['replica0', String(port), path, 'BOTH', '--partitoner', 'hash'], /--partitioner\?/],
      [['replica0', String(port), path, 'BOTH', '--replication-factor', '0'], /from 1 to 256/],
      [['replica0', String(port), path, 'BOTH', '--startup-window', '30d'], /1d is the maximum/],
    ];
    for (const [words, sentence] of wrong) {
      const { code, stderr } = await runCli(['replica', ...words]);
      assert.equal(code, 2, words.join(' '));
      assert.match(stderr, sentence);
    }
  });

  it('exits with 2 when its peers list the replicas in a different order', async () => {
    const [first = 0, second = 0] = await freePorts(2);
    const one = writeReplicas(folder.path, [first, second]);
    // The cluster must exist: of two new nodes that refuse each other, either may exit first.
    const [member, replaced] = await Promise.all([
      startNode({ name: 'replica0', port: first, replicasFile: one }),
      startNode({ name: 'replica1', port: second, replicasFile: one }),
    ]);
    started.push(member);
    await replaced.kill();
    const other = join(folder.path, 'other.txt');
    writeFileSync(other, `replica1 127.0.0.1 ${second}\nreplica0 127.0.0.1 ${first}\n`);
    const node = await start(['replica', 'replica1', String(second), other, 'BOTH']);
    assert.equal((await node.exited).code, 2, node.stderr);
    assert.match(node.stderr, /^quorate: the rings differ/m);
    assert.equal(member.exit, undefined, member.stderr);
  });

  it('warns if its listen address differs from the replicas file', async () => {
    const [port = 0, elsewhere = 0] = await freePorts(2);
    const replicasFile = writeReplicas(folder.path, [port]);
    const node = await startNode({ name: 'replica0', port: elsewhere, replicasFile });
    started.push(node);
    assert.match(node.stderr, /not listening at the address/);
    assert.equal((await runCli(['ping', '-s', `127.0.0.1:${elsewhere}`])).code, 0);
  });

  it('has a clock that tests can set', async () => {
    const [port = 0] = await freePorts(1);
    const replicasFile = writeReplicas(folder.path, [port]);
    const clockFile = join(folder.path, 'offset');
    const env = { QUORATE_TEST_CLOCK_OFFSET_FILE: clockFile };
    const node = await startNode({ name: 'replica0', port, replicasFile, env });
    started.push(node);
    const yearMs = 365 * 86_400_000;
    writeFileSync(clockFile, String(yearMs));
    await until('the clock is set', async () => {
      const words = ['put', '1', 'x', '-o', 'json', '-s', `127.0.0.1:${port}`];
      const { stdout } = await runCli(words);
      const { writeTime } = JSON.parse(stdout) as { writeTime: string };
      return Date.parse(writeTime) - Date.now() > yearMs / 2;
    });
  });
});
