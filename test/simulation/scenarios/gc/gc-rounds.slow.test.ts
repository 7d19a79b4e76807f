import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { compareVersions, thresholdVersion, type Version } from '../../../../src/model/version.ts';
import { sampleOf } from '../../../support/long-suite.ts';
import { testSeed } from '../../../support/seed.ts';
import { SimulatedCluster, textOf, textValue } from '../../../support/simulated-cluster.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';

/** Keys that begin with 7 are replicated on nodes 0, 1 and 2 of the four. */
const holders = ['replica0', 'replica1', 'replica2'] as const;

interface Created {
  readonly key: Uint8Array;
  readonly text: string;
  readonly version: Version;
}

/** Starts a cluster that has completed one GC round and has a tombstone almost due for the next. */
async function startWithThresholds(flushMsMax = 1): Promise<SimulatedCluster> {
  const random = new SeededRandom(testSeed);
  const cluster = await SimulatedCluster.start({
    flushMs: () => 1 + random.below(flushMsMax),
    mode: 'HINTED-HANDOFF',
    isDurable: true,
    tombstoneAgeMs: 1_000,
  });
  await cluster.delete('replica0', 7);
  await cluster.time.until(() => cluster.gcThresholdOf('replica0', 7) > 0n, 120_000, 50);
  await cluster.delete('replica0', 7);
  await cluster.time.advance(29_000);
  return cluster;
}

/** Continuously creates keys in `group` until `isOver` returns true. */
async function createUntil(cluster: SimulatedCluster, group: number, isOver: () => boolean) {
  const created: Created[] = [];
  const failures: string[] = [];
  const calls: Promise<void>[] = [];
  const { coordinator } = cluster.engine('replica3').parts;
  const create = async (number: number) => {
    const key = Uint8Array.of(7, group, number >> 8, number & 255);
    const text = `${number}`;
    const condition = { kind: 'absent' } as const;
    const change = { kind: 'write', condition, value: textValue(text) } as const;
    try {
      const request = { key, level: 'QUORUM', timeoutMs: 2_000, isExplained: false } as const;
      const result = await coordinator.writeIf({ ...request, change });
      assert.ok(result.isApplied);
      created.push({ key, text, version: result.record.version });
    } catch (error: unknown) {
      failures.push(QuorateError.from(error).message);
    }
  };
  for (let number = 0; !isOver(); number++) {
    assert.ok(number < 8_000, 'the round never ends');
    calls.push(create(number));
    await cluster.time.advance(2);
  }
  await cluster.time.settle(Promise.all(calls));
  return { created, failures };
}

describe('a GC round with concurrent creates', () => {
  it('completes, loses none of them, and no create fails', async () => {
    const cluster = await startWithThresholds(40);
    // One replica misses every write.
    cluster.network.cut('replica3', 'replica2');
    const before = cluster.gcThresholdOf('replica0', 7);
    const isRaised = () => holders.every((node) => cluster.gcThresholdOf(node, 7) > before);
    const { created, failures } = await createUntil(cluster, 1, isRaised);
    assert.deepEqual(failures, []);
    const threshold = thresholdVersion(cluster.gcThresholdOf('replica2', 7));
    const isBelow = ({ version }: Created) => compareVersions(version, threshold) < 0;
    assert.ok(created.filter(isBelow).length > 20, `${created.length} keys`);
    cluster.network.isolate('replica1');
    await cluster.time.advance(2_000);
    for (const { key, text } of created.filter(isBelow)) {
      const request = { key, level: 'QUORUM', timeoutMs: 2_000, isExplained: false } as const;
      const { record } = await cluster.time.settle(
        cluster.engine('replica2').parts.coordinator.get(request),
      );
      assert.equal(record?.value && textOf(record.value), text);
    }
  });

  for (const [slow, slownessMs, state] of sampleOf([
    ['replica0', 200, 'slow'],
    ['replica0', 300, 'slow'],
    ['replica0', 1_500, 'slow'],
    ['replica1', 300, 'slow'],
    ['replica1', 600, 'slow'],
    ['replica1', 1_500, 'slow and full'],
  ] as const)) {
    it(`waits while the disk of ${slow} is ${state} (${slownessMs} ms), so that no create fails`, async () => {
      const cluster = await startWithThresholds();
      const before = cluster.gcThresholdOf('replica2', 7);
      cluster.disk(slow).fileSystem.slownessMs = slownessMs;
      if (state === 'slow and full') cluster.disk(slow).fileSystem.spaceLevel = 'reserve-only';
      for (let group = 0; group < 60; group++) {
        let left = 1;
        assert.deepEqual((await createUntil(cluster, group, () => left-- === 0)).failures, []);
        await cluster.time.advance(500);
      }
      assert.equal(cluster.gcThresholdOf('replica2', 7), before);
      cluster.disk(slow).fileSystem.slownessMs = 0;
      await cluster.time.until(() => cluster.gcThresholdOf('replica2', 7) > before, 120_000, 100);
    });
  }

  it('runs for a full replica whose disk is moderately slow', async () => {
    const cluster = await startWithThresholds();
    const before = cluster.gcThresholdOf('replica1', 7);
    const { fileSystem } = cluster.disk('replica1');
    fileSystem.slownessMs = 200;
    fileSystem.spaceLevel = 'reserve-only';
    await cluster.time.advance(30_000);
    assert.ok(cluster.gcThresholdOf('replica1', 7) > before);
  });

  it('stops waiting for a dead leader once full disks have space again', async () => {
    const cluster = await startWithThresholds(10);
    const disks = holders.map((node) => cluster.disk(node).fileSystem);
    for (const disk of disks) disk.spaceLevel = 'reserve-only';
    await cluster.time.advance(10_000);
    const isClosed = (node: string) => cluster.engine(node).parts.gcThresholds.isRoundPending(7);
    await cluster.time.until(() => holders.every(isClosed), 120_000, 1);
    cluster.kill('replica0');
    await cluster.time.advance(4_000);
    assert.ok(isClosed('replica1'));
    for (const disk of disks) disk.spaceLevel = 'ample';
    await cluster.time.advance(7_000);
    let left = 5;
    assert.deepEqual((await createUntil(cluster, 1, () => left-- === 0)).failures, []);
  });

  for (const closed of [1, 2, 3]) {
    it(`resolves a round without a vote that an earlier release left on ${closed} disks`, async () => {
      const cluster = await startWithThresholds();
      for (const node of holders.slice(0, closed)) {
        const { gcThresholds } = cluster.engine(node).parts;
        const clock = cluster.gcThresholdOf('replica0', 7) + 1_000n;
        await cluster.time.settle(gcThresholds.setClosedTimestamps([7], () => clock));
      }
      for (const node of holders) cluster.kill(node);
      await Promise.all([
        ...holders.map((node) => cluster.boot(node)),
        cluster.time.advance(8_000),
      ]);
      for (const node of holders)
        assert.ok(!cluster.engine(node).parts.gcThresholds.isRoundPending(7));
      let left = 20;
      assert.deepEqual((await createUntil(cluster, 1, () => left-- === 0)).failures, []);
    });
  }

  it('is aborted by its leader, without waiting for recovery, when a follower dies', async () => {
    const cluster = await startWithThresholds();
    const { gcThresholds } = cluster.engine('replica2').parts;
    const before = gcThresholds.closedTimestampOf(7);
    await cluster.time.until(() => gcThresholds.closedTimestampOf(7) > before);
    cluster.kill('replica1');
    await cluster.time.advance(1_000);
    assert.equal(gcThresholds.closedTimestampOf(7), before);
  });

  for (const victim of sampleOf(['replica0', 'replica1'])) {
    it(`blocks creates for only a few seconds when ${victim} dies`, async () => {
      let interrupted = 0;
      for (let delayMs = 0; delayMs < 12; delayMs += 3) {
        const cluster = await startWithThresholds(1);
        const { gcThresholds } = cluster.engine('replica2').parts;
        const before = gcThresholds.closedTimestampOf(7);
        await cluster.time.until(() => gcThresholds.closedTimestampOf(7) > before);
        await cluster.time.advance(delayMs);
        if (gcThresholds.gcThresholdOf(7) < gcThresholds.closedTimestampOf(7)) interrupted++;
        cluster.kill(victim);
        await cluster.time.advance(6_000);
        let left = 20;
        const { failures } = await createUntil(cluster, 1, () => left-- === 0);
        assert.deepEqual(failures, [], `killed ${delayMs} ms after the close step`);
      }
      assert.ok(interrupted > 1, `${interrupted}`);
    });
  }
});
