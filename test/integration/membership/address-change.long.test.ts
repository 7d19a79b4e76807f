/** "Change the address of a node" and "Move to another ZooKeeper", on real processes. */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { QuorateClient } from '../../../src/client/quorate-client.ts';
import {
  MovableCluster,
  type MovableClusterOptions,
} from '../../support/cluster/movable-cluster.ts';
import { skipUnlessLong } from '../../support/long-suite.ts';
import { until } from '../../support/processes.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';
import { skipWithoutZookeeper, startZookeeper } from '../../support/zookeeper/zookeeper.ts';

const value = { kind: 'text', text: 'x' } as const;
const skipLongZookeeper = skipUnlessLong || skipWithoutZookeeper();

async function started(test: TestContext, options: MovableClusterOptions): Promise<MovableCluster> {
  const cluster = await MovableCluster.prepare(options);
  test.after(() => cluster.stop());
  await cluster.start();
  return cluster;
}

/** Starts a ZooKeeper, and returns the flag that selects it. */
async function zookeeperFlag(test: TestContext): Promise<string> {
  const zookeeper = (await startZookeeper()) ?? assert.fail();
  test.after(() => zookeeper.stop());
  return `--zookeeper=${zookeeper.address}/quorate`;
}

/** Runs `work` while QUORUM calls go through `nodes`, and checks that none of them fails. */
async function underLoad(
  cluster: MovableCluster,
  nodes: readonly string[],
  work: () => Promise<void>,
): Promise<void> {
  const failures: string[] = [];
  let isOver = false;
  let calls = 0;
  const options = { consistency: 'QUORUM', timeoutMs: 10_000 } as const;
  const loads = nodes.map((node) =>
    cluster.call(node, async (client) => {
      for (; !isOver; calls++) {
        try {
          const text = String(calls);
          await client.put(node, { kind: 'text', text }, options);
          assert.deepEqual((await client.get(node, options)).value, { kind: 'text', text });
        } catch (error: unknown) {
          failures.push(`${node}: ${QuorateError.from(error).message}`);
        }
        await sleep(10);
      }
    }),
  );
  try {
    await work();
  } finally {
    isOver = true;
    await Promise.all(loads);
  }
  assert.deepEqual(failures, []);
  assert.ok(calls > 10, `only ${calls} calls`);
}

/** Moves every node in turn, and then restarts them at their new addresses. */
async function checkMoves(cluster: MovableCluster, announces: boolean): Promise<void> {
  const { names } = cluster;
  const typed = await QuorateClient.connect(`quorate://${cluster.address('replica0')}`, {
    ...cluster.credentials,
    timeoutMs: 20_000,
  });
  try {
    await typed.put('greeting', 'hello', { consistency: 'ALL' });
    for (const node of names) {
      const others = names.filter((name) => name !== node);
      await underLoad(cluster, others, async () => {
        await cluster.stopNode(node);
        cluster.setHost(node, '127.0.0.2');
        const flags = ['--host=127.0.0.2', `--join=${cluster.address(others.at(-1) ?? '')}`];
        await cluster.restart(node, ...(announces ? flags : []));
        await cluster.untilConnected();
      });
    }
    assert.equal(await typed.get('greeting'), 'hello');
  } finally {
    await typed.close();
  }
  await Promise.all(names.map((node) => cluster.node(node).kill()));
  await Promise.all([...names].reverse().map((node) => cluster.restart(node)));
  await cluster.untilConnected();
  await cluster.call('replica0', (client) => client.put('key', value, { consistency: 'ALL' }));
}

describe('nodes that change their address in turn', { skip: skipWithoutLinux }, () => {
  it('fail no QUORUM call at the others, and a typed client follows', async (test) => {
    await checkMoves(await started(test, { founders: 3 }), false);
  });

  it('do so with TLS', { skip: skipUnlessLong }, async (test) => {
    await checkMoves(await started(test, { founders: 3, hasTls: true }), false);
  });

  it('do so with ZooKeeper, and register there', { skip: skipLongZookeeper }, async (test) => {
    const flag = await zookeeperFlag(test);
    const cluster = await started(test, { founders: 3, args: [flag] });
    await checkMoves(cluster, false);
    const typed = await QuorateClient.connect(flag.replace('--zookeeper=', 'zookeeper://'));
    test.after(() => typed.close());
    assert.equal(await typed.get('greeting'), 'hello');
  });

  it('do so if most joined later, with ZooKeeper and TLS', {
    skip: skipLongZookeeper,
  }, async (test) => {
    const args = [await zookeeperFlag(test)];
    await checkMoves(await started(test, { founders: 1, joiners: 2, hasTls: true, args }), true);
  });

  it('tell a later node the new address of a founder', { skip: skipUnlessLong }, async (test) => {
    const cluster = await started(test, { founders: 2, joiners: 1 });
    await cluster.node('replica1').kill();
    cluster.setHost('replica1', '127.0.0.2');
    await cluster.restart('replica1', `--join=${cluster.address('replica0')}`);
    await cluster.untilConnected();
  });

  it('reconnect if a majority needs the node that moves', {
    skip: skipUnlessLong,
  }, async (test) => {
    const cluster = await started(test, { founders: 1, joiners: 1 });
    for (const [node, seed] of [
      ['replica1', 'replica0'],
      ['replica0', 'replica1'],
    ] as const) {
      const { ringEpoch } = await cluster.describe(seed);
      await cluster.stopNode(node);
      cluster.setHost(node, '127.0.0.2');
      await cluster.restart(node, '--host=127.0.0.2', `--join=${cluster.address(seed)}`);
      await until(
        'the ring has the address',
        async () => (await cluster.describe(node)).ringEpoch > ringEpoch,
      );
    }
    await Promise.all(cluster.names.map((node) => cluster.stopNode(node)));
    await Promise.all(cluster.names.map((node) => cluster.restart(node)));
    await cluster.untilConnected();
  });
});

it('status names the address that a moved node lacks in a stale replicas file', {
  skip: skipWithoutLinux || skipUnlessLong,
}, async (test) => {
  const cluster = await started(test, { founders: 2 });
  await cluster.stopNode('replica1');
  await cluster.restart('replica1', '--host=127.0.0.2');
  const expected =
    /replica0 cannot connect to replica1 at 127.0.0.1:\d+: .* replica1 is running.* update the replicas file of replica0/;
  await until(
    'replica0 warns',
    async () => expected.test((await cluster.describe('replica0')).warnings.join()),
    20_000,
  );
  assert.match(
    (await cluster.describe('replica0')).nodes[1]?.remedy ?? '',
    /^replica1 is running, but/,
  );
  cluster.setHost('replica1', '127.0.0.2');
  await cluster.untilConnected();
  // The warnings of replica1 arrive with its heartbeats, so they can outlast their cause by one.
  await until(
    'the warnings clear',
    async () => (await cluster.describe('replica0')).warnings.length === 0,
    5_000,
  );
});

describe('a clone of a running node', { skip: skipWithoutLinux }, () => {
  it('is refused although the replicas file has its address, also after the original stops', async (test) => {
    const cluster = await started(test, { founders: 2 });
    cluster.copy('replica1');
    cluster.setHost('replica1', '127.0.0.2');
    const clone = cluster.startClone('replica1');
    await clone.until('it exits', () => clone.exit !== undefined);
    assert.match(clone.stderr, /claims to be replica1, but a different process is listening/);
    await cluster.call('replica0', (client) => client.put('key', value, { consistency: 'ALL' }));

    await cluster.stopNode('replica1');
    const later = cluster.startClone('replica1');
    await later.until('it exits or serves', () => later.exit !== undefined || later.isReady);
    assert.match(later.stderr, /replica1 has an old copy of its data directory/);
  });

  it('is refused if one peer follows the file and another still reaches the original', async (test) => {
    const cluster = await started(test, { founders: 3 });
    cluster.copy('replica2');
    cluster.setHost('replica2', '127.0.0.2');
    await cluster.stopNode('replica0');
    await cluster.restart('replica0');
    const clone = cluster.startClone('replica2');
    await clone.until('it exits or serves', () => clone.exit !== undefined || clone.isReady);
    assert.match(clone.stderr, /replica1 was contacted by a process that claims to be replica2/);
    assert.equal(clone.isReady, false);
  });

  it('stays refused after a seed has turned it away', { skip: skipUnlessLong }, async (test) => {
    const cluster = await started(test, { founders: 1, joiners: 1 });
    const flags = ['--host=127.0.0.2', `--join=${cluster.address('replica0')}`];
    cluster.copy('replica1');
    const clone = cluster.startClone('replica1', ...flags);
    await clone.until('it exits', () => clone.exit !== undefined);
    assert.match(clone.stderr, /a node named replica1 already exists/);
    await sleep(2_000);
    await cluster.stopNode('replica1');
    const { ringEpoch } = await cluster.describe('replica0');
    const later = cluster.startClone('replica1', ...flags);
    await later.until('it exits or serves', () => later.exit !== undefined || later.isReady);
    assert.match(later.stderr, /replica1 has an old copy of its data directory/);
    assert.equal((await cluster.describe('replica0')).ringEpoch, ringEpoch);
  });

  it('leaves the ring alone if only the file has its address', {
    skip: skipUnlessLong,
  }, async (test) => {
    const cluster = await started(test, { founders: 2, joiners: 1 });
    const { ringEpoch } = await cluster.describe('replica0');
    cluster.copy('replica1');
    cluster.setHost('replica1', '127.0.0.2');
    const clone = cluster.startClone('replica1', `--join=${cluster.address('replica0')}`);
    await clone.until('it exits', () => clone.exit !== undefined);
    assert.match(clone.stderr, /a node named replica1 already exists/);
    assert.equal((await cluster.describe('replica0')).ringEpoch, ringEpoch);
  });

  it('never takes its registration', { skip: skipLongZookeeper }, async (test) => {
    const cluster = await started(test, { founders: 3, args: [await zookeeperFlag(test)] });
    cluster.copy('replica1');
    // Like a clone with a wildcard host, this one has the listed address in its registration.
    const clone = cluster.startClone('replica1', '--host=127.0.0.2');
    await clone.until('it exits', () => clone.exit !== undefined);
    assert.match(clone.stderr, /claims to be replica1/);
    assert.doesNotMatch(clone.stderr, /registered in ZooKeeper/);
    assert.doesNotMatch(cluster.node('replica1').stderr, /another process is registered/);
  });
});

it('status warns until a move to another ZooKeeper is complete', {
  skip: skipLongZookeeper,
}, async (test) => {
  const [from, to] = await Promise.all([zookeeperFlag(test), zookeeperFlag(test)]);
  const cluster = await MovableCluster.prepare({ founders: 3 });
  test.after(() => cluster.stop());
  await Promise.all(cluster.names.map((node) => cluster.restart(node, from)));
  await cluster.untilConnected();
  for (const node of cluster.names) {
    await underLoad(
      cluster,
      cluster.names.filter((name) => name !== node),
      async () => {
        await cluster.stopNode(node);
        await cluster.restart(node, to);
        await cluster.untilConnected();
      },
    );
    const expected =
      node === 'replica2'
        ? /^$/
        : /running but not registered in ZooKeeper at .*replica2; give every node the same/;
    for (const observer of cluster.names) {
      const isShown = async () => expected.test((await cluster.describe(observer)).warnings.join());
      await until(`${observer} shows ${expected}`, isShown, 20_000);
    }
  }
});
