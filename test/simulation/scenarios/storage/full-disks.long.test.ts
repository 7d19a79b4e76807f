import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { everything } from '../../../../src/model/key-range.ts';
import { clockAtMs, versionAfter } from '../../../../src/model/version.ts';
import type { ReplicaReply } from '../../../../src/server/protocol/replica-messages.ts';
import { SimulatedCluster, textOf, textValue } from '../../../support/simulated-cluster.ts';

const mebibyte = 1024 * 1024;
const key = Uint8Array.of(7);

/** @param mebibytes the size of each node's disk. */
async function start(mebibytes: readonly number[] = []): Promise<SimulatedCluster> {
  const options = { nodes: 3, mode: 'BOTH', isDurable: true, tombstoneAgeMs: 31_000 } as const;
  const cluster = new SimulatedCluster(options);
  for (const [index, size] of mebibytes.entries())
    cluster.disk(`replica${index}`).fileSystem.sizeBytes = size * mebibyte;
  await cluster.time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
  await cluster.time.advance(2_000);
  return cluster;
}

async function fill(cluster: SimulatedCluster, ...nodes: readonly string[]): Promise<void> {
  for (const node of nodes) cluster.disk(node).fileSystem.spaceLevel = 'reserve-only';
  await cluster.time.advance(3_000);
}

/** The keys are large and the values small, so only GC can free their space. */
function putLargeKey(cluster: SimulatedCluster, index: number, ttlMs?: number) {
  const request = {
    key: Buffer.from(`${index}`.padEnd(1_000, '.')),
    level: 'QUORUM',
    timeoutMs: 2_000,
    isExplained: false,
    value: textValue(`${index}`),
  } as const;
  return cluster
    .engine('replica2')
    .parts.coordinator.write({ ...request, ...(ttlMs && { ttlMs }) });
}

/** Writes until the cluster refuses. @returns the acknowledged values that have no TTL. */
async function fillWithExpiringKeys(cluster: SimulatedCluster): Promise<readonly string[]> {
  const permanent: string[] = [];
  for (let from = 0; ; from += 50) {
    const puts = Array.from({ length: 50 }, (_, index) =>
      putLargeKey(cluster, from + index, index === 0 ? undefined : 1_000),
    );
    const outcomes = await cluster.time.settle(Promise.allSettled(puts));
    if (outcomes[0]?.status === 'fulfilled') permanent.push(`${from}`);
    if (outcomes.some((it) => it.status === 'rejected' && it.reason.code === 'DISK_FULL'))
      return permanent;
  }
}

function listValues(cluster: SimulatedCluster, node: string): Promise<readonly string[]> {
  const list = async () => {
    const query = {
      range: everything,
      limit: undefined,
      level: 'QUORUM',
      isReverse: false,
      isKeysOnly: false,
    } as const;
    const values: string[] = [];
    for await (const page of cluster.engine(node).parts.coordinator.list(query)) {
      for (const { record } of page) if (record.value) values.push(textOf(record.value));
    }
    return values;
  };
  return cluster.time.settle(list(), 300_000);
}

describe('with a majority of full disks', () => {
  async function startWithPartialWrite(): Promise<SimulatedCluster> {
    const cluster = await start();
    await cluster.put('replica0', 7, 'old', 'ALL');
    await fill(cluster, 'replica1', 'replica2');
    const version = { clock: clockAtMs(cluster.host('replica0').realtimeMs()), node: 'replica0' };
    await cluster.give('replica0', key, { version, value: textValue('partial') });
    return cluster;
  }

  it('a get completes a write that reached one replica, and puts are still refused', async () => {
    const cluster = await startWithPartialWrite();
    for (const node of cluster.names) assert.equal(await cluster.get(node, 7), 'partial');
    await assert.rejects(cluster.put('replica0', 7, 'new'), { code: 'DISK_FULL' });
  });

  it('a get completes such a write while another replica is down', async () => {
    const cluster = await startWithPartialWrite();
    cluster.kill('replica2');
    assert.equal(await cluster.get('replica1', 7), 'partial');
  });

  it('a list completes such a write', async () => {
    assert.deepEqual(await listValues(await startWithPartialWrite(), 'replica0'), ['partial']);
  });

  it('a conditional delete completes a pending proposal', async () => {
    const cluster = await start();
    const { version: base } = await cluster.put('replica0', 7, 'old', 'ALL');
    const ballot = { clock: base.clock + 1n, node: 'replica0' };
    const origin = { madeAt: ballot.clock, requestId: 'pending', keyAbsentSince: undefined };
    const record = { version: versionAfter(base), value: textValue('pending'), origin };
    await fill(cluster, ...cluster.names);
    for (const node of cluster.names)
      await cluster.time.settle(
        cluster.engine(node).parts.storage.propose([{ key, ballot, record }]),
      );
    const deleteIf = (version: typeof base) =>
      cluster.writeIf('replica1', 7, {
        kind: 'write',
        condition: { kind: 'version', version },
        value: undefined,
      });
    assert.equal((await deleteIf(base)).isApplied, false);
    assert.equal(await cluster.get('replica2', 7), 'pending');
    assert.equal((await deleteIf(record.version)).isApplied, true);
  });
});

describe('a single full replica', () => {
  it('receives no write-back while the other replicas suffice', async () => {
    const cluster = await start();
    await fill(cluster, 'replica0');
    await cluster.put('replica1', 7, 'missed');
    for (const node of cluster.names) assert.equal(await cluster.get(node, 7), 'missed');
    await cluster.time.advance(20_000);
    assert.equal(cluster.held('replica0', 7), undefined);
  });

  it('does not resurrect a value whose expired successor it missed', async () => {
    const cluster = await start();
    await cluster.put('replica1', 7, 'shadowed', 'ALL');
    await fill(cluster, 'replica0');
    await cluster.putFor(1_000, 'replica1', 7, 'expires');
    await cluster.put('replica1', 8, 'stays');
    const isCollected = (node: string) => cluster.engine(node).parts.storage.get(key) === undefined;
    await cluster.time.until(() => cluster.names.every(isCollected), 150_000, 1_000);
    assert.equal(await cluster.get('replica0', 7, 'ALL'), undefined);
    assert.equal(cluster.held('replica0', 8), 'stays');
  });

  it('does not keep an older value that arrives after it has skipped the successor', async () => {
    const cluster = await start();
    const { time } = cluster;
    await fill(cluster, 'replica0');
    // The writes then fall between the thresholds of two rounds.
    await time.advance(15_000);
    const { version } = await cluster.put('replica1', 7, 'shadowed');
    await cluster.putFor(1_000, 'replica1', 7, 'expires');
    const { streamer } = cluster.engine('replica0').parts;
    const link = cluster.engine('replica1').parts.links.linkTo('replica0');
    const copyTrackedKeys = streamer.copyTrackedKeys.bind(streamer);
    const copyFrom = streamer.copyFrom.bind(streamer);
    let threshold = 0n;
    streamer.copyFrom = (source, tokens, options) => {
      if (tokens.has(7)) threshold = options?.gc?.threshold ?? 0n;
      return copyFrom(source, tokens, options);
    };
    const hint = {
      operation: 'replicate',
      key,
      record: { version, value: textValue('shadowed') },
    } as const;
    let outcome = '';
    streamer.copyTrackedKeys = async (source, round, from, gc) => {
      const coversKey = gc?.threshold === threshold && threshold > version.clock;
      if (coversKey && outcome === '') {
        outcome = 'sent';
        const reply = new Promise<ReplicaReply>((resolve) =>
          link?.send(hint, cluster.host('replica1').monotonicMs() + 1_000, resolve),
        );
        ({ outcome } = await reply);
      }
      return copyTrackedKeys(source, round, from, gc);
    };
    await time.advance(100_000);
    assert.equal(outcome, 'ok');
    assert.equal(await cluster.get('replica0', 7, 'ALL'), undefined);
  });
});

describe('a cluster that expiring keys have filled', () => {
  for (const mebibytes of [
    [4, 4, 4],
    [4, 5, 6],
  ]) {
    it(`serves lists and accepts writes again, with ${mebibytes.join(', ')} MiB disks`, async () => {
      const cluster = await start(mebibytes);
      const permanent = await fillWithExpiringKeys(cluster);
      await cluster.time.advance(2_000);
      const lost = async () => {
        const listed = await listValues(cluster, 'replica0');
        return permanent.filter((value) => !listed.includes(value));
      };
      assert.ok(permanent.length > 10);
      assert.deepEqual(await lost(), []);
      await cluster.time.advance(90_000);
      await cluster.put('replica0', 7, 'resumed', 'ALL');
      assert.deepEqual(await lost(), []);
    });
  }

  for (const [slownessMs, ...slow] of [
    [1_500, 'replica0'],
    [800, 'replica0', 'replica1', 'replica2'],
  ] as const) {
    it(`accepts writes again while flushes are slow on ${slow.join(', ')}`, async () => {
      const cluster = await start([4, 4, 4]);
      await fillWithExpiringKeys(cluster);
      for (const node of slow) cluster.disk(node).fileSystem.slownessMs = slownessMs;
      await cluster.time.advance(180_000);
      await cluster.put('replica1', 7, 'resumed');
      assert.equal(await cluster.get('replica2', 7), 'resumed');
    });
  }

  it('keeps its reserve if a replica cannot hold the live keys', async () => {
    const cluster = await start([4, 100, 100]);
    for (let from = 0; from < 3_000; from += 100) {
      const puts = Array.from({ length: 100 }, (_, index) => putLargeKey(cluster, from + index));
      await cluster.time.settle(Promise.all(puts));
    }
    const stored = cluster.engine('replica0').parts.storage.entryCount();
    await cluster.time.advance(70_000);
    assert.equal(cluster.engine('replica0').parts.storage.entryCount(), stored);
    await cluster.delete('replica0', 7, 'ALL');
    await assert.rejects(cluster.put('replica0', 7, 'x', 'ALL'), { code: 'DISK_FULL' });
  });
});

describe('a disk that is filling up', () => {
  it('is named by every node while it still accepts writes', async () => {
    const cluster = await start();
    const warnings = () =>
      cluster
        .engine('replica0')
        .parts.healthMonitor.warnings()
        .map(({ message }) => message);
    assert.deepEqual(warnings(), []);
    cluster.disk('replica1').fileSystem.spaceLevel = 'nearly-full';
    await cluster.time.advance(7_000);
    assert.match(warnings().join(), /^the disk of replica1 has 3% free space/);
    await cluster.put('replica0', 7, 'x', 'ALL');
  });
});
