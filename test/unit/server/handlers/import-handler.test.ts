import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ImportEntriesResponse_Outcome as Outcome } from '../../../../generated/quorate/v1/cluster.ts';
import { clockAtMs } from '../../../../src/model/version.ts';
import type { Value } from '../../../../src/model/versioned-value.ts';
import type { Coordinator } from '../../../../src/server/coordinator/coordinator.ts';
import { importEntries } from '../../../../src/server/handlers/import-handler.ts';
import { entryToWire } from '../../../../src/wire/codecs/entry-proto.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

describe('an import as new', () => {
  const key = Uint8Array.of(7);

  /** Imports a value for the key, with client operations interleaved before the write. */
  async function importWhile(cluster: SimulatedCluster, meanwhile: () => Promise<unknown>) {
    const { coordinator, hybridClock, ring } = cluster.engine('replica0').parts;
    await cluster.put('replica0', 7, 'old');
    const { record } = await cluster.read('replica0', 7);
    assert.ok(record !== undefined);
    const expireTimeMs = cluster.host('replica0').realtimeMs() + 3_600_000;
    const value = { ...record.value, expireTimeMs } as Value;
    const entries = [entryToWire({ key, record: { ...record, value } }, ring.current)];
    await cluster.delete('replica0', 7);
    const watched = {
      get: coordinator.get.bind(coordinator),
      probeEmptyRange: coordinator.probeEmptyRange.bind(coordinator),
      writeBatch: coordinator.writeBatch.bind(coordinator),
      writeIf: async (request: Parameters<Coordinator['writeIf']>[0]) => {
        await meanwhile();
        return coordinator.writeIf(request);
      },
    } as unknown as Coordinator;
    const components = {
      clock: cluster.host('replica0'),
      coordinator: watched,
      hybridClock,
      ring,
    };
    const request = { entries, asNew: true, overwrite: false, dryRun: false };
    const context = { timeoutMs: 2_000, onCancel: () => undefined };
    await cluster.time.settle(importEntries(components, request, context));
    const { value: found } = (await cluster.read('replica1', 7)).record ?? {};
    return {
      text: found && Buffer.from(found.bytes).toString(),
      expiresAsBefore: found?.expireTimeMs === expireTimeMs,
    };
  }

  it('restores a deleted key with its original expiry time', async () => {
    const cluster = await SimulatedCluster.start();
    const found = await importWhile(cluster, async () => undefined);
    assert.deepEqual(found, { text: 'old', expiresAsBefore: true });
  });

  it('never overwrites a concurrent client write', async () => {
    const cluster = await SimulatedCluster.start();
    const newer = { kind: 'text', bytes: Buffer.from('newer') } as const;
    const { text } = await importWhile(cluster, () =>
      cluster.startWrite('replica1', 7, newer, 'QUORUM', 2_000),
    );
    assert.equal(text, 'newer');
  });
});

describe('a plain import', () => {
  it('preserves a later conditional write even if its version is lower', async () => {
    const cluster = await SimulatedCluster.start();
    const { coordinator, hybridClock, ring } = cluster.engine('replica0').parts;
    const clock = cluster.host('replica0');
    const textOf = (text: string) => ({ kind: 'text', bytes: Buffer.from(text) }) as const;
    const importOf = async (atMs: number) => {
      const version = { clock: clockAtMs(atMs), node: 'replica9' };
      const keyed = { key: Uint8Array.of(7), record: { version, value: textOf('imported') } };
      const entries = [entryToWire(keyed, ring.current)];
      const request = { entries, asNew: false, overwrite: false, dryRun: false };
      const context = { timeoutMs: 2_000, onCancel: () => undefined };
      await cluster.time.settle(
        importEntries({ clock, coordinator, hybridClock, ring }, request, context),
      );
      return cluster.get('replica1', 7);
    };
    const beforeMs = clock.realtimeMs();
    await cluster.time.advance(1_000);
    const condition = { kind: 'absent' } as const;
    await cluster.writeIf('replica0', 7, { kind: 'write', condition, value: textOf('created') });
    assert.equal(await importOf(beforeMs), 'created');
    await cluster.time.advance(1_000);
    assert.equal(await importOf(clock.realtimeMs()), 'imported');
  });
});

describe('the import of a sorted batch', () => {
  const keys = [Uint8Array.of(7, 1), Uint8Array.of(7, 2), Uint8Array.of(7, 3)];

  async function prepare() {
    const cluster = await SimulatedCluster.start();
    const engine = cluster.engine('replica0');
    const clock = cluster.host('replica0');
    const version = { clock: clockAtMs(clock.realtimeMs() - 1_000), node: 'replica9' };
    const recordOf = (text: string) =>
      ({ version, value: { kind: 'text', bytes: Buffer.from(text) } }) as const;
    const entries = keys.map((key) =>
      entryToWire({ key, record: recordOf('imported') }, engine.parts.ring.current),
    );
    const request = { entries, asNew: false, overwrite: false, dryRun: false };
    const run = async () =>
      (
        await cluster.time.settle(
          importEntries({ ...engine.parts, clock }, request, { timeoutMs: 5_000 }),
        )
      ).outcomes;
    return { cluster, engine, version, recordOf, run };
  }

  it('reads no single keys if its range is empty', async (t) => {
    const { engine, run } = await prepare();
    const { mock } = t.mock.method(engine.parts.coordinator, 'get');
    assert.deepEqual(await run(), Array(3).fill(Outcome.STORED));
    assert.equal(mock.callCount(), 0);
  });

  it('finds a conflicting value at any position, even on a single replica', async () => {
    for (const key of keys) {
      const { cluster, recordOf, run } = await prepare();
      await cluster.give('replica2', key, recordOf('different'));
      await assert.rejects(run(), /already has a different value/);
    }
  });

  it('stores nothing below the GC threshold of an empty range', async () => {
    const { cluster, engine, version, run } = await prepare();
    await cluster.time.settle(
      cluster.engine('replica2').parts.gcThresholds.raise([7], () => version.clock + 1n),
    );
    assert.deepEqual(await run(), Array(3).fill(Outcome.BELOW_FLOOR));
    assert.equal(engine.parts.storage.entryCount(), 0);
  });

  it('waits for an unresponsive replica no longer than the timeout of the range check', async () => {
    const { cluster, engine } = await prepare();
    const clock = cluster.host('replica0');
    cluster.host('replica2').pause();
    const startMs = clock.monotonicMs();
    const probed = engine.parts.coordinator.probeEmptyRange(
      { start: new Uint8Array(), end: undefined },
      20,
    );
    const ended = probed.then((found) => [found, Math.round(clock.monotonicMs() - startMs)]);
    assert.deepEqual(await cluster.time.settle(ended), [undefined, 20]);
  });

  it('succeeds while a replica is unreachable', async () => {
    const { cluster, run } = await prepare();
    cluster.network.isolate('replica2');
    assert.deepEqual(await run(), Array(3).fill(Outcome.STORED));
  });
});
