import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import type { QuorateError } from '../../../../src/base/quorate-error.ts';
import type { ConsistencyLevel } from '../../../../src/model/consistency-level.ts';
import { clockAtMs } from '../../../../src/model/version.ts';
import type { ReplicaRequest } from '../../../../src/server/protocol/replica-messages.ts';
import { sampleOf, skipUnlessLong } from '../../../support/long-suite.ts';
import { testSeed } from '../../../support/seed.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';
import { textRecord } from '../../../unit/model/samples.ts';
import { probeSlowDisks, type SlowDisks } from '../../simulator/slow-disks.ts';

const mebibyte = 1024 * 1024;

const usual: SlowDisks = {
  isEveryDisk: false,
  mode: 'BOTH',
  write: 'put',
  valueBytes: 30_000,
  timeoutMs: 2_000,
  overload: 5,
  hasOneCoordinator: false,
};

const variants: Record<string, Partial<SlowDisks>> = {
  'one slow disk': {},
  'three slow disks': { isEveryDisk: true },
  'no hints': { mode: 'READ-REPAIR' },
  'long timeouts': { timeoutMs: 30_000 },
  'one coordinator and long timeouts': { hasOneCoordinator: true, timeoutMs: 30_000 },
  'conditional writes': { write: 'create' },
  'hundreds of abandoned creates': {
    isEveryDisk: true,
    write: 'create',
    valueBytes: 8_000,
    timeoutMs: 30_000,
  },
  'a busy key': { write: 'put, mostly of one key' },
};

function put(
  cluster: SimulatedCluster,
  index: number,
  bytes: number,
  level: ConsistencyLevel,
  timeoutMs: number,
) {
  const request = { key: encodeText(`key${index}`), level, timeoutMs, isExplained: false };
  const value = { ...textValue(''), bytes: new Uint8Array(bytes) };
  return cluster
    .engine(`replica${index % cluster.names.length}`)
    .parts.coordinator.write({ ...request, value });
}

async function start(bytesPerSecond: number, nodes = 3) {
  const cluster = await SimulatedCluster.start({ nodes, mode: 'BOTH', isDurable: true });
  for (const node of cluster.names) cluster.disk(node).fileSystem.bytesPerSecond = bytesPerSecond;
  return cluster;
}

describe('a sustained load that exceeds the throughput of a disk', () => {
  for (const [name, variant] of sampleOf(Object.entries(variants))) {
    it(`stays within the limits, is reported and is caught up, with ${name}`, async () => {
      assert.deepEqual(await probeSlowDisks(testSeed, { ...usual, ...variant }), []);
    });
  }
});

describe('a burst that fills the quotas of all coordinators', { skip: skipUnlessLong }, () => {
  for (const [bytesPerSecond, timeoutMs] of [
    [125 * mebibyte, 2_000],
    [8 * mebibyte, 30_000],
  ] as const) {
    it(`succeeds at ALL if the disks store it within a timeout of ${timeoutMs} ms`, async () => {
      const cluster = await start(bytesPerSecond);
      const puts = Array.from({ length: 90 }, (_, index) =>
        put(cluster, index, mebibyte, 'ALL', timeoutMs),
      );
      await cluster.time.settle(Promise.all(puts));
      assert.ok(cluster.owesNothing());
    });
  }

  it('succeeds if six coordinators write to the same replicas', async () => {
    const cluster = await start(500 * mebibyte, 6);
    const puts = Array.from({ length: 180 }, (_, index) =>
      put(cluster, index, mebibyte, 'QUORUM', 2_000),
    );
    assert.equal((await cluster.time.settle(Promise.all(puts))).length, 180);
  });

  it('succeeds if it consists of conditional writes, which wait only once', async () => {
    const cluster = await start(60 * mebibyte);
    const value = { ...textValue(''), bytes: new Uint8Array(1_000_000) };
    const change = { kind: 'write', condition: { kind: 'absent' }, value } as const;
    const creates = Array.from({ length: 90 }, (_, key) =>
      cluster.startWriteIf(`replica${key % 3}`, key, change),
    );
    const results = await cluster.time.settle(Promise.all(creates));
    assert.ok(results.every(({ isApplied }) => isApplied));
  });

  for (const [level, bytesPerSecond, stopped] of [
    ['ALL', 125 * mebibyte, []],
    ['QUORUM', 300 * mebibyte, ['replica2']],
  ] as const) {
    it(`leaves room for puts at ${level} while conditional writes retry behind a full link`, async () => {
      const cluster = await start(bytesPerSecond);
      for (const node of stopped) cluster.kill(node);
      await cluster.time.advance(8_000);
      const value = { ...textValue(''), bytes: new Uint8Array(1_000_000) };
      const change = { kind: 'write', condition: { kind: 'absent' }, value } as const;
      const calls: Promise<unknown>[] = Array.from({ length: 60 }, (_, key) =>
        cluster.startWriteIf('replica0', key, change),
      );
      const failures: string[] = [];
      const onError = ({ code }: QuorateError) => failures.push(code);
      for (let count = 0; count < 100; count++) {
        calls.push(put(cluster, 3 * count + 1, 10, level, 2_000).catch(onError));
        await cluster.time.advance(5);
      }
      await cluster.time.settle(Promise.all(calls));
      assert.deepEqual(failures, []);
    });
  }

  it('leaves room for puts while gets write a large record back to the slowest disk', async () => {
    const cluster = await start(1_000 * mebibyte);
    cluster.disk('replica0').fileSystem.bytesPerSecond = 125 * mebibyte;
    const calls: Promise<unknown>[] = [];
    for (let index = 0; index < 60; index++) {
      calls.push(put(cluster, index, 1_000_000, 'QUORUM', 2_000));
      await cluster.time.advance(0.5);
    }
    await cluster.time.advance(60);
    const { coordinator } = cluster.engine('replica0').parts;
    const key = encodeText('key59');
    const failures: string[] = [];
    const onError = ({ code }: QuorateError) => failures.push(code);
    for (let count = 0; count < 200; count++) {
      const get = coordinator.get({ key, level: 'QUORUM', timeoutMs: 2_000, isExplained: false });
      calls.push(get.catch(onError), put(cluster, 100 + count, 10, 'ALL', 2_000).catch(onError));
      await cluster.time.advance(1);
    }
    await cluster.time.settle(Promise.all(calls));
    assert.deepEqual(failures, []);
  });

  it('succeeds while a replica is down, although its hints double the writes of the disk', async () => {
    const cluster = await start(1_000 * mebibyte);
    cluster.kill('replica2');
    await cluster.time.advance(8_000);
    cluster.disk('replica0').fileSystem.bytesPerSecond = 40 * mebibyte;
    cluster.network.delayMs = () => 0.2;
    const puts = [];
    for (let index = 0; index < 60; index++) {
      puts.push(
        put(cluster, 3 * index, 1_000_000, 'QUORUM', 2_000).then(
          () => 'stored',
          ({ code }) => code,
        ),
      );
      await cluster.time.advance(3);
    }
    assert.deepEqual(await cluster.time.settle(Promise.all(puts)), Array(60).fill('stored'));
    await cluster.time.advance(3_000);
    assert.equal(cluster.engine('replica0').parts.backlog.hints.hintCount('replica2'), 60);
  });

  it('serves the gets whose write-backs need a slow local disk, until their deadline', async () => {
    const cluster = await start(1_000 * mebibyte);
    cluster.kill('replica2');
    await cluster.time.advance(8_000);
    cluster.disk('replica0').fileSystem.bytesPerSecond = 20 * mebibyte;
    const puts = Array.from({ length: 25 }, (_, index) =>
      put(cluster, 3 * index, 1_000_000, 'QUORUM', 2_000),
    );
    await cluster.time.advance(100);
    const { coordinator } = cluster.engine('replica0').parts;
    const key = encodeText('key72');
    const gets = Array.from({ length: 50 }, () =>
      coordinator.get({ key, level: 'QUORUM', timeoutMs: 2_000, isExplained: false }),
    );
    const [results] = await cluster.time.settle(Promise.all([Promise.all(gets), ...puts]));
    assert.ok(results.every(({ record }) => record?.value?.bytes.length === 1_000_000));
  });

  it('succeeds if it consists of conditional writes whose promises carry large values', async () => {
    const cluster = await start(500 * mebibyte);
    const changes = [];
    for (let key = 0; key < 90; key++) {
      const { version } = await cluster.put('replica0', key, 'x'.repeat(1_000_000), 'ALL');
      const condition = { kind: 'version', version } as const;
      changes.push({ kind: 'write', condition, value: textValue('new') } as const);
    }
    await cluster.time.advance(60_000);
    const updates = changes.map((change, key) => cluster.startWriteIf('replica0', key, change));
    const results = await cluster.time.settle(Promise.all(updates));
    assert.ok(results.every(({ isApplied }) => isApplied));
  });
});

describe('a node with a hung disk', () => {
  it('counts the write-backs that wait for the flush of their proposal', async () => {
    const cluster = await start(1_000 * mebibyte);
    const { version } = await cluster.put('replica0', 7, 'x');
    cluster.disk('replica0').fileSystem.stall();
    const { replica, storage } = cluster.engine('replica0').parts;
    const key = Uint8Array.of(7);
    const value = { ...textValue(''), bytes: new Uint8Array(mebibyte) };
    const record = { version: { ...version, number: 1 }, value };
    void storage.propose([{ key, ballot: version, record }]);
    let refused = 0;
    for (let count = 0; count < 200; count++)
      replica.handle([{ operation: 'replicate', key, record }], () => refused++);
    assert.ok(refused >= 40, `${refused} refused`);
  });

  async function withFullQueue() {
    const cluster = await start(1_000 * mebibyte);
    const { version } = await cluster.put('replica0', 7, 'x', 'ALL');
    const { replica, ring } = cluster.engine('replica0').parts;
    const { epoch } = ring.current;
    cluster.disk('replica0').fileSystem.stall();
    const value = { ...textValue(''), bytes: new Uint8Array(mebibyte) };
    for (let key = 100; key < 140; key++) {
      const record = { version, value };
      replica.handle([{ operation: 'replicate', key: Uint8Array.of(key), record }], () => {});
    }
    const outcomes: string[] = [];
    const send = (name: string, request: ReplicaRequest) =>
      replica.handle([request], (_index, { outcome }) => outcomes.push(`${name} ${outcome}`));
    const key = Uint8Array.of(7);
    const ballot = { clock: version.clock + 1n, node: 'replica1' };
    const proposal = { version: { ...version, number: 1 }, value: textValue('y') };
    const accept = { operation: 'accept', epoch, key, ballot, proposal } as const;
    return { cluster, version, outcomes, send, accept };
  }

  it('lets no prepare overtake and preempt a waiting accept of its key', async () => {
    const { cluster, outcomes, send, accept } = await withFullQueue();
    const { epoch, key, ballot } = accept;
    send('accept', accept);
    send('retry', {
      operation: 'prepare',
      epoch,
      key,
      ballot: { ...ballot, clock: ballot.clock + 1n },
      isValueWanted: false,
      condition: undefined,
      judgedAtMs: undefined,
      attempt: undefined,
    });
    cluster.disk('replica0').fileSystem.resume();
    await cluster.time.advance(1_000);
    assert.deepEqual(outcomes.sort(), ['accept ok', 'retry prepared']);
  });

  it('refuses an accept at once if a newer record of its key waits', async () => {
    const { cluster, version, outcomes, send, accept } = await withFullQueue();
    const record = textRecord({ clock: version.clock + 5n, node: 'replica1' });
    send('put', { operation: 'replicate', key: accept.key, record });
    send('accept', accept);
    assert.deepEqual(outcomes, ['accept refused']);
    cluster.disk('replica0').fileSystem.resume();
    await cluster.time.advance(1_000);
    assert.deepEqual(outcomes, ['accept refused', 'put ok']);
  });

  it('limits the promises that wait for a flush, and promises again after it', async () => {
    const cluster = await start(1_000 * mebibyte);
    const { version } = await cluster.put('replica0', 7, 'x'.repeat(10_000), 'ALL');
    await cluster.time.advance(60_000);
    const { fileSystem } = cluster.disk('replica0');
    const { replica, ring } = cluster.engine('replica0').parts;
    const request = {
      operation: 'prepare',
      key: Uint8Array.of(7),
      isValueWanted: true,
      condition: undefined,
      judgedAtMs: undefined,
      attempt: undefined,
    } as const;
    let clock = version.clock + clockAtMs(60_000);
    const outcomes: string[] = [];
    const prepare = () => {
      const ballot = { clock: ++clock, node: 'replica1' };
      replica.handle([{ ...request, epoch: ring.current.epoch, ballot }], (_index, reply) =>
        outcomes.push(
          reply.outcome === 'prepared' && reply.hasFullValue ? 'with value' : reply.outcome,
        ),
      );
    };
    fileSystem.stall();
    for (let count = 0; count < 25_000; count++) prepare();
    const refusals = outcomes.splice(0);
    assert.ok(refusals.length > 0 && refusals.every((outcome) => outcome === 'refused'));
    fileSystem.resume();
    await cluster.time.advance(100);
    const promises = outcomes.splice(0);
    const withValue = promises.filter((outcome) => outcome === 'with value').length;
    assert.ok(withValue > 2_500 && withValue * 10_000 < 32 * mebibyte, `${withValue} values`);
    assert.ok(promises.length > 20_000, `${promises.length} promises`);
    prepare();
    assert.deepEqual(outcomes, ['with value']);
  });

  it('marks tokens dirty instead of queueing hints without limit', async () => {
    const cluster = await start(mebibyte);
    const { version } = await cluster.put('replica0', 7, 'x');
    cluster.disk('replica0').fileSystem.stall();
    const { backlog } = cluster.engine('replica0').parts;
    const record = { version, value: { ...textValue(''), bytes: new Uint8Array(mebibyte) } };
    for (let key = 0; key < 200; key++) backlog.hints.keep('replica1', Uint8Array.of(key), record);
    // 32 MiB have started, and 128 MiB wait.
    assert.equal(backlog.hints.hintCount('replica1'), 160);
    assert.equal(backlog.dirty.of('replica1').tokens().length, 40);
  });

  it('loses no redirected hint in a crash', async () => {
    const cluster = await start(1_000 * mebibyte, 4);
    const { version } = await cluster.put('replica0', 7, 'x', 'ALL');
    cluster.kill('replica1');
    await cluster.time.advance(60_000);
    const { backlog, replica, ring } = cluster.engine('replica0').parts;
    cluster.disk('replica0').fileSystem.bytesPerSecond = 40 * mebibyte;
    // Each reply sends another write, so the queue stays full.
    const record = { version, value: { ...textValue(''), bytes: new Uint8Array(mebibyte) } };
    let [writes, isOver] = [0, false];
    const write = () => {
      const key = Uint8Array.of(8, writes >> 8, writes++);
      if (!isOver) replica.handle([{ operation: 'replicate', key, record }], write);
    };
    // As if token 20 had moved from replica3 to replica1.
    Object.assign(ring.current.placeOf(20), { enteredAt: { replica1: 0 } });
    backlog.hints.keep('replica3', Uint8Array.of(20), textRecord(version));
    for (let count = 0; count < 120; count++) write();
    await cluster.time.until(() => backlog.hints.hintCount('replica3') === 0, 60_000, 10);
    await cluster.time.advance(1_000);
    isOver = true;
    cluster.kill('replica0');
    await cluster.time.settle(cluster.boot('replica0'));
    assert.equal(cluster.engine('replica0').parts.backlog.hints.hintCount('replica1'), 1);
  });

  it('keeps no hints once it has dropped writes', async () => {
    const { cluster, version } = await withFullQueue();
    const { backlog, replica } = cluster.engine('replica0').parts;
    const record = { version, value: { ...textValue(''), bytes: new Uint8Array(mebibyte) } };
    const expired = { operation: 'replicate', key: Uint8Array.of(1), record } as const;
    await cluster.time.advance(200);
    replica.handle(Array(5).fill(expired), () => {}, 0);
    await cluster.time.advance(0);
    backlog.hints.keep('replica1', Uint8Array.of(2), record);
    assert.equal(backlog.hints.hintCount('replica1'), 0);
    assert.deepEqual(backlog.dirty.of('replica1').tokens(), [2]);
  });

  it('stores only the waiting hints that are still needed', async () => {
    const { cluster, version } = await withFullQueue();
    const { hints } = cluster.engine('replica0').parts.backlog;
    cluster.kill('replica1');
    const newer = { ...version, clock: version.clock + 1n };
    hints.keep('replica1', Uint8Array.of(1), textRecord(version));
    hints.keep('replica1', Uint8Array.of(1), textRecord(newer));
    hints.keep('replica1', Uint8Array.of(2), textRecord(version));
    hints.removeHint('replica1', Uint8Array.of(2), version);
    cluster.disk('replica0').fileSystem.resume();
    await cluster.time.settle(hints.settled());
    cluster.kill('replica0');
    await cluster.time.settle(cluster.boot('replica0'));
    const stored = [...cluster.engine('replica0').parts.backlog.hints.hintsFor('replica1')];
    assert.deepEqual(
      stored.map(({ key, record }) => [key[0], record.version]),
      [[1, newer]],
    );
  });
});
