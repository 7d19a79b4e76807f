/** Concurrent `update` calls on one key, through the real client and simulated nodes. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { json } from '../../../../src/client/keys/codec.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

async function start(flushMs = 1) {
  const options = { nodes: 3, isDurable: true, flushMs: () => flushMs };
  const cluster = await SimulatedCluster.start(options);
  const { time } = cluster;
  const connect = () => time.settle(connectClient(cluster));
  return { cluster, time, connect, client: await connect() };
}

const add = (sum = 0) => sum + 1;

function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'applied',
    (thrown: unknown) => {
      const { code, mayHaveApplied } = QuorateError.from(thrown);
      return mayHaveApplied ? 'unknown' : code;
    },
  );
}

/** The number of updates that closed-loop callers apply in five timeouts. */
async function appliedBy(clientCount: number, callersPerClient: number): Promise<number> {
  const { time, connect } = await start(5);
  const clients = [];
  while (clients.length < clientCount) clients.push(await connect());
  const timeoutMs = 200;
  const endMs = time.nowMs + 5 * timeoutMs;
  let applied = 0;
  const callers = clients.flatMap((client) =>
    Array.from({ length: callersPerClient }, async () => {
      while (time.nowMs < endMs) {
        const outcome = await outcomeOf(client.update('sum', add, { timeoutMs }));
        if (outcome === 'applied' && time.nowMs <= endMs) applied++;
      }
    }),
  );
  await time.settle(Promise.all(callers));
  return applied;
}

describe('concurrent updates of one key', () => {
  it('do not conflict within a client, however the key is spelled', async () => {
    const { time, client } = await start();
    let runs = 0;
    const change = (sum = 0) => {
      runs++;
      return sum + 1;
    };
    const view = client.view(json<number>(), { prefix: 'é:' });
    const calls = Array.from({ length: 15 }, () => [
      client.update('é:7', change),
      client.update(Buffer.from('é:7'), change),
      view.update(7, change),
      view.update(Buffer.from('7'), change),
    ]);
    await time.settle(Promise.all(calls.flat()));
    assert.deepEqual([runs, await time.settle(view.get(7))], [60, 60]);
  });

  it('keep 70% of their peak rate under overload, also from several clients', async () => {
    const peak = await appliedBy(1, 1);
    for (const clients of [1, 4]) {
      const applied = await appliedBy(clients, 50);
      assert.ok(applied >= 0.7 * peak, `${clients} clients applied ${applied}, one caller ${peak}`);
    }
  });

  it('are refused in time and as not applied if the queue is too long', async () => {
    const { time, client } = await start();
    const update = () => outcomeOf(client.update('sum', add, { timeoutMs: 200 }));
    const outcomes = await time.settle(Promise.all(Array.from({ length: 200 }, update)), 200);
    assert.deepEqual(new Set(outcomes), new Set(['applied', 'OVERLOADED']));
    const applied = outcomes.filter((outcome) => outcome === 'applied').length;
    assert.equal(await time.settle(client.get('sum')), applied);
  });

  it('take turns between clients', async () => {
    const { time, connect } = await start(5);
    const clients = [await connect(), await connect(), await connect(), await connect()];
    const slowAdd = (sum?: number) => time.sleep(20).then(() => add(sum));
    let applied = 0;
    let waitMax = 0;
    const callers = clients.flatMap((client) =>
      Array.from({ length: 5 }, async () => {
        while (applied < 200) {
          const before = applied;
          await client.update('sum', slowAdd, { timeoutMs: 30_000 });
          waitMax = Math.max(waitMax, applied++ - before);
        }
      }),
    );
    await time.settle(Promise.all(callers));
    assert.ok(waitMax < 60, `an update of 20 callers waited for ${waitMax} others`);
  });

  for (const lookupMs of [50, 100, 900]) {
    it(`get the error of a callback that throws after ${lookupMs} ms`, async () => {
      const { time, client } = await start();
      await time.settle(client.put('stock', 1));
      const sell = async (left = 0) => {
        await time.sleep(lookupMs);
        if (left === 0) throw new RangeError('sold out');
        return left - 1;
      };
      const buy = () => client.update('stock', sell).then(() => 'bought', String);
      const outcomes = await time.settle(
        Promise.all(Array.from({ length: 100 }, buy)),
        2_000 + lookupMs,
      );
      assert.deepEqual(outcomes, ['bought', ...Array(99).fill('RangeError: sold out')]);
    });
  }

  it('still write one at a time when some callbacks throw', async () => {
    const { time, client } = await start();
    let runs = 0;
    const calls = Array.from({ length: 100 }, (_, index) =>
      client.update<number>('sum', (sum) => {
        runs++;
        if (index % 2 === 0) throw new RangeError('invalid');
        return add(sum);
      }),
    );
    await time.settle(Promise.allSettled(calls));
    assert.equal(await time.settle(client.get('sum')), 50);
    assert.equal(runs, 100);
  });

  it('pass a callback that hangs or throws', async () => {
    const { time, client } = await start();
    void client.update('sum', () => new Promise<number>(() => undefined));
    const failed = outcomeOf(client.update('sum', () => Promise.reject(new RangeError('no'))));
    assert.equal((await time.settle(client.update('sum', add), 200)).value, 1);
    assert.equal(await failed, 'INTERNAL');
  });

  it('keep succeeding under sustained overload, and run no refused callback', async () => {
    const { time, client } = await start();
    let runs = 0;
    const slowAdd = (sum?: number) => {
      runs++;
      return time.sleep(50).then(() => add(sum));
    };
    const outcomes = [];
    for (let call = 0; call < 200; call++) {
      outcomes.push(outcomeOf(client.update('sum', slowAdd, { timeoutMs: 200 })));
      await time.advance(20);
    }
    const applied = (await time.settle(Promise.all(outcomes))).filter((is) => is === 'applied');
    assert.ok(applied.length >= 55 && runs < 80, `${applied.length} applied in ${runs} runs`);
  });

  it('pass a write that waits for a frozen node', async () => {
    const { cluster, time, client } = await start();
    void outcomeOf(
      client.update(7, () => {
        cluster.host('replica0').pause();
        return 1;
      }),
    );
    await time.settle(client.update(7, add), 1_400);
  });

  it('complete when a callback awaits an update of the same key', async () => {
    const { time, client } = await start();
    const outer = client.update<number>('sum', async (sum) => {
      if (sum === undefined) await client.update('sum', add);
      return add(sum);
    });
    assert.equal((await time.settle(outer)).value, 2);
  });

  it('do not wait for a consistency level that is unavailable', async () => {
    const { cluster, time, client } = await start();
    await time.settle(cluster.stopNode('replica2'));
    const stuck = outcomeOf(client.update('sum', add, { consistency: 'ALL' }));
    assert.equal((await time.settle(client.update('sum', add), 200)).value, 1);
    assert.equal(await time.settle(stuck), 'NOT_ENOUGH_REPLICAS');
  });

  it('are cancelled in the queue at once and as not applied', async () => {
    const { time, client } = await start();
    const cancellation = new AbortController();
    const signals = [undefined, cancellation.signal, AbortSignal.abort(), undefined];
    const calls = signals.map((signal) => outcomeOf(client.update('sum', add, { signal })));
    cancellation.abort();
    assert.deepEqual(await Promise.all(calls.slice(1, 3)), ['CANCELLED', 'CANCELLED']);
    await time.settle(Promise.all(calls));
    assert.equal(await time.settle(client.get('sum')), 2);
  });

  it('are cancelled as not applied when the client closes', async () => {
    const { time, client, connect } = await start();
    const calls = Array.from({ length: 50 }, () => outcomeOf(client.update('sum', add)));
    await time.advance(50);
    const [outcomes] = await time.settle(Promise.all([Promise.all(calls), client.close()]), 50);
    assert.deepEqual(new Set(outcomes), new Set(['applied', 'CANCELLED']));
    const other = await connect();
    assert.equal(await time.settle(other.get('sum')), outcomes.indexOf('CANCELLED'));
  });
});
