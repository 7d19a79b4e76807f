/** `transact` and `transaction` of the typed client, on a simulated cluster. */
import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { describe, it } from 'node:test';
import {
  bytes,
  type CallStartEvent,
  json,
  QuorateError,
  type Transaction,
  text,
} from '../../../../src/client/index.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import {
  SimulatedCluster,
  type SimulatedClusterOptions,
} from '../../../support/simulated-cluster.ts';

async function start(options?: SimulatedClusterOptions) {
  const cluster = await SimulatedCluster.start(options);
  const { time } = cluster;
  const client = await time.settle(connectClient(cluster));
  return { cluster, time, client };
}

/** Declares a test during which simulated time advances by itself. */
function test(name: string, body: (started: Awaited<ReturnType<typeof start>>) => Promise<void>) {
  it(name, async () => {
    const started = await start();
    await started.time.settle(body(started));
  });
}

const refusal = (code: string, message: RegExp) => ({ code, message, mayHaveApplied: false });

describe('transact', () => {
  test('applies every step with the prefix and codec of its view', async ({ client }) => {
    const users = client.view(json<{ born: Date | string }>(), { prefix: 'user:' });
    const { version } = await client.put('checked', 1);
    await client.put('old', 1);
    const outcome = await client.transact([
      { view: users, key: 7, ifAbsent: true, put: { born: new Date(0) }, ttlMs: 60_000 },
      { key: 'checked', ifVersion: version },
      { key: 'old', ifPresent: true, delete: true },
      { key: Uint8Array.of(255), put: Uint8Array.of(1), expireTimeMs: 4e12 },
      { key: 'long', put: { id: 2n ** 64n, none: null } },
    ]);
    assert.ok(outcome.applied);
    const keys = ['user:7', 'checked', 'old', Uint8Array.of(255), 'long'];
    const entries = await Promise.all(keys.map((key) => client.getEntry(key)));
    assert.deepEqual(
      outcome.versions,
      entries.map((entry) => entry.version),
    );
    assert.deepEqual(
      entries.map(({ value }) => value),
      [
        { born: '1970-01-01T00:00:00.000Z' },
        1,
        undefined,
        Buffer.of(1),
        { id: 2n ** 64n, none: null },
      ],
    );
    assert.ok(Number(await users.ttl(7)) <= 60_000);
    assert.equal(entries[3]?.expireTimeMs, 4e12);
  });

  test('returns the unmet step and its decoded value, and writes nothing', async ({ client }) => {
    const lengths = client.view(
      json((value) => String(value).length),
      { prefix: 'n:' },
    );
    const { version } = await client.put('n:b', 12_345);
    const outcome = await client.transact([
      { view: client.view(text), key: 'a', put: 'new' },
      { view: lengths, key: 'b', ifAbsent: true },
    ]);
    assert.ok(!outcome.applied);
    const value: string | number | undefined = outcome.current.value;
    assert.deepEqual([outcome.unmetStep, value, outcome.current.version], [1, 5, version]);
    assert.equal(await client.get('a'), undefined);
    // @ts-expect-error The value must have the type of its view.
    const mistyped = client.transact([{ view: client.view(text), key: 'a', put: 1 }]);
    await assert.rejects(mistyped, { code: 'INVALID_VALUE' });
  });

  test('refuses unknown and contradictory input before it sends anything', async ({
    client,
    cluster,
  }) => {
    const other = await connectClient(cluster);
    for (const node of cluster.names) cluster.kill(node);
    const steps: [object, string, RegExp][] = [
      [{ put: 1, ttl: 5 }, 'INVALID_ARGUMENT', /steps\[1\]: unknown option "ttl"/],
      [{ put: 1, keepTtl: true }, 'INVALID_ARGUMENT', /unknown option "keepTtl"/],
      [{ put: 1, delete: true }, 'INVALID_ARGUMENT', /either put or delete/],
      [{ ifAbsent: true, put: undefined }, 'INVALID_VALUE', /is undefined/],
      [{ ifAbsent: true, delete: false }, 'INVALID_ARGUMENT', /delete is false/],
      [{ delete: true, ttlMs: 5 }, 'INVALID_TTL', /need a put/],
      [{ put: 1, ttlMs: 5, expireTimeMs: 4e12 }, 'INVALID_TTL', /not both/],
      [{ put: 1, ttlMs: 0 }, 'INVALID_TTL', /ttlMs is 0/],
      [{ ifAbsent: true, ifPresent: true }, 'INVALID_ARGUMENT', /not both/],
      [{ ifAbsent: true, ifVersion: 'v' }, 'INVALID_ARGUMENT', /not both/],
      [{ put: 1, ifVersion: undefined }, 'INVALID_ARGUMENT', /ifVersion is undefined/],
      [{}, 'INVALID_ARGUMENT', /neither a condition nor a write/],
      [{ key: undefined, put: 1 }, 'INVALID_KEY', /key is undefined/],
      [{ key: 'first', put: 1 }, 'INVALID_ARGUMENT', /repeats the key/],
      [{ key: 'lock:a', put: 1 }, 'INVALID_KEY', /lock:/],
      [{ put: 'x'.repeat(2 ** 20) }, 'INVALID_ARGUMENT', /the limit is/],
      [{ put: 'x', view: other.view(text) }, 'INVALID_ARGUMENT', /same client/],
      [{ put: 'x', view: 'users' }, 'INVALID_ARGUMENT', /same client/],
      [
        { put: 'x', view: client.view(text, { consistency: 'ALL' }) },
        'INVALID_CONSISTENCY',
        /not ALL/,
      ],
    ];
    const first = { key: 'first', put: 1 };
    for (const [step, code, message] of steps)
      await assert.rejects(client.transact([first, { key: 'k', ...step }]), refusal(code, message));
    const options: [object, string, RegExp][] = [
      [{ consistency: 'ONE' }, 'INVALID_CONSISTENCY', /not ONE/],
      [{ ttlMs: 5 }, 'INVALID_ARGUMENT', /unknown option/],
      [{ receipt: 'order:7' }, 'INVALID_ARGUMENT', /prefix/],
      [{ receipt: null }, 'INVALID_ARGUMENT', /prefix/],
      [{ receipt: { prefix: 'r:', ttlMs: 5 } }, 'INVALID_ARGUMENT', /prefix/],
    ];
    for (const [given, code, message] of options) {
      await assert.rejects(client.transact([first], given), refusal(code, message));
      await assert.rejects(
        client.transaction(() => assert.fail(), given),
        refusal(code, message),
      );
    }
    await assert.rejects(client.transact([]), refusal('INVALID_ARGUMENT', /0 steps/));
    await assert.rejects(client.transact(first as never), refusal('INVALID_ARGUMENT', /array/));
    await assert.rejects(client.transaction({} as never), refusal('INVALID_ARGUMENT', /function/));
  });

  test('is traced as a put, or as a get if it only checks', async ({ client }) => {
    const operations: string[] = [];
    const record = (event: unknown) => operations.push((event as CallStartEvent).call.operation);
    subscribe('quorate:call:start', record);
    const calls = [
      client.transact([{ key: 'a', delete: true }]),
      client.transact([{ key: 'b', ifAbsent: true }]),
    ];
    unsubscribe('quorate:call:start', record);
    await Promise.all(calls);
    assert.deepEqual(operations, ['put', 'get']);
  });

  it('names the command that enables transactions in an upgraded cluster', async () => {
    const { client, time } = await start({ hasTransactions: false });
    const outcome = time.settle(client.transact([{ key: 'a', put: 1 }]));
    await assert.rejects(outcome, refusal('UNIMPLEMENTED', /enable-transactions/));
  });
});

describe('transaction', () => {
  test('keeps the total of concurrent transfers, also as readers see it', async ({ client }) => {
    const accounts = client.view(json<number>(), { prefix: 'account:' });
    for (const key of [0, 1, 2]) await accounts.put(key, 100);
    const options = { timeoutMs: 30_000 };
    const transfers = Array.from({ length: 12 }, (_, index) =>
      client.transaction(async (tx) => {
        const view = tx.view(accounts);
        const [from, to] = [index % 2, 2];
        view.put(from, Number(await view.get(from)) - 1);
        view.put(to, Number(await view.get(to)) + 1);
      }, options),
    );
    const total = async (tx: Transaction) => {
      let sum = 0;
      for (const key of [0, 1, 2]) sum += Number(await tx.view(accounts).get(key));
      return sum;
    };
    for (let reads = 0; reads < 5; reads++)
      assert.equal(await client.transaction(total, options), 300);
    await Promise.all(transfers);
    assert.deepEqual(await accounts.getMany([0, 1, 2]), [94, 94, 112]);
  });

  test('sees its own writes under every spelling of a key', async ({ client }) => {
    await client.put('p:7', 'stored');
    const view = client.view(text, { prefix: 'p:' });
    const seen = await client.transaction(async (tx) => {
      const before = tx.get('p:7');
      tx.view(view).put(7, 'own');
      const own = tx.get(Buffer.from('p:7'));
      tx.delete('p:7');
      return Promise.all([before, own, tx.view(view).get('7')]);
    });
    assert.deepEqual(seen, ['stored', 'own', undefined]);
    assert.equal(await client.get('p:7'), undefined);
  });

  test('remembers a read, and reruns if a key changed, appeared or vanished', async ({
    client,
  }) => {
    const changes = [() => client.put('a', 1), () => client.put('a', 2), () => client.delete('a')];
    const seen: unknown[] = [];
    await client.transaction(async (tx) => {
      const values = await Promise.all([tx.get('a'), tx.get('a')]);
      await changes.shift()?.();
      seen.push(new Set([...values, await tx.get('a')]));
    });
    assert.deepEqual(
      seen,
      [undefined, 1, 2, undefined].map((value) => new Set([value])),
    );
  });

  test('delivers an exception only if its reads validate, and writes nothing', async ({
    client,
  }) => {
    let runs = 0;
    const failing = client.transaction(async (tx) => {
      await tx.get('a');
      tx.put('b', 1);
      if (++runs === 1) await client.put('a', 1);
      throw new RangeError(`run ${runs}`);
    });
    await assert.rejects(failing, new RangeError('run 2'));
    assert.equal(await client.get('b'), undefined);
  });

  test('reports an outage in place of an exception that it cannot validate', async ({
    client,
    cluster,
  }) => {
    const failing = client.transaction(async (tx) => {
      await tx.get('a');
      for (const node of cluster.names) cluster.kill(node);
      throw new RangeError('unvalidated');
    });
    await assert.rejects(
      failing,
      (error) => error instanceof QuorateError && error.retryable && !error.mayHaveApplied,
    );
  });

  test('backs off, and times out unapplied if every run conflicts', async ({ client, time }) => {
    const startMs = time.nowMs;
    let runs = 0;
    const conflicting = client.transaction(async (tx) => {
      tx.put('b', String(await tx.get('a')));
      await client.put('a', ++runs);
    });
    await assert.rejects(
      conflicting,
      refusal('WRITE_TIMEOUT', /transaction timed out after \d+ conflicts/),
    );
    assert.ok(runs > 4 && runs < 20, `${runs} runs`);
    assert.ok(time.nowMs - startMs >= 1_500 && time.nowMs - startMs <= 2_000);
    assert.equal(await client.get('b'), undefined);
  });

  test('reruns if a value expires after its read, and then finds it absent', async ({
    client,
    time,
  }) => {
    await client.put('session', 'live', { ttlMs: 200 });
    const seen: unknown[] = [];
    await client.transaction(async (tx) => {
      seen.push(await tx.get('session'));
      await time.sleep(250);
      tx.put('session', 'new', { keepTtl: true });
    });
    assert.deepEqual(seen, ['live', undefined]);
    assert.equal(await client.ttl('session'), Number.POSITIVE_INFINITY);
  });

  test('applies the TTL rules of update, whether or not it has read the key', async ({
    client,
  }) => {
    const expiryOf = async (key: string) => (await client.getEntry(key)).expireTimeMs;
    for (const reads of [true, false]) {
      const put = (options?: object) =>
        client.transaction(async (tx) => {
          if (reads) await tx.get('a');
          tx.put('a', 'new', options);
        });
      await client.put('a', 'old', { expireTimeMs: 4e12 });
      await assert.rejects(put(), refusal('INVALID_TTL', /key "a": the key has a TTL/));
      await assert.rejects(put({ ifAbsent: true }), refusal('INVALID_ARGUMENT', /unknown option/));
      assert.equal(await client.get('a'), 'old');
      await put({ keepTtl: true, ttlMs: 5_000 });
      assert.equal(await expiryOf('a'), 4e12);
      await put({ expireTimeMs: 5e12 });
      assert.equal(await expiryOf('a'), 5e12);
      await put({ keepTtl: false });
      assert.equal(await expiryOf('a'), undefined);
      await client.delete('a');
      await put({ keepTtl: true, expireTimeMs: 6e12 });
      assert.equal(await expiryOf('a'), 6e12);
    }
    await client.transaction((tx) => {
      tx.delete('a');
      tx.put('a', 'recreated');
      tx.put('b', 1, { ttlMs: 5_000 });
      tx.put('b', 2, { keepTtl: true });
    });
    assert.equal(await expiryOf('a'), undefined);
    assert.ok(Number(await client.ttl('b')) <= 5_000);
  });

  test('shares no memory with the values that it returns or is given', async ({ client }) => {
    await client.put('read', { list: [1] });
    await client.transaction(async (tx) => {
      (await tx.get<{ list: number[] }>('read'))?.list.push(2);
      assert.deepEqual(await tx.get('read'), { list: [1] });
      const [object, array] = [{ list: [1] }, Buffer.alloc(100, 1)];
      const binary = tx.view(client.view(bytes));
      tx.put('object', object);
      binary.put('array', array);
      object.list.push(2);
      array.fill(2);
      (await tx.get<typeof object>('object'))?.list.push(3);
      (await binary.get('array'))?.fill(3);
    });
    assert.deepEqual(await client.getMany(['object', 'array']), [
      { list: [1] },
      Buffer.alloc(100, 1),
    ]);
  });

  test('keeps the digits of a long decimal that it writes back', async ({ client }) => {
    const raw = client.view<string>({
      encode: (source) => ({ kind: 'json', json: JSON.parse(source), text: source }),
      decode: (stored) => ('text' in stored ? String(stored.text) : ''),
    });
    await raw.put('a', '{"price":0.12345678901234567890123}');
    await client.transaction(async (tx) =>
      tx.put('a', { ...(await tx.get<object>('a')), sold: true }),
    );
    assert.equal(await raw.get('a'), '{"price":0.12345678901234567890123,"sold":true}');
  });

  test('refuses tx after the callback has ended, including a read in flight', async ({
    client,
  }) => {
    const { tx, view, late } = await client.transaction((tx) => {
      void tx.get('never awaited');
      return { tx, view: tx.view(client.view(text)), late: tx.get('a') };
    });
    const ended = refusal('INVALID_ARGUMENT', /has ended/);
    await assert.rejects(late, ended);
    await assert.rejects(view.get('a'), ended);
    assert.throws(() => view.put('a', 'late'), ended);
    assert.throws(() => tx.delete('a'), ended);
  });

  test('refuses a missing view, and options of a delete', async ({ client }) => {
    const viewing = client.transaction((tx) => tx.view(undefined as never));
    await assert.rejects(viewing, refusal('INVALID_ARGUMENT', /same client/));
    const deleting = client.transaction((tx) =>
      Reflect.apply(tx.delete, tx, ['a', { ifVersion: 'v' }]),
    );
    await assert.rejects(deleting, refusal('INVALID_ARGUMENT', /no options/));
  });

  test('ends at once when its signal is aborted, and writes nothing', async ({ client, time }) => {
    const controller = new AbortController();
    const { signal } = controller;
    const waiting = client.transaction(
      async (tx) => {
        tx.put('a', String(await tx.get('a')));
        time.at(time.nowMs + 5, () => controller.abort('reason'));
        await new Promise(() => undefined);
      },
      { signal },
    );
    const cancelled = { code: 'CANCELLED', cause: 'reason', mayHaveApplied: false };
    await assert.rejects(waiting, cancelled);
    await assert.rejects(
      client.transaction(() => assert.fail(), { signal }),
      cancelled,
    );
    assert.equal(await client.get('a'), undefined);
  });
});
