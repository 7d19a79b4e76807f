import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { ImportEntriesResponse_Outcome as Outcome } from '../../../../generated/quorate/v1/cluster.ts';
import { encodeText } from '../../../../src/base/bytes.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { clockAtMs } from '../../../../src/model/version.ts';
import { importEntries } from '../../../../src/server/handlers/import-handler.ts';
import { NodeReplicaDirectory } from '../../../../src/server/node/replica-directory.ts';
import type { ReplicaClient } from '../../../../src/server/protocol/ports.ts';
import type { ReplicaRequest } from '../../../../src/server/protocol/replica-messages.ts';
import { entryToWire } from '../../../../src/wire/codecs/entry-proto.ts';
import { SimulatedCluster, textOf, textValue } from '../../../support/simulated-cluster.ts';

type Operation = ReplicaRequest['operation'];
const phases = ['prepare-batch', 'accept-batch', 'replicate-batch'] as const;
const keys = ['a', 'b', 'c'];
const nodes = ['replica0', 'replica1', 'replica2'];
const absent = { kind: 'absent' } as const;

async function setUp(options: Parameters<typeof SimulatedCluster.start>[0] = {}) {
  const cluster = await SimulatedCluster.start({ nodes: 3, ...options });
  const engine = cluster.engine('replica0');
  const clock = cluster.host('replica0');
  const version = { clock: clockAtMs(clock.realtimeMs() - 1_000), node: 'replica9' };
  const start = async (names: readonly string[], mode: object = { asNew: true }) => {
    const entries = names.map((name, index) => {
      const record = { version, value: textValue(`imported ${index}`) };
      return entryToWire({ key: encodeText(name), record }, engine.parts.ring.current);
    });
    const request = { entries, asNew: false, overwrite: false, dryRun: false, ...mode };
    return (await importEntries({ ...engine.parts, clock }, request, { timeoutMs: 9_000 }))
      .outcomes;
  };
  const run = (...args: Parameters<typeof start>) => cluster.time.settle(start(...args));
  const textAt = async (name: string, by = 'replica1') => {
    const { record } = await cluster.read(by, name.charCodeAt(0));
    return record?.value && textOf(record.value);
  };
  return { cluster, engine, start, run, textAt };
}

/** Delays one operation that the importing node sends to some replicas until `gate` resolves. */
function intercept(
  context: TestContext,
  { operation, at }: { operation: Operation; at: readonly string[] },
  gate: () => Promise<unknown>,
): void {
  const { prototype } = NodeReplicaDirectory;
  const { clientOf } = prototype;
  context.mock.method(
    prototype,
    'clientOf',
    function (this: NodeReplicaDirectory, node: string): ReplicaClient {
      const client = clientOf.call(this, node);
      return {
        hasCapacity: (bytes) => client.hasCapacity(bytes),
        send(...args) {
          if (args[0].operation !== operation || !at.includes(node)) return client.send(...args);
          void gate().then(() => client.send(...args));
        },
      };
    },
  );
}

const never = () => new Promise(() => undefined);

describe('a bulk import', () => {
  for (const [name, mode] of Object.entries({
    'new values': { asNew: true },
    'an export': {},
  })) {
    it(`stores ${name} on every replica without single-key writes`, async (context) => {
      const { cluster, engine, run } = await setUp({ nodes: 5 });
      const mocks = (['write', 'writeIf'] as const).map((method) =>
        context.mock.method(engine.parts.coordinator, method),
      );
      const many = Array.from({ length: 1_100 }, (_, index) => `key${index}`);
      assert.deepEqual(await run(many, mode), Array(many.length).fill(Outcome.STORED));
      assert.deepEqual(
        mocks.map(({ mock }) => mock.callCount()),
        [0, 0],
      );
      for (const [index, key] of many.map(encodeText).entries()) {
        for (const node of cluster.replicasOf(key)) {
          const { value } = cluster.engine(node).parts.storage.get(key) ?? {};
          assert.equal(value && textOf(value), `imported ${index}`);
        }
      }
      for (const node of cluster.names)
        assert.equal(cluster.engine(node).parts.storage.proposals.count, 0);
    });
  }

  it('keeps a value that one replica has missed, whatever its version', async () => {
    // A create would start its chain at the baseline, above this record.
    const { cluster, run, textAt } = await setUp({ versionBaseline: 1_000n });
    const record = { version: { clock: 1n, node: 'replica9' }, value: textValue('old') };
    for (const node of ['replica1', 'replica2']) await cluster.give(node, encodeText('b'), record);
    assert.deepEqual(await run(keys), [Outcome.STORED, Outcome.KEPT, Outcome.STORED]);
    await cluster.time.advance(60_000);
    assert.equal(await textAt('b'), 'old');
  });

  it('stores one value of a repeated key', async () => {
    const { run, textAt } = await setUp();
    assert.deepEqual(await run(['a', 'a']), [Outcome.STORED, Outcome.KEPT]);
    assert.equal(await textAt('a'), 'imported 0');
  });

  for (const operation of phases) {
    it(`keeps a put that is acknowledged before ${operation}`, async (context) => {
      const { cluster, run, textAt } = await setUp();
      let put: Promise<unknown> | undefined;
      intercept(context, { operation, at: nodes }, () => {
        put ??= cluster.startWrite(
          'replica1',
          'b'.charCodeAt(0),
          textValue('client'),
          'QUORUM',
          2_000,
        );
        return put;
      });
      await run(keys);
      assert.deepEqual([await textAt('a'), await textAt('b')], ['imported 0', 'client']);
    });

    it(`creates a key once if a client also creates it before ${operation}`, async (context) => {
      const { cluster, run, textAt } = await setUp();
      const change = { kind: 'write', condition: absent, value: textValue('client') } as const;
      let create: ReturnType<typeof cluster.startWriteIf> | undefined;
      intercept(context, { operation, at: nodes }, () => {
        create ??= cluster.startWriteIf('replica1', 'b'.charCodeAt(0), change);
        return create;
      });
      const [, outcome] = await run(keys);
      const found = [outcome, (await create)?.isApplied, await textAt('b')];
      const isChosen = operation === 'replicate-batch';
      assert.deepEqual(
        found,
        isChosen ? [Outcome.STORED, false, 'imported 1'] : [Outcome.KEPT, true, 'client'],
      );
    });

    it(`stores every key if a replica never responds to ${operation}`, async (context) => {
      const { run, textAt } = await setUp();
      intercept(context, { operation, at: ['replica2'] }, never);
      assert.deepEqual(await run(keys), Array(3).fill(Outcome.STORED));
      assert.equal(await textAt('c'), 'imported 2');
    });
  }

  it('is completed by the replicas if the coordinator dies before the commit', async (context) => {
    const { cluster, start, textAt } = await setUp();
    intercept(context, { operation: 'replicate-batch', at: nodes }, never);
    start(keys).catch(() => undefined);
    await cluster.time.advance(500);
    cluster.kill('replica0');
    await cluster.time.advance(60_000);
    assert.equal(await textAt('c'), 'imported 2');
    assert.equal(cluster.engine('replica1').parts.storage.proposals.count, 0);
  });

  it('counts a key as written if a client has already replaced its value', async (context) => {
    const { cluster, run, textAt } = await setUp();
    let put: Promise<unknown> | undefined;
    intercept(context, { operation: 'replicate-batch', at: nodes }, () => {
      put ??= cluster.startWrite('replica1', 'b'.charCodeAt(0), textValue('client'), 'ALL', 2_000);
      return put;
    });
    assert.deepEqual(await run(keys), Array(3).fill(Outcome.STORED));
    assert.equal(await textAt('b'), 'client');
  });

  for (const operation of ['accept-batch', 'replicate-batch'] as const) {
    for (const versionBaseline of [0n, 1_000n]) {
      it(`does not recreate a key that is deleted while ${operation} stalls, with baseline ${versionBaseline}`, async (context) => {
        const { cluster, start, textAt } = await setUp({ versionBaseline });
        await cluster.delete('replica1', 'c'.charCodeAt(0), 'ALL');
        intercept(context, { operation, at: ['replica2'] }, never);
        const importing = start(keys);
        await cluster.time.advance(100);
        // A failed create completes the batch's proposal.
        const create = { kind: 'write', condition: absent, value: textValue('client') } as const;
        assert.ok(!(await cluster.writeIf('replica1', 'b'.charCodeAt(0), create)).isApplied);
        const consume = {
          kind: 'write',
          condition: { kind: 'present' },
          value: undefined,
        } as const;
        assert.ok((await cluster.writeIf('replica1', 'b'.charCodeAt(0), consume)).isApplied);
        const outcomes = await cluster.time.settle(importing);
        assert.deepEqual(
          [await textAt('a'), await textAt('b'), await textAt('c')],
          ['imported 0', undefined, 'imported 2'],
        );
        assert.deepEqual(outcomes, [Outcome.STORED, Outcome.KEPT, Outcome.STORED]);
      });
    }
  }

  it('stores every key if the GC threshold rises while its proposals are lost', async (context) => {
    const { cluster, start } = await setUp({ isDurable: true, tombstoneAgeMs: 1_000 });
    intercept(context, { operation: 'accept-batch', at: nodes }, never);
    await cluster.delete('replica0', 7);
    // Overlapping imports ensure that one spans the GC round. The key's first byte is its token.
    const imports = [];
    while (cluster.gcThresholdOf('replica0', 7) === 0n) {
      imports.push(start([`\x07${imports.length}`]));
      await cluster.time.advance(500);
    }
    const outcomes = await cluster.time.settle(Promise.all(imports));
    assert.deepEqual(outcomes.flat(), Array(imports.length).fill(Outcome.STORED));
  });

  it('writes each overwrite exactly once, as a put', async (context) => {
    const { engine, run } = await setUp();
    const [puts, batches] = (['write', 'writeBatch'] as const).map(
      (name) => context.mock.method(engine.parts.coordinator, name).mock,
    );
    assert.deepEqual(
      await run(keys, { asNew: true, overwrite: true }),
      Array(3).fill(Outcome.STORED),
    );
    assert.deepEqual([puts?.callCount(), batches?.callCount()], [3, 0]);
  });

  it('reports failing reads while a crash has left its keys in doubt, and soon resolves them', async (context) => {
    const { cluster, start } = await setUp({ isDurable: true });
    intercept(context, { operation: 'replicate-batch', at: nodes }, never);
    const many = Array.from({ length: 600 }, (_, index) => `key${index}`);
    start(many).catch(() => undefined);
    await cluster.time.advance(500);
    for (const node of nodes) cluster.kill(node);
    let resume = (): void => undefined;
    const paused = new Promise<void>((resolve) => {
      resume = resolve;
    });
    intercept(context, { operation: 'prepare', at: nodes }, () => paused);
    await cluster.time.settle(Promise.all(nodes.map((node) => cluster.boot(node))));
    const { healthMonitor, storage } = cluster.engine('replica1').parts;
    const state = () => ({
      doubted: storage.proposals.doubtedCount,
      failing: healthMonitor.report().failing.find(({ kind }) => kind === 'get')?.code,
    });
    assert.deepEqual(state(), { doubted: 600, failing: 'REPLICA_FAILURE' });
    resume();
    await cluster.time.advance(2_000);
    assert.deepEqual(state(), { doubted: 0, failing: undefined });
    assert.equal(storage.entryCount(), 600);
  });

  it('reports that records may be stored if the replicas fail after accepting', async (context) => {
    const { cluster, run } = await setUp();
    intercept(context, { operation: 'replicate-batch', at: nodes }, () => {
      cluster.network.isolate('replica0');
      return never();
    });
    await assert.rejects(run(keys), (error) => QuorateError.from(error).mayHaveApplied);
  });

  it('keeps a hint for a replica that misses the records of an export', async (context) => {
    const { cluster, run } = await setUp({ mode: 'HINTED-HANDOFF' });
    intercept(context, { operation: 'replicate-batch', at: ['replica2'] }, async () => {
      cluster.network.isolate('replica2');
      await never();
    });
    assert.deepEqual(await run(keys, {}), Array(3).fill(Outcome.STORED));
    await cluster.time.advance(1_000);
    assert.equal(cluster.hints('replica0', 'replica2'), 3);
  });
});
