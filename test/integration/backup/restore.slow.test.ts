/** Snapshot restores: of a cluster in which most nodes joined later, and with a snapshot missing. */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { QuorateClient, QuorateError } from '../../../src/client/index.ts';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import {
  CliProcess,
  freePorts,
  type ProcessCluster,
  runCli,
  startCluster,
  temporaryFolder,
  until,
  writeReplicas,
} from '../../support/processes.ts';
import {
  deleteRoot,
  skipWithoutZookeeper,
  startZookeeper,
} from '../../support/zookeeper/zookeeper.ts';

describe('a restored cluster', () => {
  const folder = temporaryFolder();
  const indexes = [0, 1, 2];
  const nodes: CliProcess[] = [];
  let ports: readonly number[];
  let client: QuorateClient;
  const address = (index: number) => `127.0.0.1:${ports[index]}`;
  const directory = (name: string, index: number) => join(folder.path, `${name}${index}`);
  const stop = () => Promise.all(nodes.splice(0).map((node) => node.kill()));
  const lockToken = () => client.lock('job', ({ token }) => token);

  function start(data: string, index: number, ...flags: readonly string[]): Promise<void> {
    const origin =
      index === 0 ? writeReplicas(folder.path, ports.slice(0, 1)) : `--join=${address(index - 1)}`;
    const words = [
      `replica${index}`,
      `${ports[index]}`,
      origin,
      `--data-dir=${directory(data, index)}`,
    ];
    const node = new CliProcess(['replica', ...words, ...flags]);
    nodes.push(node);
    return node.until(`replica${index} is ready`, () => node.isReady, 60_000);
  }

  async function restore(data: string): Promise<void> {
    await stop();
    for (const index of indexes)
      cpSync(directory('snapshot', index), directory(data, index), { recursive: true });
    await Promise.all(indexes.map((index) => start(data, index, '--restore')));
  }

  before(async () => {
    ports = await freePorts(3);
    for (const index of indexes) await start('original', index);
    client = await QuorateClient.connect(`quorate://${address(0)}`, { timeoutMs: 20_000 });
    await client.put('config:changed', 'before');
    await client.put('config:deleted', 'before');
    for (const index of indexes) {
      const { code, stderr } = await runCli([
        'snapshot',
        directory('snapshot', index),
        '-s',
        address(index),
      ]);
      assert.equal(code, 0, stderr);
    }
  });
  after(async () => {
    await client?.close();
    await stop();
    folder.remove();
  });

  it('rolls connected clients back, but not their fencing tokens', async () => {
    await client.put('config:changed', 'after');
    await client.delete('config:deleted');
    await client.put('config:added', 'after');
    const mirror = client.mirror('config:');
    await mirror.ready;
    await lockToken();
    const token = await lockToken();
    await restore('same');
    await until('the mirror has resynchronized', () => mirror.get('config:added') === undefined);
    assert.deepEqual(Object.fromEntries(mirror), {
      'config:changed': 'before',
      'config:deleted': 'before',
    });
    assert.ok((await lockToken()) > token);
  });

  it('serves at new addresses', async () => {
    ports = await freePorts(3);
    await restore('moved');
    for (const index of indexes) {
      const node = new NodeClient(address(index), { timeoutMs: 20_000 });
      const [cluster, { value }] = await Promise.all([
        node.describeCluster(),
        node.get('config:changed'),
      ]).finally(() => node.close());
      assert.deepEqual(
        cluster.nodes.map(({ port }) => port),
        ports,
      );
      assert.deepEqual(value, { kind: 'text', text: 'before' });
    }
  });
});

describe('a restore with one snapshot missing', { concurrency: true }, () => {
  const timeoutMs = 20_000;
  const rebuiltMsMax = 120_000;
  const done = { kind: 'text', text: 'done' } as const;
  const jobs = Array.from({ length: 8 }, (_, index) => `job:${index}`);
  const snapshotOf = (cluster: ProcessCluster, name: string) =>
    join(cluster.folder.path, `snapshot-${name}`);

  /** Sends a request until the node serves it, as a client that waits for the restore does. */
  async function served<Result>(
    cluster: ProcessCluster,
    name: string,
    request: (client: NodeClient) => Promise<Result>,
  ): Promise<Result> {
    const results: Result[] = [];
    const isServed = async () => {
      // A new connection avoids the reconnect backoff, so the request arrives as early as possible.
      const client = new NodeClient(cluster.address(name), { timeoutMs });
      try {
        results.push(await request(client));
      } catch (error: unknown) {
        if (!(error instanceof QuorateError)) throw error;
      } finally {
        client.close();
      }
      return results.length > 0;
    };
    await until(`${name} serves a request`, isServed, rebuiltMsMax);
    return results[0] as Result;
  }

  /** Acquires and releases a lock. @returns its fencing token. */
  async function fencingToken(cluster: ProcessCluster, name: string): Promise<string> {
    const acquired = await served(cluster, name, (client) => client.putIf('lock', done, undefined));
    // An earlier attempt with an unknown outcome may hold the lock.
    const { version } = acquired.applied ? acquired : acquired.current;
    await served(cluster, name, (client) => client.deleteIf('lock', version));
    return version;
  }

  /** Snapshots replica0 and replica1. Of these, only replica0 has the jobs. */
  async function writeJobsAndSnapshot(cluster: ProcessCluster): Promise<void> {
    await cluster.stopNode('replica1');
    const client = cluster.client('replica2', { timeoutMs });
    for (const job of jobs) assert.ok((await client.putIf(job, done, undefined)).applied);
    // Reads repair the jobs, so only a key that is never read shows that the rebuild copied data.
    await client.put('unread', done);
    // replica2 holds the hints for replica1.
    await cluster.stopNode('replica2');
    await cluster.restart('replica1');
    for (const name of ['replica1', 'replica0']) {
      const words = ['snapshot', snapshotOf(cluster, name), '-s', cluster.address(name)];
      const { code, stderr } = await runCli(words);
      assert.equal(code, 0, stderr);
    }
  }

  async function checkRestore(cluster: ProcessCluster, root?: string): Promise<void> {
    const { names } = cluster;
    await writeJobsAndSnapshot(cluster);
    // A forced release gives later tokens the current time, which no snapshot knows.
    await served(cluster, 'replica0', (client) => client.delete('lock'));
    const highest = await fencingToken(cluster, 'replica0');
    await Promise.all(names.map((name) => cluster.kill(name)));
    if (root !== undefined) await deleteRoot(root);
    for (const name of names) {
      const directory = cluster.directory(name);
      rmSync(directory, { recursive: true });
      if (name === 'replica2') mkdirSync(directory);
      else cpSync(snapshotOf(cluster, name), directory, { recursive: true });
    }
    const readJobs = (name: string) =>
      Promise.all(jobs.map((job) => served(cluster, name, (client) => client.get(job))));
    const [first, ...early] = await Promise.all([
      fencingToken(cluster, 'replica2'),
      readJobs('replica1'),
      readJobs('replica2'),
      ...names.map((name) => cluster.restart(name, '--restore').then(() => [])),
    ]);
    for (const { value } of early.flat()) assert.deepEqual(value, done);
    assert.ok(first > highest, `${first} follows ${highest}`);
    const isRebuilt = async () =>
      (await served(cluster, 'replica2', (client) => client.describeCluster())).rebuild ===
      undefined;
    await until('replica2 is rebuilt', isRebuilt, rebuiltMsMax);
    const stored: unknown[] = [];
    for await (const { key } of cluster.client('replica2').listEntries()) stored.push(key);
    assert.ok(stored.includes('unread'), `replica2 has only ${stored}`);
    await cluster.kill('replica0');
    for (const { value } of await readJobs('replica2')) assert.deepEqual(value, done);
    assert.ok((await fencingToken(cluster, 'replica1')) > first);
  }

  it('keeps acknowledged keys and raises fencing tokens', async (t) => {
    const cluster = await startCluster({ nodes: 3, isDurable: true });
    t.after(() => cluster.stop());
    await checkRestore(cluster);
  });

  const skip = skipWithoutZookeeper();
  it('keeps acknowledged keys and raises fencing tokens with ZooKeeper', { skip }, async () => {
    const zookeeper = await startZookeeper();
    let cluster: ProcessCluster | undefined;
    try {
      const args = ['--zookeeper', `${zookeeper?.address}/restore`];
      cluster = await startCluster({ nodes: 3, isDurable: true, args });
      await checkRestore(cluster, args[1]);
    } finally {
      await cluster?.stop();
      await zookeeper?.stop();
    }
  });
});
