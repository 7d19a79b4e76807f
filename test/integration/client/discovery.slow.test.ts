/** Client discovery and failover with real nodes and a real ZooKeeper. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { LocalZookeeper } from '../../../src/cli/cluster/local-zookeeper.ts';
import { QuorateClient } from '../../../src/client/index.ts';
import {
  CliProcess,
  freePorts,
  type ProcessCluster,
  runCli,
  startCluster,
} from '../../support/processes.ts';
import { skipWithoutZookeeper, startZookeeper } from '../../support/zookeeper/zookeeper.ts';

const skip = skipWithoutZookeeper();

describe('a client with the address of a ZooKeeper', { skip }, () => {
  let zookeeper: LocalZookeeper;
  let cluster: ProcessCluster;
  let target: string;
  const consoles: CliProcess[] = [];

  before(async () => {
    const started = await startZookeeper();
    assert.ok(started !== undefined);
    zookeeper = started;
    target = `${zookeeper.address}/quorate`;
    cluster = await startCluster({ args: ['--zookeeper', target] });
  });

  after(async () => {
    // A console whose test failed still waits for its next line.
    await Promise.all(consoles.map((each) => each.kill()));
    await cluster?.stop();
    await zookeeper?.stop();
  });

  /** A console in a pipe, and the name of its coordinator. */
  async function startConsole() {
    const started = new CliProcess(['console', '--zookeeper', zookeeper.address, '--keep-going']);
    consoles.push(started);
    started.type('ping -o raw');
    const said = () => /^(replica\d)\tready/m.exec(started.stdout)?.[1];
    await started.until('it has a coordinator', () => said() !== undefined);
    return { started, coordinator: said() ?? '' };
  }

  it('discovers a node in every client command', async () => {
    const put = await runCli(['put', '7', 'found', '--zookeeper', target]);
    assert.equal(put.code, 0, put.stderr);
    const ways = [
      ['locate', '7', '--zookeeper', zookeeper.address],
      ['status', '-s', `zookeeper://${target}`],
      ['ring', '--zookeeper', target],
      ['ping', '--zookeeper', target],
      ['hints', '--zookeeper', target],
      ['entries', '--zookeeper', target],
      ['rpc', 'KeyValueService/Get', '{"key": 7}', '--zookeeper', target],
    ];
    const ends = await Promise.all(ways.map((words) => runCli(words)));
    for (const [index, { code, stderr }] of ends.entries()) {
      assert.equal(code, 0, `${ways[index]?.join(' ')}: ${stderr}`);
    }
    const read = await runCli(['get', '7'], { env: { QUORATE_ZOOKEEPER: target } });
    assert.deepEqual([read.code, read.stdout], [0, 'found\n']);
    assert.match((await runCli(['hints', '--zookeeper', target])).stderr, /asking replica\d at /);
  });

  it('connects in the background to a cluster that registers later', async (test) => {
    const root = `${zookeeper.address}/later`;
    await using client = await QuorateClient.connect(`zookeeper://${root}`, {
      connectInBackground: true,
    });
    await assert.rejects(client.get('a', { timeoutMs: 100 }), { code: 'NO_COORDINATOR' });
    const later = await startCluster({ nodes: 1, args: ['--zookeeper', root] });
    test.after(() => later.stop());
    await client.put('a', 1, { timeoutMs: 30_000 });
    assert.equal(await client.get('a'), 1);
  });

  it('discovers nodes with the typed client', async () => {
    await using client = await QuorateClient.connect(`zookeeper://${target}?consistency=all`);
    await client.put('typed', 'found');
    const { value, explanation } = await client.getEntry('typed', { explain: true });
    assert.deepEqual([value, explanation?.received], ['found', 3]);
    const empty = QuorateClient.connect(`zookeeper://${zookeeper.address}/nobody`);
    await assert.rejects(empty, { code: 'NO_COORDINATOR', message: /has no cluster at \/nobody/ });
  });

  it('prefers flags to the environment and rejects conflicting targets', async () => {
    const both = await runCli(['get', '7', '--zookeeper', target, '-s', '127.0.0.1:1']);
    assert.equal(both.code, 2);
    assert.match(
      both.stderr,
      /^quorate: --server and --zookeeper both specify the nodes to connect to: use only one/,
    );
    const env = { QUORATE_SERVER: '127.0.0.1:1' };
    assert.equal((await runCli(['get', '7', '--zookeeper', target], { env })).code, 0);
    const server = cluster.address('replica0');
    const away = { QUORATE_ZOOKEEPER: '127.0.0.1:1' };
    assert.equal((await runCli(['get', '7', '-s', server], { env: away })).code, 0);
    const console = await runCli(['console', server], { env: away, input: 'get 7' });
    assert.deepEqual([console.code, console.stdout], [0, 'found\n']);
  });

  it('exits with 3 and a one-line error when there is no cluster', async () => {
    const [port = 0] = await freePorts(1);
    const away = await runCli(['get', '7', '--zookeeper', `127.0.0.1:${port}`]);
    assert.equal(away.code, 3);
    assert.match(
      away.stderr,
      /^quorate: NO_COORDINATOR: cannot connect to ZooKeeper at \S+: is it running/,
    );
    const elsewhere = ['--zookeeper', `${zookeeper.address}/elsewhere`];
    for (const words of [
      ['get', '7', ...elsewhere],
      ['console', ...elsewhere],
    ]) {
      const { code, stderr } = await runCli(words, { input: 'get 7' });
      assert.equal(code, 3);
      assert.match(stderr, /has no cluster at \/elsewhere: start its nodes/);
    }
  });

  it('keeps the console open when the coordinator is killed and reports it on the next command', async () => {
    const { started, coordinator } = await startConsole();
    started.type('put 8 before');
    await started.until('it is stored', () => started.stdout.includes('stored at'));
    assert.equal(started.stderr, '');
    await cluster.kill(coordinator);
    // Use a read: a write sent before the console detects the failure has an unknown outcome.
    started.type('get 8');
    started.type('put 9 after');
    started.type('get 9');
    await started.until('it has gone on', () =>
      /\nbefore\nstored .*\nafter\n/.test(started.stdout),
    );
    const at = cluster.address(coordinator);
    const moved = new RegExp(
      `^${coordinator} at ${at} cannot be reached \\(.*\\); going through (replica\\d) at \\S+ now\n$`,
    );
    assert.match(started.stderr, moved);
    assert.notEqual(moved.exec(started.stderr)?.[1], coordinator);
    started.closeInput();
    assert.deepEqual(await started.exited, { code: 0, signal: null });
    // The dead node stays registered for a while, so commands must skip it.
    const reads = await Promise.all(
      [1, 2, 3, 4].map(() => runCli(['get', '9', '--zookeeper', target])),
    );
    for (const { code, stdout, stderr } of reads) {
      assert.deepEqual([code, stdout], [0, 'after\n'], stderr);
    }
    await cluster.restart(coordinator);
    await cluster.untilMet();
  });

  it('reports an unknown outcome without retrying when the coordinator stops during a write', async () => {
    const { started, coordinator } = await startConsole();
    cluster.pause(coordinator);
    try {
      started.type('put 10 once');
      await started.until('it is uncertain', () =>
        started.stderr.includes('may have been applied'),
      );
      assert.doesNotMatch(started.stderr, /going through/);
      started.type('get 10');
      await started.until('it has gone on', () => started.stderr.includes('Key does not exist'));
      assert.match(
        started.stderr,
        new RegExp(`${coordinator} at \\S+ could not confirm a write; going`),
      );
    } finally {
      cluster.resume(coordinator);
    }
    started.closeInput();
    assert.equal((await started.exited).code, 5);
  });
});
