/** One counter that is incremented through every node. Its first replica is replica0. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { defaultCapacity } from '../../../../src/base/capacity-limits.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { takeReachedPaths } from '../../../../src/base/rare-paths.ts';
import { formatVersion } from '../../../../src/model/version.ts';
import { nodeFaults } from '../../../support/cluster/node-faults.ts';
import { testSeed } from '../../../support/seed.ts';
import {
  SimulatedCluster,
  type SimulatedClusterOptions,
  textOf,
} from '../../../support/simulated-cluster.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';

const key = 7;
const nodes = ['replica0', 'replica1', 'replica2'];
const handoff = 'cas: ballot passes to another coordinator';

async function start(options: SimulatedClusterOptions = {}) {
  const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, ...options });
  const { time } = cluster;
  const sums = new Set<string>();
  const calls: { node: string; tookMs: number; error?: QuorateError }[] = [];
  const add = async (node: string) => {
    const startMs = time.nowMs;
    const result = await cluster
      .startWriteIf(node, key, { kind: 'add', by: 1n })
      .catch(QuorateError.from);
    const tookMs = time.nowMs - startMs;
    if (result instanceof QuorateError) return void calls.push({ node, tookMs, error: result });
    assert.ok(result.isApplied && result.record.value);
    const sum = textOf(result.record.value);
    assert.ok(!sums.has(sum), `two increments returned ${sum}`);
    sums.add(sum);
    calls.push({ node, tookMs });
  };
  /** Runs one caller for each entry. The caller must advance time. */
  const load = (through: readonly string[], durationMs: number) => {
    const endMs = time.nowMs + durationMs;
    const loop = async (node: string) => {
      while (time.nowMs < endMs) await add(node).then(() => time.sleep(1));
    };
    return through.map(loop);
  };
  takeReachedPaths();
  return { cluster, time, sums, calls, add, load };
}

/** Collects the ballots under which replicas accept two different records for one version. */
function trackConflicts(cluster: SimulatedCluster): readonly string[] {
  const requests = new Map<string, string | undefined>();
  const conflicts: string[] = [];
  for (const node of cluster.names) {
    const { storage } = cluster.engine(node).parts;
    const propose = storage.propose.bind(storage);
    storage.propose = (proposals) => {
      for (const { ballot, record } of proposals) {
        const slot = `${formatVersion(ballot)} ${formatVersion(record.version)}`;
        const id = record.origin?.requestId;
        if ((requests.get(slot) ?? id) !== id) conflicts.push(slot);
        requests.set(slot, id);
      }
      return propose(proposals);
    };
  }
  return conflicts;
}

describe('a counter that every node increments', () => {
  it('passes its ballot between the coordinators, and no call fails', async () => {
    const { cluster, time, sums, calls, load } = await start();
    await time.settle(Promise.all(load([...nodes, ...nodes], 1_000)));
    assert.ok((takeReachedPaths().get(handoff) ?? 0) > 10);
    assert.equal(sums.size, calls.length);
    assert.equal(await cluster.get('replica1', key), `${calls.length}`);
  });

  for (const [first, second] of [
    ['replica0', 'replica1'],
    ['replica0', 'replica2'],
    ['replica1', 'replica2'],
  ] as const) {
    it(`starves neither of two back-to-back callers, through ${first} and ${second}`, async () => {
      for (const fsyncMs of [10, 45]) {
        for (let seed = testSeed; seed < testSeed + 5; seed++) {
          const random = new SeededRandom(seed);
          const flushMs = () => fsyncMs * (1 + random.fraction() / 10);
          const { time, calls, load } = await start({ seed, flushMs });
          const running = load([first], 30 * fsyncMs);
          await time.advance(3 * fsyncMs * random.fraction());
          await time.settle(Promise.all([...running, ...load([second], 30 * fsyncMs)]));
          const starved = calls.filter(({ error, tookMs }) => error || tookMs > 15 * fsyncMs);
          assert.deepEqual(starved, [], `seed ${seed}, fsyncs of ${fsyncMs} ms`);
        }
      }
    });
  }

  it('never has two proposers under one ballot, although writes proceed without the lease', async () => {
    const { cluster, time, add, load } = await start();
    const conflicts = trackConflicts(cluster);
    const writers = ['replica1', 'replica2'];
    // A short deadline ends the wait for the lease, which a slow link to the grantor delays.
    const hurry = (node: string) =>
      cluster.startWriteIf(node, key, { kind: 'add', by: 1n }, { timeoutMs: 80 }).catch(() => {});
    for (let round = 0; round < 5; round++) {
      cluster.network.delayMs = () => 1;
      await time.settle(Promise.all(load([...writers, ...writers], 200)));
      for (const node of writers) await time.settle(add(node));
      await time.advance(10);
      cluster.network.delayMs = (_, to) => (to === 'replica0' ? 100 : 1);
      await time.settle(Promise.all(writers.map(hurry)));
      await time.advance(300);
    }
    assert.deepEqual(conflicts, []);
    assert.ok(takeReachedPaths().has(handoff));
  });

  for (const [name, fail] of Object.entries(nodeFaults)) {
    for (const victim of ['replica0', 'replica1']) {
      it(`pauses for less than 700 ms at the other nodes when ${victim} ${name}`, async () => {
        const { cluster, time, calls, load } = await start();
        const healthy = nodes.filter((node) => node !== victim);
        load([victim], 300);
        const running = load(healthy, 1_000);
        await time.advance(300);
        fail(cluster, victim);
        await time.settle(Promise.all(running));
        const late = calls.filter(({ error, tookMs }) => error || tookMs >= 700);
        assert.deepEqual(
          late.filter(({ node }) => node !== victim),
          [],
        );
      });
    }
  }

  for (const [level, stalls] of [
    ['QUORUM', 1],
    ['ALL', 2],
  ] as const) {
    it(`serves a short call without the grantor after another key stalled at ${level}`, async () => {
      const { cluster, time, load } = await start();
      const change = { kind: 'add', by: 1n } as const;
      await time.settle(Promise.all(load(nodes, 200)));
      const slow = level === 'ALL' ? ['replica2'] : nodes;
      for (const node of slow) cluster.disk(node).fileSystem.slownessMs = 400;
      for (let stall = 0; stall < stalls; stall++)
        await cluster.writeIf('replica1', key + 1, change, { level, timeoutMs: 5_000 });
      for (const node of slow) cluster.disk(node).fileSystem.slownessMs = 0;
      await time.advance(500);
      cluster.network.isolate('replica0');
      const { isApplied } = await cluster.writeIf('replica1', key, change, { timeoutMs: 150 });
      assert.ok(isApplied);
    });
  }

  it('serves the other nodes while two coordinators with slow disks take turns', async () => {
    const { cluster, time, calls, add } = await start({ nodes: 5 });
    const slow = ['replica3', 'replica4'];
    const running: Promise<unknown>[] = [];
    for (let round = 0; round < 60; round++) {
      if (round === 10) for (const node of slow) cluster.disk(node).fileSystem.slownessMs = 1_500;
      running.push(...cluster.names.map(add));
      await time.advance(80);
    }
    await time.settle(Promise.all(running));
    assert.deepEqual(
      calls.filter(({ node, error }) => error && !slow.includes(node)),
      [],
    );
  });

  it('serves a burst while the holder of the advisory lease waits for a stalled replica', async () => {
    const { cluster, time } = await start({ flushMs: () => 65 });
    const add = (node: string, options: object) =>
      cluster.startWriteIf(node, key, { kind: 'add', by: 1n }, options);
    for (let round = 0; round < 3; round++)
      await time.settle(Promise.all(nodes.map((node) => add(node, { timeoutMs: 9_000 }))));
    await time.advance(50);
    cluster.disk('replica2').fileSystem.slownessMs = 3_000;
    const holder = add('replica0', { level: 'ALL' }).catch(() => {});
    const burst: Promise<unknown>[] = [];
    for (let index = 0; index < 10; index++) {
      await time.advance(10);
      burst.push(add('replica1', { timeoutMs: 1_000 }).catch(QuorateError.from));
    }
    const [, ...results] = await time.settle(Promise.all([holder, ...burst]));
    const failed = results.filter((result) => result instanceof QuorateError).length;
    assert.ok(failed <= 1, `${failed} failed`);
  });
});

describe('a counter that one node increments', () => {
  it('takes no advisory lease when the ballots of other keys evict its promise', async (context) => {
    const capacity = { ...defaultCapacity, promisedBallotsMax: 8 };
    const { cluster, time, calls, load } = await start({ capacity });
    const handle = context.mock.method(cluster.engine('replica0').parts.replica, 'handle');
    const running = load(['replica1'], 1_000);
    for (let other = 10; other < 60; other++)
      await cluster.writeIf('replica2', other, { kind: 'add', by: 1n });
    await time.settle(Promise.all(running));
    assert.ok(takeReachedPaths().has('cas: local replica refuses a cached ballot'));
    assert.ok(calls.every(({ error }) => error === undefined));
    const requests = handle.mock.calls.flatMap((call) => call.arguments[0]);
    assert.ok(!requests.some(({ operation }) => operation === 'acquire-advisory-lease'));
  });
});

describe('a counter that every node increments while each fsync takes 200 ms', () => {
  /** Sends increments and puts to the nodes in turn, at irregular intervals. */
  async function run(seed: number, count: number, intervalMs: number) {
    const random = new SeededRandom(seed);
    let flushMs = () => 1;
    const { cluster, time, calls, add } = await start({ seed, flushMs: () => flushMs() });
    flushMs = () => 200 + 10 * random.fraction();
    cluster.network.delayMs = () => 1 + 6 * random.fraction();
    const running: Promise<unknown>[] = [];
    for (let index = 0; index < count; index++) {
      const node = nodes.at((seed + index) % 3) ?? '';
      running.push(cluster.startWrite(node, 100, undefined, 'QUORUM', 10_000), add(node));
      await time.advance(intervalMs * (0.85 + 0.3 * random.fraction()));
    }
    await time.settle(Promise.all(running));
    return calls.flatMap(({ error }) => error ?? []);
  }

  // The next two limits are regression baselines for their seeds, not guarantees. Several of the
  // first calls time out under about one seed in six, which is accepted on disks this slow.
  it('fails at most 5 of 100 calls at five calls a second', async () => {
    const errors = await run(1, 100, 200);
    assert.ok(errors.length <= 5, `${errors.length} failed`);
  });

  it('fails at most 8 calls in 8 fixed runs until the coordinators take turns', async () => {
    let failed = 0;
    for (let seed = 1; seed <= 8; seed++) failed += (await run(seed, 12, 200)).length;
    assert.ok(failed <= 8, `${failed} failed`);
  });

  it('keeps taking turns at twenty calls a second, so that no outcome is unknown', async () => {
    const errors = await run(testSeed, 120, 50);
    assert.ok(errors.length <= 12, `${errors.length} failed`);
    assert.deepEqual(
      errors.filter(({ mayHaveApplied }) => mayHaveApplied),
      [],
    );
  });
});
