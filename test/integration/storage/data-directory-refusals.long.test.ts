/** A node rejects a bad data directory with a one-line error and exit code 2. */
import assert from 'node:assert/strict';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import {
  CliProcess,
  freePorts,
  runCli,
  temporaryFolder,
  writeReplicas,
} from '../../support/processes.ts';

describe('quorate replica with a data directory', () => {
  const { path: folder, remove } = temporaryFolder();
  const directory = join(folder, 'data');
  const started: CliProcess[] = [];
  let replicasFile = '';
  let ports: readonly number[] = [];
  after(async () => {
    await Promise.all(started.map((node) => node.kill()));
    remove();
  });

  function start(flags: readonly string[], name = 'replica0'): CliProcess {
    const port = String(ports[Number(name.at(-1))]);
    const node = new CliProcess(['replica', name, port, replicasFile, 'NONE', ...flags]);
    started.push(node);
    return node;
  }

  async function ready(flags: readonly string[], name?: string): Promise<CliProcess> {
    const node = start(flags, name);
    await node.until('ready', () => node.isReady);
    return node;
  }

  async function refuses(flags: readonly string[], sentence: RegExp, name?: string): Promise<void> {
    const node = start(flags, name);
    const { code } = await node.exited;
    assert.equal(code, 2, node.stderr);
    assert.match(node.stderr, /^quorate: .*\n$/, 'one sentence');
    assert.match(node.stderr, sentence);
  }

  it('rejects data that it cannot verify as its own, and restarts after kill -9', async () => {
    ports = await freePorts(2);
    replicasFile = writeReplicas(folder, ports);
    const flags = ['--data-dir', directory];
    const otherFlags = ['--data-dir', join(folder, 'other')];
    const [node, other] = await Promise.all([ready(flags), ready(otherFlags, 'replica1')]);
    await other.kill();
    assert.match(node.stderr, /storage is durable/);
    await refuses(flags, /is in use by process \d+ \(node \w+ on .*\): stop that process first/);
    await node.kill();
    const next = await ready(flags);
    next.signal('SIGTERM');
    assert.equal((await next.exited).code, 0, next.stderr);

    await refuses(flags, /holds the data of node replica0 .* not of node replica1/, 'replica1');
    await refuses([...flags, '--cluster-name', 'b'], /not of node replica0 of cluster b/);
    await refuses([...flags, '--in-memory'], /are mutually exclusive/);
    await refuses(['--rebuild', '--in-memory'], /nothing in memory to rebuild/);
    truncateSync(join(directory, 'data.mdb'), 20_000);
    await refuses(flags, /data\.mdb is truncated.*--rebuild/);
    truncateSync(join(directory, 'data.mdb'));
    await refuses(flags, /data\.mdb is missing or empty.*--rebuild/);
    rmSync(join(directory, 'state'));
    await refuses(flags, /data\.mdb is missing or empty.*--rebuild/);

    // The node must learn the cluster id from its peers.
    const rebuilding = start([...flags, '--rebuild']);
    const waits = () =>
      rebuilding.stderr.includes(
        'has not joined a cluster and serves no requests: waiting for replica1',
      );
    await rebuilding.until('waiting', waits);
    assert.equal(rebuilding.isReady, false);
    await ready(otherFlags, 'replica1');
    await rebuilding.until('ready', () => rebuilding.isReady);
    assert.match(rebuilding.stderr, /rebuilding: reads are disabled/);
    assert.ok(readdirSync(directory).some((name) => name.startsWith('discarded-')));
    await rebuilding.kill();
  });

  it('keeps its original partitioner, even across a rebuild', async () => {
    ports = await freePorts(1);
    replicasFile = writeReplicas(folder, ports);
    const flags = ['--data-dir', join(folder, 'placed')];
    const partitionerOf = async () => {
      const { stdout } = await runCli(['status', '-s', `127.0.0.1:${ports[0]}`, '-o', 'json']);
      return JSON.parse(stdout).partitioner;
    };
    const first = await ready(flags);
    assert.equal(await partitionerOf(), 'hash', 'that of a new cluster');
    await first.kill();
    // No keys are stored yet, so the partitioner can still be corrected.
    const second = await ready([...flags, '--partitioner', 'byte-ordered']);
    await runCli(['put', 'user:1', 'x', '-s', `127.0.0.1:${ports[0]}`]);
    await second.kill();
    await refuses(
      [...flags, '--partitioner', 'hash'],
      /placed with --partitioner byte-ordered, not hash, and a cluster cannot switch partitioners: omit the flag/,
    );
    for (const more of [[], ['--rebuild']]) {
      const next = await ready([...flags, ...more]);
      assert.equal(await partitionerOf(), 'byte-ordered');
      await next.kill();
    }
  });

  it('stops a node that lost its data as soon as a peer detects the loss', async () => {
    ports = await freePorts(2);
    replicasFile = writeReplicas(folder, ports);
    const flagsOf = (name: string) => ['--data-dir', join(folder, 'known', name)];
    const nodes = await Promise.all(
      ['replica0', 'replica1'].map((name) => ready(flagsOf(name), name)),
    );
    for (const node of nodes) await node.until('met', () => node.stderr.includes('peer is live'));
    for (const node of nodes) await node.kill();
    // The same applies to a node accidentally started in memory.
    for (const flags of [flagsOf('new'), ['--in-memory']]) {
      const lost = start(flags);
      const knowing = await ready(flagsOf('replica1'), 'replica1');
      assert.equal((await lost.exited).code, 2, lost.stderr);
      assert.match(
        lost.stderr,
        /quorate: replica0 (started without the|has a different) data directory.*--rebuild/,
      );
      await knowing.kill();
    }
  });

  it('suggests fixing permissions, not rebuilding, for an unreadable file', async (context) => {
    // File permissions do not apply to root.
    const user = process.getuid?.() === 0 ? 65_534 : undefined;
    const { code } = await runCli(['--version'], { user, cwd: '/' });
    if (code !== 0) return context.skip('needs a checkout that other users can read');
    const own = temporaryFolder();
    context.after(own.remove);
    const [port = 0] = await freePorts(1);
    const replicas = writeReplicas(own.path, [port]);
    if (user !== undefined) for (const path of [own.path, replicas]) chownSync(path, user, user);
    const words = ['replica', 'replica0', String(port), replicas, 'NONE'];
    const data = join(own.path, 'data');
    const startAs = () => {
      const node = new CliProcess([...words, '--data-dir', data], { user, cwd: own.path });
      started.push(node);
      return node;
    };
    const first = startAs();
    await first.until('ready', () => first.isReady);
    await first.kill();
    for (const name of ['data.mdb', 'data.mdb-lock', 'state', 'ring']) {
      const { mode } = statSync(join(data, name));
      chmodSync(join(data, name), 0);
      const refused = startAs();
      assert.equal((await refused.exited).code, 2, refused.stderr);
      assert.match(refused.stderr, new RegExp(`^quorate: .*: make ${name} readable .*\n$`));
      assert.doesNotMatch(refused.stderr, /--rebuild/);
      chmodSync(join(data, name), mode);
    }
    const last = startAs();
    await last.until('ready', () => last.isReady);
  });

  it('rejects the directory of another program and an unusable path', async () => {
    const photos = join(folder, 'photos');
    mkdirSync(photos);
    writeFileSync(join(photos, 'holiday.jpg'), '');
    await refuses(['--data-dir', photos], /contains "holiday\.jpg": pass a new or empty directory/);
    const below = join(photos, 'holiday.jpg', 'data');
    await refuses(['--data-dir', below], /cannot be used as a data directory \(ENOTDIR/);
    assert.ok(!existsSync(below));
  });
});
