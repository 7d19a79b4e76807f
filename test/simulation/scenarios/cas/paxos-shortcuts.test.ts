/** The shortcuts that `round-trips.slow.test.ts` counts must not change any outcome. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { clockAtMs } from '../../../../src/model/version.ts';
import type { ReplicaReply } from '../../../../src/server/protocol/replica-messages.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';
import { SimulatedConnection } from '../../../support/simulated-connection.ts';

describe('a replica that gets an accept again as a decisive one', () => {
  async function start() {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
    const { replicas, storage } = cluster.engine('replica0').parts;
    const key = Uint8Array.of(7);
    const clock = clockAtMs(cluster.host('replica0').realtimeMs());
    const origin = { madeAt: clock + 1n, requestId: 'a', keyAbsentSince: 0n };
    const proposal = { version: { clock, node: 'a', number: 1 }, value: textValue('a'), origin };
    const accept = (round: bigint, isDecisive = false) =>
      new Promise<ReplicaReply>((resolve) => {
        const ballot = { clock: clock + round, node: 'replica1' };
        const request = { operation: 'accept', epoch: 1, key, ballot, proposal } as const;
        replicas
          .clientOf('replica0')
          .send({ ...request, ...(isDecisive && { isDecisive }) }, Infinity, resolve);
      });
    // Raises the ceiling of the promises, so that only the proposals need an fsync.
    const ballot = { clock, node: 'replica1' };
    const prepare = { operation: 'prepare', epoch: 1, key, ballot, isValueWanted: false } as const;
    const unconditional = { condition: undefined, judgedAtMs: undefined, attempt: undefined };
    replicas.clientOf('replica0').send({ ...prepare, ...unconditional }, Infinity, () => undefined);
    await cluster.time.advance(10);
    return { cluster, accept, key, storage, fileSystem: cluster.disk('replica0').fileSystem };
  }

  it('votes only once its proposal is durable', async () => {
    const { cluster, accept, fileSystem } = await start();
    // A late request is not stored, which would wait for the fsync in any case.
    await cluster.time.advance(1_500);
    fileSystem.slownessMs = 500;
    void accept(1n);
    const startMs = cluster.time.nowMs;
    assert.equal((await cluster.time.settle(accept(1n, true))).outcome, 'ok');
    const tookMs = cluster.time.nowMs - startMs;
    assert.ok(tookMs >= 500 && tookMs < 1_000, `took ${tookMs} ms`);
  });

  it('persists the new ballot if the first accept had another', async () => {
    const { cluster, accept, key, storage } = await start();
    await cluster.time.settle(accept(1n));
    const first = storage.proposalOf(key)?.ballot.clock ?? assert.fail('not accepted');
    const second = accept(2n, true);
    assert.equal(storage.proposalOf(key)?.ballot.clock, first + 1n);
    assert.equal((await cluster.time.settle(second)).outcome, 'ok');
  });
});

describe('a coordinator that guesses from its own replica', () => {
  /** Runs the writes while replica0 is down. Nothing repairs it afterwards. */
  async function missing(cluster: SimulatedCluster, writes: () => Promise<unknown>) {
    await cluster.time.settle(cluster.stopNode('replica0'));
    await cluster.time.settle(writes());
    await cluster.time.settle(cluster.boot('replica0'));
    await cluster.time.advance(2_000);
  }

  async function start() {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, mode: 'NONE' });
    const clientAt = (coordinator: string) =>
      cluster.time.settle(connectClient(cluster, { coordinator }));
    const locksAt = (node: string) => {
      const connection = new SimulatedConnection(cluster, node);
      void connection.connect();
      return connection;
    };
    return { cluster, time: cluster.time, clientAt, locksAt, other: await clientAt('replica1') };
  }

  it('sets the TTL of a key that it has missed, and not of one whose delete it has missed', async () => {
    const { cluster, time, clientAt, other } = await start();
    for (const key of ['changed', 'deleted'])
      await time.settle(other.put(key, 'old', { consistency: 'ALL' }));
    await missing(cluster, () =>
      Promise.all([
        other.put('added', 'new'),
        other.put('changed', 'new'),
        other.delete('deleted'),
      ]),
    );
    const client = await clientAt('replica0');
    for (const [key, value] of [
      ['added', 'new'],
      ['changed', 'new'],
      ['deleted', undefined],
    ] as const) {
      assert.equal(
        Boolean(await time.settle(client.expire(key, 60_000))),
        value !== undefined,
        key,
      );
      assert.equal(await time.settle(other.get(key)), value);
    }
  });

  it('applies a write that it has proposed on a record replaced at the only other live replica', async () => {
    const { cluster, time, clientAt } = await start();
    const [client, writer] = [await clientAt('replica0'), await clientAt('replica2')];
    await time.settle(Promise.all([client.increment('a'), client.increment('b')]));
    await time.advance(100);
    cluster.network.cut('replica2', 'replica0');
    await time.settle(Promise.all([writer.put('a', '5'), writer.put('b', '5')]));
    cluster.kill('replica2');
    await time.advance(10);
    cluster.network.heal();
    await time.advance(5_000);
    const startMs = time.nowMs;
    assert.equal((await time.settle(client.increment('a'))).value, 6);
    assert.ok(await time.settle(client.expire('b', 60_000)));
    assert.ok(time.nowMs - startMs < 300, 'no call needed a retry by the client');
    assert.equal(await time.settle(client.get('b')), '5');
  });

  it('does not wait for a slow third replica because its own lags', async () => {
    const { cluster, time, clientAt, other } = await start();
    await time.settle(other.put('a', 'old', { consistency: 'ALL' }));
    let ifVersion = '';
    await missing(cluster, async () => ({ version: ifVersion } = await other.put('a', 'new')));
    cluster.network.delayMs = (...ends) => (ends.includes('replica2') ? 700 : 1);
    await time.advance(10_000);
    const client = await clientAt('replica0');
    assert.ok((await time.settle(client.put('a', 'next', { ifVersion, timeoutMs: 300 }))).applied);
  });

  it('neither renews nor releases a lock whose next holder it has missed', async () => {
    const { cluster, time, locksAt } = await start();
    const acquire = (name: string) => locksAt('replica1').acquire({ name });
    const first = await time.settle(Promise.all(['a', 'b'].map(acquire)));
    await time.advance(100);
    await missing(cluster, async () => {
      for (const { lease } of first) await locksAt('replica1').release(lease);
      await Promise.all(['a', 'b'].map(acquire));
    });
    const locks = locksAt('replica0');
    assert.equal((await time.settle(locks.renew(first[0]?.lease ?? ''))).held, false);
    assert.equal((await time.settle(locks.release(first[1]?.lease ?? ''))).released, false);
    for (const name of ['a', 'b'])
      assert.equal((await time.settle(locks.acquire({ name, noWait: true }))).acquired, false);
  });

  it('lets an earlier waiter go first', async () => {
    const { time, locksAt, other } = await start();
    const { lease } = await time.settle(locksAt('replica0').acquire({ name: 'a' }));
    // If it waited at a node, the later calls would be forwarded.
    const earlier = other.lock('a', () => 'earlier');
    await time.advance(500);
    await time.settle(locksAt('replica0').release(lease));
    const later = locksAt('replica0')
      .acquire({ name: 'a' })
      .then(() => 'later');
    assert.equal(await time.settle(Promise.race([earlier, later])), 'earlier');
  });
});
