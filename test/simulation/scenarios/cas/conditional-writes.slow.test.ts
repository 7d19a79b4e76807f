import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { parseAttempt } from '../../../../src/model/attempt.ts';
import type { ConditionalChange, ConditionalResult } from '../../../../src/model/request.ts';
import { type Version, versionAfter } from '../../../../src/model/version.ts';
import { checkpointMs } from '../../../support/disk/simulated-disk.ts';
import { SimulatedCluster, textOf, textValue } from '../../../support/simulated-cluster.ts';

const key = 7;

function create(text: string): ConditionalChange {
  return { kind: 'write', condition: { kind: 'absent' }, value: textValue(text) };
}

function replace(version: Version, text: string): ConditionalChange {
  return { kind: 'write', condition: { kind: 'version', version }, value: textValue(text) };
}

function add(by: number): ConditionalChange {
  return { kind: 'add', by: BigInt(by) };
}

/** The stored text, or `not: ` and the current text if the condition failed. */
function told(result: ConditionalResult): string {
  const { value } = (result.isApplied ? result.record : result.current.record) ?? {};
  const text = value === undefined ? 'nothing' : textOf(value);
  return result.isApplied ? text : `not: ${text}`;
}

function versionIn(result: ConditionalResult): Version {
  assert.ok(result.isApplied);
  return result.record.version;
}

describe('a conditional write', () => {
  it('creates a key only once, through any node', async () => {
    const cluster = await SimulatedCluster.start();
    assert.equal(told(await cluster.writeIf('replica0', key, create('one'))), 'one');
    assert.equal(told(await cluster.writeIf('replica3', key, create('two'))), 'not: one');
    assert.equal(await cluster.get('replica1', key), 'one');
    await cluster.delete('replica2', key);
    assert.equal(told(await cluster.writeIf('replica3', key, create('three'))), 'three');
  });

  it('replaces only the expected version', async () => {
    const cluster = await SimulatedCluster.start();
    const { version } = await cluster.put('replica0', key, 'one');
    const second = await cluster.writeIf('replica1', key, replace(version, 'two'));
    assert.equal(told(second), 'two');
    assert.equal(told(await cluster.writeIf('replica2', key, replace(version, 'x'))), 'not: two');
    const third = await cluster.writeIf('replica0', key, replace(versionIn(second), 'three'));
    assert.equal(told(third), 'three');
    await cluster.put('replica3', key, 'four');
    const late = await cluster.writeIf('replica0', key, replace(versionIn(third), 'y'));
    assert.equal(told(late), 'not: four');
  });

  it('applies every concurrent increment', async () => {
    const cluster = await SimulatedCluster.start();
    const sums = await cluster.time.settle(
      Promise.all(
        Array.from({ length: 40 }, (_, index) =>
          cluster.startWriteIf(cluster.names[index % 4] ?? '', key, add(index + 1), {
            timeoutMs: 9_000,
          }),
        ),
      ),
    );
    assert.equal(new Set(sums.map(told)).size, 40);
    assert.equal(await cluster.get('replica0', key), String((40 * 41) / 2));
  });

  it('does not time out under contention between coordinators', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true, flushMs: () => 3 });
    const untilMs = cluster.time.nowMs + 4_000;
    let sum = 0;
    const write = async (node: string) => {
      for (; cluster.time.nowMs < untilMs; sum++) {
        await cluster.startWriteIf(node, key, add(1), { timeoutMs: 2_000 });
      }
    };
    const clients = Array.from({ length: 64 }, (_, index) => write(cluster.names[index % 4] ?? ''));
    await cluster.time.settle(Promise.all(clients));
    assert.equal(await cluster.get('replica0', key), String(sum));
  });

  it('proceeds without an advisory lease when the granting node is unresponsive', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    const write = (node: string) => cluster.startWriteIf(node, key, add(1), { timeoutMs: 2_000 });
    const nodes = ['replica1', 'replica2', 'replica1', 'replica2'];
    await cluster.time.settle(Promise.all(nodes.map(write)));
    cluster.host('replica0').pause();
    const sums = await cluster.time.settle(Promise.all(nodes.map(write)));
    assert.deepEqual(sums.map(told).sort(), ['5', '6', '7', '8']);
  });

  it('costs one read and leaves no proposal when its condition fails', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    await cluster.writeIf('replica0', key, create('lock'));
    const startMs = cluster.time.nowMs;
    assert.equal(told(await cluster.writeIf('replica3', key, create('other'))), 'not: lock');
    assert.equal(cluster.time.nowMs - startMs, 2, 'one round trip and no flush');
    await cluster.time.advance(200);
    for (const node of cluster.names) assert.equal(proposalsOn(cluster, node), 0);
  });

  it('is rejected immediately when queued behind a conflicting write', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    const startMs = cluster.time.nowMs;
    const lock = (_: unknown, index: number) =>
      cluster.startWriteIf('replica0', key, create(`${index}`), { timeoutMs: 2_000 });
    const results = await cluster.time.settle(Promise.all(Array.from({ length: 1_000 }, lock)));
    assert.deepEqual(new Set(results.map(told)), new Set(['0', 'not: 0']));
    const tookMs = cluster.time.nowMs - startMs;
    assert.ok(tookMs < 20, `${tookMs} ms`);
  });

  it('reads the replicas if it arrives after the previous write completed', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    await cluster.writeIf('replica0', key, create('one'));
    await cluster.put('replica3', key, 'two');
    assert.equal(told(await cluster.writeIf('replica0', key, create('x'))), 'not: two');
  });

  it('takes three round trips, or two with a cached ballot', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true, flushMs: () => 10 });
    cluster.network.delayMs = () => 100;
    const roundTrips = async (write: () => Promise<unknown>) => {
      const startMs = cluster.time.nowMs;
      await write();
      return Math.floor((cluster.time.nowMs - startMs) / 200);
    };
    const write = () => cluster.writeIf('replica3', key, add(1));
    assert.equal(await roundTrips(() => cluster.put('replica3', key, '5')), 2);
    assert.equal(await roundTrips(write), 3);
    assert.equal(await roundTrips(write), 2);
    assert.equal(await roundTrips(write), 2);
  });

  it('takes one round trip and one flush when a replica coordinates it', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true, flushMs: () => 10 });
    cluster.network.delayMs = () => 100;
    const write = () => cluster.writeIf('replica0', key, add(1));
    await write();
    const startMs = cluster.time.nowMs;
    await write();
    assert.equal(cluster.time.nowMs - startMs, 210);
  });

  it('survives a crash of all replicas before the record is flushed', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    for (let sum = 1; sum <= 3; sum++) {
      assert.equal(told(await cluster.writeIf('replica0', key, add(1))), String(sum));
      for (const node of cluster.names) cluster.kill(node);
      const booted = cluster.names.slice(sum % 2).map((node) => cluster.boot(node));
      await cluster.time.settle(Promise.all(booted));
      await cluster.time.advance(1_000);
      assert.equal(await cluster.get('replica1', key), String(sum));
      if (sum % 2 === 1) await cluster.time.settle(cluster.boot('replica0'));
    }
  });

  it('survives a restart of one replica while the other has a corrupt record', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true, nodes: 2 });
    const { version } = await cluster.put('replica0', key, 'one');
    await cluster.time.advance(checkpointMs);
    assert.equal(told(await cluster.writeIf('replica0', key, replace(version, 'two'))), 'two');
    for (const node of cluster.names) cluster.kill(node);
    cluster.disk('replica0').flipRecord(Uint8Array.of(key), 1);
    await cluster.time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
    await assert.rejects(cluster.get('replica1', key));
    await cluster.time.advance(60_000);
    assert.equal(await cluster.get('replica1', key), 'two');
  });

  it('is completed by the next write if its coordinator crashed after the accept phase', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    const { version } = await cluster.put('replica0', key, 'one');
    await accept(cluster, ['replica0', 'replica1'], version, 'begun');
    assert.equal(await cluster.get('replica2', key), 'one');
    assert.equal(told(await cluster.writeIf('replica3', key, replace(version, 'x'))), 'not: begun');
    assert.equal(await cluster.get('replica2', key), 'begun');
  });

  it('is completed by Paxos repair if no other write follows', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    const { version } = await cluster.put('replica0', key, 'one');
    await accept(cluster, ['replica0', 'replica1'], version, 'begun');
    await cluster.time.advance(30_000);
    assert.equal(await cluster.get('replica2', key), 'one');
    await cluster.time.advance(30_000);
    assert.equal(await cluster.get('replica2', key), 'begun');
    for (const node of cluster.names) assert.equal(proposalsOn(cluster, node), 0);
  });

  it('is applied at most once when retried', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    await cluster.writeIf('replica0', key, add(1));
    await cluster.time.advance(200);
    // The proposal is accepted, then the coordinator is isolated.
    const lost = cluster.startWriteIf('replica3', key, add(1), { timeoutMs: 500 });
    const uncertain = lost.then(
      () => undefined,
      (error: unknown) => QuorateError.from(error),
    );
    await cluster.time.until(() => proposalsOn(cluster, 'replica0') > 0);
    cluster.network.isolate('replica3');
    const error = await cluster.time.settle(uncertain);
    assert.equal(error?.mayHaveApplied, true);
    const attempt = parseAttempt(String(error?.details['attempt']));
    assert.ok(attempt !== undefined);
    assert.equal(told(await cluster.writeIf('replica1', key, add(1))), '3');
    for (const node of ['replica1', 'replica2']) {
      assert.equal(told(await cluster.writeIf(node, key, add(1), { attempt })), '2');
    }
    assert.equal(await cluster.get('replica0', key), '3');
  });

  it('times out while queued behind other writes', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true, flushMs: () => 100 });
    const outcomes = await cluster.time.settle(
      Promise.allSettled(
        Array.from({ length: 5 }, (_, n) =>
          // Increments with a request id are not batched.
          cluster.startWriteIf('replica0', key, add(1), {
            timeoutMs: n < 4 ? 500 : 150,
            requestId: `r${n}`,
          }),
        ),
      ),
    );
    const failed = outcomes.flatMap((one) => (one.status === 'rejected' ? [one.reason] : []));
    assert.ok(failed.length > 0 && failed.length < 5);
    assert.equal(QuorateError.from(failed.at(-1)).mayHaveApplied, false);
    const uncertain = failed.filter((one) => QuorateError.from(one).mayHaveApplied).length;
    const sum = Number(await cluster.get('replica1', key));
    assert.ok(sum >= 5 - failed.length && sum <= 5 - failed.length + uncertain);
  });

  it('fails early on an isolated node and can be retried on another', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    const { version } = await cluster.put('replica0', key, 'one');
    await cluster.time.advance(1_000);
    cluster.network.isolate('replica0');
    const startMs = cluster.time.nowMs;
    const change = replace(version, 'two');
    const failed = cluster.writeIf('replica0', key, change, { requestId: 'r' });
    const error = QuorateError.from(await failed.catch((thrown: unknown) => thrown));
    assert.ok(cluster.time.nowMs - startMs < 1_100, `${cluster.time.nowMs - startMs} ms`);
    const attempt = parseAttempt(String(error.details['attempt']));
    const repeated = await cluster.writeIf('replica1', key, change, { requestId: 'r', attempt });
    assert.equal(told(repeated), 'two');
  });

  it('waits for temporarily slow replicas', async () => {
    const cluster = await SimulatedCluster.start();
    cluster.network.delayMs = () => 700;
    await cluster.time.advance(1_000);
    const slow = cluster.startWriteIf('replica3', key, create('one'), { timeoutMs: 10_000 });
    assert.equal(told(await cluster.time.settle(slow)), 'one');
  });

  it('does not block later writes when its outcome depends on an unresponsive replica', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true, flushMs: () => 3 });
    await cluster.writeIf('replica0', key, add(1));
    cluster.host('replica1').pause();
    const overtaken = cluster.startWriteIf('replica0', key, add(1)).catch(QuorateError.from);
    await cluster.time.advance(5);
    await cluster.put('replica3', key, '10');
    const startMs = cluster.time.nowMs;
    assert.equal(told(await cluster.writeIf('replica0', key, add(1))), '11');
    assert.ok(cluster.time.nowMs - startMs < 1_000, `${cluster.time.nowMs - startMs} ms`);
    assert.ok((await cluster.time.settle(overtaken)) instanceof QuorateError);
  });

  it('increments a number that ends in a line break', async () => {
    const cluster = await SimulatedCluster.start();
    for (const [text, sum] of [
      ['0\n', '1'],
      ['41 \r\n', '42'],
      ['-9223372036854775808\r\n', '-9223372036854775807'],
    ] as const) {
      await cluster.put('replica0', key, text);
      assert.equal(told(await cluster.writeIf('replica3', key, add(1))), sum);
      assert.equal(await cluster.get('replica2', key), sum);
    }
    for (const text of ['\n', '1\n2\n']) {
      await cluster.put('replica0', key, text);
      await assert.rejects(cluster.writeIf('replica3', key, add(1)), { code: 'NOT_A_NUMBER' });
    }
  });

  it('refuses to increment a non-integer value', async () => {
    const cluster = await SimulatedCluster.start();
    await cluster.put('replica0', key, 'seven');
    await assert.rejects(cluster.writeIf('replica1', key, add(1)), { code: 'NOT_A_NUMBER' });
    assert.equal(await cluster.get('replica2', key), 'seven');
  });

  it('recreates an expired key', async () => {
    const cluster = await SimulatedCluster.start();
    const lock = (text: string): ConditionalChange => ({ ...create(text), ttlMs: 5_000 });
    assert.equal(told(await cluster.writeIf('replica0', key, lock('a'))), 'a');
    assert.equal(told(await cluster.writeIf('replica1', key, lock('b'))), 'not: a');
    await cluster.time.advance(6_000);
    const second = await cluster.writeIf('replica1', key, lock('b'));
    assert.equal(told(second), 'b');
    assert.equal(told(await cluster.writeIf('replica0', key, lock('c'))), 'not: b');
  });
});

function proposalsOn(cluster: SimulatedCluster, node: string): number {
  return cluster.engine(node).parts.storage.proposals.count;
}

/** Simulates a coordinator that crashes after `nodes` have accepted its proposal. */
async function accept(
  cluster: SimulatedCluster,
  nodes: readonly string[],
  base: Version,
  text: string,
): Promise<void> {
  const madeAt = base.clock + 1n;
  const record = {
    version: versionAfter(base),
    value: textValue(text),
    origin: { madeAt, requestId: 'abandoned', keyAbsentSince: undefined },
  };
  const proposal = { ballot: { clock: madeAt, node: 'replica3' }, record };
  const kept = nodes.map((node) =>
    cluster.engine(node).parts.storage.propose([{ key: Uint8Array.of(key), ...proposal }]),
  );
  await cluster.time.settle(Promise.all(kept));
}
