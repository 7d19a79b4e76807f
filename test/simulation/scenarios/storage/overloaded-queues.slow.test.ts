/** Writes expire in the disk queue of a node whose disk completes each commit in under a second. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import type { QuorateError } from '../../../../src/base/quorate-error.ts';
import { ReadinessProbe } from '../../../../src/server/status/monitors/readiness-probe.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';
import { statusOf } from '../../../support/simulated-connection.ts';
import { ScaledCapacity } from '../../simulator/scaled-capacity.ts';

const valueBytes = 30_000;

async function start(nodes: number, slow: readonly string[]) {
  const capacity = new ScaledCapacity();
  capacity.limitDiskQueue(128, false);
  const options = { nodes, isDurable: true, isAudited: true, capacity: capacity.limits };
  const cluster = await SimulatedCluster.start(options);
  for (const node of slow) cluster.disk(node).fileSystem.bytesPerSecond = 1_000_000;
  let count = 0;
  const put = (node: string, timeoutMs: number) => {
    const key = encodeText(`key${count++}`);
    const request = { key, level: 'QUORUM', timeoutMs, isExplained: false } as const;
    const value = textValue(`${count}`.padEnd(valueBytes));
    return cluster
      .engine(node)
      .parts.coordinator.write({ ...request, value })
      .then(
        () => ({ key, error: undefined }),
        (error: QuorateError) => ({ key, error }),
      );
  };
  /** Writes three times as much as a slow disk stores, for 20 s. */
  const overload = async (
    nodes: readonly string[],
    timeoutMs: number,
    onSecond?: () => unknown,
  ) => {
    const puts = [];
    for (let index = 0; index < 2_000; index++) {
      puts.push(put(nodes[index % nodes.length] ?? '', timeoutMs));
      await cluster.time.advance(10);
      if (index % 100 === 99) await onSecond?.();
    }
    return cluster.time.settle(Promise.all(puts));
  };
  const warnings = async (node: string) =>
    (await cluster.time.settle(statusOf(cluster, node))).warnings.join();
  return { cluster, put, overload, warnings };
}

/** Makes three puts reach their deadlines in the queue of their coordinator, which then queues its hints. */
async function expireInOwnQueue(nodes: number) {
  const { cluster, put } = await start(nodes, ['replica0']);
  const job = Array.from({ length: 6 }, () => put('replica0', 30_000));
  await cluster.time.advance(50);
  cluster.disk('replica0').fileSystem.stall();
  const puts = Array.from({ length: 3 }, (_, index) => put('replica0', 1_000 + 300 * index));
  await cluster.time.advance(2_000);
  cluster.disk('replica0').fileSystem.resume();
  await cluster.time.settle(Promise.all(job));
  await cluster.time.advance(30_000);
  return { cluster, results: await Promise.all(puts) };
}

describe('a put that expires in the disk queue of its coordinator', () => {
  it('does not take effect after it was reported as not applied', async () => {
    const { cluster, results } = await expireInOwnQueue(1);
    const { storage } = cluster.engine('replica0').parts;
    for (const { key, error } of results) {
      assert.ok(error !== undefined);
      assert.ok(error.mayHaveApplied || storage.get(key) === undefined);
    }
  });

  it('ends once, so that the node can leave the ring', async () => {
    const { cluster, results } = await expireInOwnQueue(3);
    assert.ok(results.every(({ error }) => error === undefined));
    assert.ok(cluster.engine('replica0').parts.coordinator.isIdle);
    await cluster.time.settle(cluster.leave('replica1', 'replica0'));
    await cluster.time.until(() => !cluster.ring.nodes.includes('replica0'), 600_000, 1_000);
  });
});

describe('an overloaded disk queue', () => {
  it('fails no put through its node, and warns only until it has caught up', async () => {
    const { cluster, overload, warnings } = await start(3, ['replica2']);
    let warned = 0;
    const results = await overload(['replica2'], 300, async () => {
      if ((await warnings('replica2')).includes('the disk of replica2 cannot keep up')) warned++;
    });
    assert.deepEqual(
      results.flatMap(({ error }) => error?.code ?? []),
      [],
    );
    assert.ok(warned >= 15, `${warned} warnings`);
    await cluster.time.until(() => cluster.owesNothing(), 600_000, 1_000);
    assert.equal(await warnings('replica2'), '');
  });

  it('refuses no write and leaves every node ready if all disks are slow', async () => {
    const nodes = ['replica0', 'replica1', 'replica2'];
    const { cluster, overload } = await start(3, nodes);
    const probes = nodes.map((node) => {
      const { context, parts } = cluster.engine(node);
      return new ReadinessProbe({ ...context, ...parts });
    });
    const results = await overload(nodes, 300, () => {
      for (const probe of probes) assert.equal(probe.check('QUORUM'), undefined);
    });
    assert.ok(results.some(({ error }) => error?.code === 'WRITE_TIMEOUT'));
    assert.ok(results.every(({ error }) => error?.code !== 'NODE_NOT_READY'));
  });

  it('stores the puts of a client with long timeouts while those of another expire', async () => {
    const nodes = ['replica0', 'replica1', 'replica2'];
    const { cluster, put, overload } = await start(3, nodes);
    let isOver = false;
    const failures: string[] = [];
    const job = nodes.map(async (node) => {
      while (!isOver) {
        const { error } = await put(node, 30_000);
        if (error !== undefined) return failures.push(error.code);
      }
      return 0;
    });
    const results = await overload(nodes, 100);
    isOver = true;
    await cluster.time.settle(Promise.all(job));
    assert.ok(results.some(({ error }) => error !== undefined));
    assert.deepEqual(failures, []);
  });
});
