/** A request to a slow replica outlives its write, and must not retain values that its quota does not count. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ConditionalChange } from '../../../../src/model/request.ts';
import type { Version } from '../../../../src/model/version.ts';
import { requestBytes } from '../../../../src/server/protocol/message-bytes.ts';
import {
  type ReplicaReply,
  type ReplicaRequest,
  refused,
} from '../../../../src/server/protocol/replica-messages.ts';
import { retainedBytes } from '../../../support/runtime/heap-growth.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';

const valueBytes = 100_000;
const options = { level: 'QUORUM', timeoutMs: 30_000, isExplained: false } as const;

/** Counts the messages and replies with a value that are still reachable. */
class Values {
  readonly #references: WeakRef<object>[] = [];

  /** A key and a value that are views of one message, as a decoder returns them. */
  message(key: number) {
    const message = new Uint8Array(1 + valueBytes).fill(key);
    this.#references.push(new WeakRef(message.buffer));
    const value = { kind: 'bytes', bytes: message.subarray(1) } as const;
    return { key: message.subarray(0, 1), value };
  }

  /** Gives a reply its own copy of the value, as the network does. */
  copyOf(reply: ReplicaReply): ReplicaReply {
    if (!('record' in reply) || reply.record?.value?.bytes.length !== valueBytes) return reply;
    const copy = structuredClone(reply);
    this.#references.push(new WeakRef(copy.record?.value?.bytes.buffer ?? assert.fail()));
    return copy;
  }

  async retained(): Promise<number> {
    assert.ok(this.#references.length > 0);
    await retainedBytes();
    return this.#references.filter((reference) => reference.deref() !== undefined).length;
  }
}

/** Routes the requests of replica0 through `intercept`, which returns whether it has taken one. */
async function start(
  intercept: (
    node: string,
    request: ReplicaRequest,
    onReply: (reply: ReplicaReply) => void,
  ) => unknown,
) {
  const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
  const versions: Version[] = [];
  for (let key = 0; key < 4; key++)
    versions.push((await cluster.put('replica1', key, 'x'.repeat(valueBytes), 'ALL')).version);
  const values = new Values();
  const { coordinator, replicas } = cluster.engine('replica0').parts;
  const clientOf = replicas.clientOf.bind(replicas);
  const copying = (onReply: (reply: ReplicaReply) => void) => (reply: ReplicaReply) =>
    onReply(values.copyOf(reply));
  replicas.clientOf = (node) => ({
    hasCapacity: () => true,
    send: (request, deadlineMs, onReply, urgency) =>
      intercept(node, request, onReply) ||
      clientOf(node).send(request, deadlineMs, copying(onReply), urgency),
  });
  const update = (key: number, change: Partial<ConditionalChange> = {}) => {
    const condition = { kind: 'version', version: versions[key] ?? assert.fail() } as const;
    const message = values.message(key);
    const whole = {
      kind: 'write',
      condition,
      value: message.value,
      ...change,
    } as ConditionalChange;
    return coordinator.writeIf({ ...options, key: message.key, change: whole });
  };
  return { cluster, coordinator, values, update };
}

for (const slow of ['replica2', 'replica0']) {
  describe(`behind a slow ${slow === 'replica0' ? 'local disk' : 'link'}`, () => {
    /** Like a full link or disk queue, keeps small requests and refuses large ones. */
    async function startWithQueue() {
      const waiting: unknown[] = [];
      const started = await start((node, request, onReply) => {
        if (node !== slow) return false;
        if (requestBytes(request) < valueBytes) waiting.push({ request, onReply });
        else void Promise.resolve(refused('not-now')).then(onReply);
        return true;
      });
      const assertReleased = async (call: () => Promise<unknown>) => {
        await started.cluster.time.settle(call().then(() => undefined));
        // Hints are flushed, and the other replicas have stored the record.
        await started.cluster.time.advance(500);
        assert.ok(waiting.length > 0);
        assert.equal(await started.values.retained(), 0);
      };
      return { ...started, assertReleased };
    }

    it('a finished put keeps no value', async () => {
      const { coordinator, values, assertReleased } = await startWithQueue();
      await assertReleased(() => coordinator.write({ ...options, ...values.message(0) }));
    });

    it('an applied conditional write keeps no value', async () => {
      const { update, assertReleased } = await startWithQueue();
      await assertReleased(async () => assert.ok((await update(0)).isApplied));
    });

    it('the commit of a conditional delete does not keep the replaced value', async () => {
      const { update, assertReleased } = await startWithQueue();
      await assertReleased(async () =>
        assert.ok((await update(0, { value: undefined })).isApplied),
      );
    });

    it('a failed conditional write keeps no value, although its read has asked that replica', async () => {
      const { cluster, update, assertReleased } = await startWithQueue();
      // The read has to write the newest record back, and hedges meanwhile.
      const { version } = await cluster.put('replica1', 1, 'x', 'ALL');
      const newer = { version: { ...version, clock: version.clock + 2n }, value: textValue('y') };
      await cluster.give('replica1', Uint8Array.of(1), newer);
      await assertReleased(async () => assert.ok(!(await update(1)).isApplied));
    });
  });
}

describe('a finished get', () => {
  it('keeps no value after a write-back that a full link has refused', async () => {
    const waiting: unknown[] = [];
    const { cluster, coordinator, values } = await start((node, request, onReply) => {
      if (node !== 'replica2') return false;
      if (request.operation !== 'replicate') return waiting.push(onReply);
      return Promise.resolve(refused('not-sent')).then(onReply);
    });
    const { version } = await cluster.put('replica1', 0, 'x', 'ALL');
    const weak = { ...version, clock: (version.clock + 2n) | 1n };
    const key = Uint8Array.of(0);
    await cluster.give('replica1', key, {
      version: weak,
      value: textValue('y'.repeat(valueBytes)),
    });
    await cluster.time.settle(coordinator.get({ ...options, key }).then(() => undefined));
    await cluster.time.advance(500);
    assert.ok(waiting.length > 0);
    assert.equal(await values.retained(), 0);
  });
});

describe('a conditional write', () => {
  it('keeps no value once it has stopped waiting for a slow grantor', async () => {
    const waiting: ReplicaRequest[] = [];
    const callbacks: unknown[] = [];
    const { cluster, values, update } = await start((_node, request, onReply) => {
      if (!request.operation.endsWith('advisory-lease')) return false;
      callbacks.push(onReply);
      return waiting.push(request);
    });
    // A recent ballot of another coordinator makes the key contended.
    const { replica, ring } = cluster.engine('replica1').parts;
    const { version } = await cluster.put('replica1', 9, 'x');
    const ballot = { clock: version.clock + (100n << 16n), node: 'replica1' };
    const prepare = { operation: 'prepare', epoch: ring.current.epoch, ballot } as const;
    const unconditional = { condition: undefined, judgedAtMs: undefined, attempt: undefined };
    const request = { ...prepare, ...unconditional, key: Uint8Array.of(0), isValueWanted: false };
    for (const each of [replica, cluster.engine('replica2').parts.replica])
      each.handle([request], () => undefined);
    await cluster.time.settle(update(0).then(({ isApplied }) => assert.ok(isApplied)));
    await cluster.time.advance(500);
    assert.deepEqual([waiting.length, await values.retained()], [2, 0]);
  });

  it('keeps only the promises of its current round while it retries', async () => {
    let accepts = 0;
    const { cluster, values, update } = await start((_node, { operation }, onReply) => {
      if (operation !== 'accept') return false;
      void Promise.resolve(refused('not-now')).then(onReply);
      return ++accepts;
    });
    update(0).catch(() => undefined);
    await cluster.time.advance(10_000);
    assert.ok(accepts > 60, `${accepts} accepts`);
    assert.ok((await values.retained()) <= 3);
  });
});
