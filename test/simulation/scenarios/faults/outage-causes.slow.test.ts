/** A call that ends during a retry names the refusal, but only while that outage may still explain it. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/client/index.ts';
import { fastLink } from '../../../support/network/simulated-pipeline.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SimulatedConnection } from '../../../support/simulated-connection.ts';

const refusal = 'NOT_ENOUGH_REPLICAS';
const work = () => 'done';

/** A client of the only node of three that is up. */
async function withoutQuorum(timeoutMs = 3_000) {
  const cluster = await SimulatedCluster.start({ nodes: 3 });
  const { time } = cluster;
  let delayMs = 1;
  const link = { ...fastLink, responseDelayMs: () => delayMs };
  const open = (node: string) => new SimulatedConnection(cluster, node, link);
  const options = { coordinator: 'replica0', timeoutMs };
  const client = await time.settle(connectClient(cluster, options, undefined, open));
  const others = cluster.names.slice(1);
  for (const node of others) cluster.kill(node);
  await time.advance(3_000);
  return {
    client,
    time,
    /** Delays later responses to single-key calls. */
    delayResponses: (ms: number) => {
      delayMs = ms;
    },
    recover: async () => {
      await time.settle(Promise.all(others.map((node) => cluster.boot(node))));
      await time.advance(1_000);
    },
    abortAfter: (ms: number) => {
      const controller = new AbortController();
      time.at(time.nowMs + ms, () => controller.abort());
      return controller.signal;
    },
  };
}

/** The code of a call's error, and the failure that it names. */
const causeOf = (call: Promise<unknown>) =>
  call.then(
    () => assert.fail('the call has succeeded'),
    (error: unknown) => {
      const { code, details } = QuorateError.from(error);
      return [code, details['lastFailure']];
    },
  );

describe('a refusal whose retry has no response yet', () => {
  it('is named by a call that times out, which keeps its code', async () => {
    const { client, time, delayResponses } = await withoutQuorum();
    const causes = Promise.all([client.get('a'), client.put('a', 1)].map(causeOf));
    await time.advance(2_000);
    delayResponses(5_000);
    assert.deepEqual(await time.settle(causes), [
      ['READ_TIMEOUT', refusal],
      ['WRITE_TIMEOUT', refusal],
    ]);
  });

  for (const abortMs of [3_200, 7_000]) {
    it(`is named by a lock that is aborted after ${abortMs} ms, when its request has timed out`, async () => {
      const { client, time, delayResponses, abortAfter } = await withoutQuorum();
      const cause = causeOf(client.lock('a', { signal: abortAfter(abortMs) }, work));
      await time.advance(2_000);
      delayResponses(5_000);
      const [code, lastFailure] = await time.settle(cause);
      assert.deepEqual([code, lastFailure], ['CANCELLED', refusal]);
    });
  }
});

describe('a refusal of the update at the head of a queue', () => {
  it('is named by the queued updates, if each is aborted just after its turn has come', async () => {
    const { client, time, delayResponses, abortAfter } = await withoutQuorum();
    delayResponses(20);
    const calls = Array.from({ length: 20 }, (_, index) =>
      client.update('a', work, { signal: abortAfter(150 + index) }),
    );
    for (const cause of await time.settle(Promise.all(calls.map(causeOf))))
      assert.deepEqual(cause, ['CANCELLED', refusal]);
  });
});

describe('a refusal of an outage that is over', () => {
  type Scene = Awaited<ReturnType<typeof withoutQuorum>>;

  /** Aborts calls before their first response. Most of them are still queued. */
  async function assertNotNamed({ client, time, delayResponses, abortAfter }: Scene) {
    delayResponses(200);
    const signal = abortAfter(100);
    const calls = Array.from({ length: 40 }, (_, index) => [
      client.lock(`lock${index}`, { signal }, work),
      client.update('counter', work, { signal }),
    ]);
    for (const [code, lastFailure] of await time.settle(Promise.all(calls.flat().map(causeOf)))) {
      assert.equal(code, 'CANCELLED');
      assert.notEqual(lastFailure, refusal);
    }
  }

  it('is not named after the client has been idle', async () => {
    const scene = await withoutQuorum();
    await assert.rejects(scene.time.settle(scene.client.tryLock('a', work)), { code: refusal });
    await scene.recover();
    await assertNotNamed(scene);
  });

  it('is not named while a call at ONE keeps the client busy', async () => {
    const scene = await withoutQuorum();
    const { client, time } = scene;
    let isOver = false;
    // The readers alternate, so that one of them is always in flight.
    scene.delayResponses(20);
    const readAtOne = async (startMs: number) => {
      await time.sleep(startMs);
      while (!isOver) await client.get('b', { consistency: 'ONE' });
    };
    const readers = Promise.all([0, 10].map(readAtOne));
    // The call times out instead if its last retry is still in flight at the deadline.
    assert.ok((await time.settle(causeOf(client.get('a')))).includes(refusal));
    await scene.recover();
    await assertNotNamed(scene);
    isOver = true;
    await time.settle(readers);
  });

  for (const stream of ['list', 'watch'] as const) {
    it(`is not named after a ${stream} has succeeded, although its call still waits`, async () => {
      const scene = await withoutQuorum(30_000);
      const { client, time } = scene;
      let isWaiting = true;
      const refused = Promise.allSettled([client.get('a')]).then(() => {
        isWaiting = false;
      });
      await time.advance(100);
      scene.delayResponses(20_000);
      await time.advance(600);
      scene.delayResponses(1);
      await scene.recover();
      const items = stream === 'list' ? client.list() : client.watch({ prefix: '' });
      await time.settle<unknown>(items[Symbol.asyncIterator]().next());
      await assertNotNamed(scene);
      assert.ok(isWaiting);
      await time.settle(refused);
    });
  }
});
