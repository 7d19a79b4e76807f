import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Entry } from '../../../../generated/quorate/v1/cluster.ts';
import { type Attempt, assumedAttempt } from '../../../../src/model/attempt.ts';
import type { Condition } from '../../../../src/model/condition.ts';
import { compareVersions, formatVersion, type Version } from '../../../../src/model/version.ts';
import { type Logger, silentLogger } from '../../../../src/runtime/logger.ts';
import { exportEntries } from '../../../../src/server/handlers/export-handler.ts';
import { importEntries } from '../../../../src/server/handlers/import-handler.ts';
import { delayRequests } from '../../../support/network/delay-requests.ts';
import { testSeed } from '../../../support/seed.ts';
import {
  SimulatedCluster,
  type SimulatedClusterOptions,
} from '../../../support/simulated-cluster.ts';

const minuteMs = 60_000;
const unknownOutcome = { code: 'WRITE_TIMEOUT', mayHaveApplied: true };
const text = (value: string) => ({ kind: 'text', bytes: Buffer.from(value) }) as const;

function backUp(cluster: SimulatedCluster): Promise<Entry[]> {
  const read = async () => {
    const entries: Entry[] = [];
    const parts = exportEntries(cluster.engine('replica0').parts, { keyForm: undefined });
    for await (const part of parts) entries.push(...part.entries);
    return entries;
  };
  return cluster.time.settle(read());
}

function restore(cluster: SimulatedCluster, entries: Entry[], asNew = false) {
  const components = { ...cluster.engine('replica0').parts, clock: cluster.host('replica0') };
  const request = { entries, asNew, overwrite: false, dryRun: false };
  return cluster.time.settle(importEntries(components, request, { timeoutMs: 10_000 }));
}

/** An empty cluster that is created after the last write of `old`. */
async function successorOf(old: SimulatedCluster, options: SimulatedClusterOptions = {}) {
  const cluster = new SimulatedCluster({ ...options, clusterId: '' });
  await cluster.time.advance(old.time.nowMs + 1_000);
  await Promise.all([
    cluster.time.advance(3_000),
    ...cluster.names.map((node) => cluster.boot(node)),
  ]);
  return cluster;
}

/** The distinct baselines of the nodes. */
function baselines(cluster: SimulatedCluster): bigint[] {
  return [
    ...new Set(
      cluster.names.map((node) => cluster.engine(node).parts.ring.current.versionBaseline),
    ),
  ];
}

async function increment(cluster: SimulatedCluster, key: number): Promise<Version> {
  const result = await cluster.writeIf('replica3', key, { kind: 'add', by: 1n });
  assert.ok(result.isApplied);
  return result.record.version;
}

async function cas(cluster: SimulatedCluster, version: Version, attempt?: Attempt) {
  const condition: Condition = { kind: 'version', version };
  const change = { kind: 'write', condition, value: text('10') } as const;
  const request = { key: Uint8Array.of(1), level: 'QUORUM', isExplained: false } as const;
  const { coordinator } = cluster.engine('replica1').parts;
  const write = { ...request, change, attempt, requestId: 'cas', timeoutMs: 2_000 };
  return (await cluster.time.settle(coordinator.writeIf(write))).isApplied;
}

describe('versions after an import into a new cluster', () => {
  for (const asNew of [false, true]) {
    it(`exceed those issued after the backup (as new: ${asNew})`, async () => {
      const old = await SimulatedCluster.start();
      // Key 1 is plain, 2 conditional, 3 deleted, and 4 is not in the backup.
      await old.put('replica0', 1, '1');
      await increment(old, 2);
      await old.delete('replica0', 3);
      const backup = await backUp(old);
      const issued = new Map<number, Version>();
      for (const key of [1, 2, 3, 4]) {
        await old.put('replica0', key, '5');
        issued.set(key, await increment(old, key));
      }
      const cluster = await successorOf(old);
      assert.equal((await restore(cluster, backup, asNew)).warning, undefined);
      for (const [key, before] of issued) {
        const after = await increment(cluster, key);
        assert.ok(formatVersion(after) > formatVersion(before), `key ${key}`);
        assert.equal(await cluster.get('replica2', key), key <= 2 ? '2' : '1');
        const put = await cluster.put('replica2', key, 'later');
        assert.equal(compareVersions(put.version, after), 1);
      }
    });
  }

  it('reject a stale CAS, and keep the newest record of several exports', async () => {
    const old = await SimulatedCluster.start();
    const stale = await increment(old, 1);
    const first = await backUp(old);
    await increment(old, 1);
    const second = await backUp(old);
    const cluster = await successorOf(old);
    for (const backup of [first, second, first]) await restore(cluster, backup);
    assert.equal(await cas(cluster, stale), false);
    assert.equal(await cluster.get('replica2', 1), '2');
  });

  it('resolve a CAS whose response was lost', async () => {
    const old = await SimulatedCluster.start();
    const { version: stale } = await old.put('replica0', 1, '1');
    const { version } = await old.put('replica0', 1, '2');
    const cluster = await successorOf(old);
    await restore(cluster, await backUp(old));
    await assert.rejects(cas(cluster, stale, assumedAttempt(stale, 'other')), unknownOutcome);
    assert.equal(await cas(cluster, version), true);
    await increment(cluster, 1);
    assert.equal(await cas(cluster, version, assumedAttempt(version, 'cas')), true);
    assert.equal(await cluster.get('replica2', 1), '11');
  });

  it('apply contended increments exactly once', async () => {
    const old = await SimulatedCluster.start();
    await old.put('replica0', 1, '100');
    const backup = await backUp(old);
    for (let seed = testSeed; seed < testSeed + 10; seed++) {
      const cluster = await successorOf(old, { seed });
      await restore(cluster, backup);
      const writes = cluster.names.flatMap((node) =>
        [1, 2].map((key) => cluster.startWriteIf(node, key, { kind: 'add', by: 1n })),
      );
      await cluster.time.settle(Promise.all(writes));
      assert.equal(await cluster.get('replica0', 1), '104');
      assert.equal(await cluster.get('replica0', 2), '4');
    }
  });

  it('can be issued after the GC threshold has passed the baseline', async () => {
    const old = await SimulatedCluster.start();
    await old.put('replica0', 1, '1');
    const cluster = await successorOf(old, { isDurable: true, tombstoneAgeMs: minuteMs });
    await restore(cluster, await backUp(old));
    const neighbour = { key: Uint8Array.of(1, 0), value: undefined, level: 'ALL' } as const;
    const { coordinator } = cluster.engine('replica0').parts;
    await cluster.time.settle(
      coordinator.write({ ...neighbour, isExplained: false, timeoutMs: 2_000 }),
    );
    for (
      let minutes = 0;
      cluster.gcThresholdOf('replica0', 1) <= cluster.ring.versionBaseline;
      minutes++
    ) {
      assert.ok(minutes < 60, 'the GC threshold advances');
      await cluster.time.advance(minuteMs);
    }
    assert.equal((await increment(cluster, 1)).clock, cluster.ring.versionBaseline);
    await increment(cluster, 1);
    assert.equal(await cluster.get('replica2', 1), '3');
  });

  it('are unaffected by an import into the same cluster', async () => {
    const cluster = await SimulatedCluster.start();
    await cluster.put('replica0', 1, '1');
    const version = await increment(cluster, 2);
    await restore(cluster, await backUp(cluster));
    assert.equal(cluster.ring.epoch, 1);
    assert.deepEqual((await cluster.read('replica0', 2)).record?.version, version);
  });

  it('reject the retry of a CAS on a version that was issued after the backup', async () => {
    const old = await SimulatedCluster.start();
    await old.put('replica0', 7, 'saved');
    const backup = await backUp(old);
    const { version } = await old.put('replica0', 7, 'lost');
    const cluster = await successorOf(old);
    await restore(cluster, backup);
    const change = {
      kind: 'write',
      condition: { kind: 'version', version },
      value: text('stale'),
    } as const;
    const retry = cluster.writeIf('replica0', 7, change, { attempt: assumedAttempt(version, 'r') });
    await assert.rejects(retry, unknownOutcome);
    assert.equal(await cluster.get('replica1', 7), 'saved');
  });

  it('never deny a preempted CAS that a silent replica can still complete', async () => {
    const old = await SimulatedCluster.start();
    const { version } = await old.put('replica0', 1, '1');
    const backup = await backUp(old);
    const later = { version: (await old.put('replica0', 1, '2')).version, value: text('2') };
    const cluster = await successorOf(old, { nodes: 3, isDurable: true });
    const { time } = cluster;
    await restore(cluster, backup);
    await cluster.give('replica2', Uint8Array.of(1), later);
    // Only replica0 accepts the proposal, and only the other replicas reply to the later prepares.
    const endMs = time.nowMs + 30;
    const early = () => (time.nowMs < endMs ? 100 : 0);
    delayRequests(cluster, 'replica1', 'replica0', () => (early() ? 0 : 500));
    delayRequests(cluster, 'replica1', 'replica1', ({ operation }) =>
      operation === 'accept' ? early() : 0,
    );
    delayRequests(cluster, 'replica1', 'replica2', early);
    delayRequests(cluster, 'replica2', 'replica0', () => 500);
    const { coordinator } = cluster.engine('replica2').parts;
    time.at(endMs + 10, () => void coordinator.completePaxosRound(Uint8Array.of(1)));
    await assert.rejects(cas(cluster, version), unknownOutcome);
    await time.advance(90_000);
    assert.equal(await cluster.get('replica1', 1), '10');
  });

  it('keep their baseline when a newer record is imported', async () => {
    const other = await SimulatedCluster.start();
    const cluster = await successorOf(other);
    const { versionBaseline } = cluster.ring;
    await other.time.advance(cluster.time.nowMs - other.time.nowMs);
    const { version } = await other.put('replica0', 1, 'recent');
    assert.ok(versionBaseline > 0n && version.clock > versionBaseline);
    assert.match((await restore(cluster, await backUp(other))).warning ?? '', /fencing tokens/);
    assert.equal(await cluster.get('replica1', 1), 'recent');
    assert.deepEqual(baselines(cluster), [versionBaseline]);
    assert.equal(cluster.ring.epoch, 1);
  });

  it('keep their baseline on a node that restarts without data', async () => {
    const cluster = await successorOf(await SimulatedCluster.start());
    const { versionBaseline } = cluster.ring;
    cluster.kill('replica0');
    await Promise.all([cluster.boot('replica0'), cluster.time.advance(5_000)]);
    assert.deepEqual(baselines(cluster), [versionBaseline]);
  });
});

describe('two values under one version', () => {
  const edit = (entry: Entry): Entry => ({ ...entry, valueForm: { $case: 'value', value: 'new' } });
  const conflict = { code: 'INVALID_VALUE', message: /--as-new --overwrite/ };

  it('are rejected by an import, also if only one replica has the version', async () => {
    const old = await SimulatedCluster.start();
    const { version } = await old.put('replica0', 7, 'old');
    const backup = await backUp(old);
    await assert.rejects(restore(old, backup.map(edit)), conflict);
    const cluster = await successorOf(old);
    await assert.rejects(restore(cluster, [...backup, ...backup.map(edit)]), conflict);
    await cluster.give('replica2', Uint8Array.of(7), { version, value: text('old') });
    await assert.rejects(restore(cluster, backup.map(edit)), conflict);
    for (const node of cluster.names) assert.notEqual(cluster.held(node, 7), 'new');
  });

  it('are reported by anti-entropy until the key is rewritten, and only the log names it', async () => {
    const logged = new Set<unknown>();
    const error: Logger['error'] = (_event, fields) => void logged.add(fields?.['key']);
    const cluster = await SimulatedCluster.start({ nodes: 2, logger: { ...silentLogger, error } });
    const { version } = await cluster.put('replica0', 1, 'intact');
    for (const node of cluster.names) {
      await cluster.give(node, Buffer.from('k'), { version, value: text(node) });
    }
    await cluster.time.advance(21 * minuteMs);
    const warnings = () =>
      cluster.names.flatMap((node) => cluster.engine(node).parts.splits.warnings());
    assert.deepEqual(
      warnings(),
      cluster.names.map(
        (node) =>
          `replicas hold different values under one version for the keys named in the log of ${node}: put the correct value again, or delete the key`,
      ),
    );
    assert.deepEqual([...logged], ['k']);
    await cluster.put('replica0', 'k'.charCodeAt(0), 'fixed');
    assert.deepEqual(warnings(), []);
  });
});
