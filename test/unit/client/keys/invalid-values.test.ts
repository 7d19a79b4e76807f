/** Stored values that a view's codec or an adapter cannot decode, in simulated time. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { promisify } from 'node:util';
import session from 'express-session';
import { rateLimitStore } from '../../../../src/client/adapters/express-rate-limit.ts';
import { sessionStore } from '../../../../src/client/adapters/express-session.ts';
import { json, QuorateError } from '../../../../src/client/index.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

/** The values of `flag:b` and `flag:c` are text, and the others are JSON. */
async function start() {
  const cluster = await SimulatedCluster.start({ nodes: 1, replicationFactor: 1 });
  const { time } = cluster;
  const client = await time.settle(connectClient(cluster));
  const values = { a: 1, b: 'x', c: 'y', d: 4, e: 5 };
  for (const [key, value] of Object.entries(values))
    await time.settle(client.put(`flag:${key}`, value));
  const reported: unknown[] = [];
  const tolerant = client.view(json(), {
    prefix: 'flag:',
    onInvalidValue: ({ details }, key) => reported.push([key, details['key']]),
  });
  return { time, client, reported, tolerant };
}

async function keysOf(entries: AsyncIterable<object>): Promise<unknown[]> {
  const keys: unknown[] = [];
  for await (const entry of entries) keys.push(Reflect.get(entry, 'key'));
  return keys;
}

describe('a decoding error', () => {
  it('names its key in every method of a view', async () => {
    const { time, client } = await start();
    const view = client.view(json(), { prefix: 'flag:' });
    const { version } = await time.settle(view.getEntry('a'));
    const calls: (() => Promise<unknown>)[] = [
      () => view.get('b'),
      () => view.getEntry('b'),
      () => view.getMany(['a', 'b']),
      () => view.getMany(['a', 'b'], { consistent: true }),
      () => view.put('b', 1, { ifAbsent: true }),
      () => view.delete('b', { ifVersion: version }),
      () => view.update('b', () => 1),
      () => keysOf(view.list()),
      () => keysOf(view.watch({ key: 'b', includeCurrent: true })),
    ];
    for (const call of calls) {
      await assert.rejects(time.settle(call()), {
        code: 'INVALID_VALUE',
        message: /^key "flag:b": the stored value is text/,
        details: { expected: 'json', kind: 'text', mayHaveApplied: false, key: 'flag:b' },
      });
    }
  });

  it('escapes the control characters of its key', async () => {
    const { time, client } = await start();
    const key = 'a\u009b\u202e';
    await time.settle(client.put(key, 'x'));
    const message = /^key "a\\u009b\\u202e": /;
    await assert.rejects(time.settle(client.view(json()).get(key)), { message });
  });

  it('names a key as text unless it is not UTF-8', async () => {
    const { time, client } = await start();
    const view = client.view(json());
    for (const [key, message] of [
      [7, /^key "7":/],
      [Buffer.from('köln'), /^key "köln":/],
      [Buffer.of(255, 0), /^key ff00 \(hexadecimal\):/],
    ] as const) {
      await time.settle(client.put(key, 'x'));
      await assert.rejects(time.settle(view.get(key)), { message });
    }
  });

  it('keeps the cause, or the class and code, of the error that a codec throws', async () => {
    const { time, client } = await start();
    const read = (error: Error) =>
      time.settle(client.view(json(() => assert.fail(error))).get('flag:a'));
    const cause = new RangeError('too small');
    await assert.rejects(read(cause), { code: 'INVALID_VALUE', cause, message: /flag:a.*small/ });
    class SchemaError extends QuorateError {}
    const own = new SchemaError('CONFIGURATION', {}, 'no schema');
    await assert.rejects(read(own), SchemaError);
    await assert.rejects(read(own), { code: 'CONFIGURATION', message: 'key "flag:a": no schema' });
  });

  it('names its key in the adapters', async () => {
    const { time, client } = await start();
    const sessions: session.Store = sessionStore(session, client, { prefix: 'flag:b' });
    const expected = { name: 'SyntaxError', message: /^key "flag:b":/ };
    await assert.rejects(time.settle(promisify(sessions.get)('')), expected);
    await assert.rejects(time.settle(promisify(sessions.all ?? assert.fail())()), expected);
    await assert.rejects(time.settle(rateLimitStore(client, 'flag:').increment('b')), {
      code: 'NOT_A_NUMBER',
      message: /^key "flag:b":/,
    });
  });
});

describe('a view with onInvalidValue', () => {
  it('lists the valid entries and reports the others, but still fails a get', async () => {
    const { time, tolerant, reported } = await start();
    assert.deepEqual(await time.settle(keysOf(tolerant.list())), ['a', 'd', 'e']);
    assert.equal((await time.settle(keysOf(tolerant.list({ keysOnly: true })))).length, 5);
    await assert.rejects(time.settle(tolerant.get('b')), { code: 'INVALID_VALUE' });
    assert.deepEqual(reported, [
      ['b', 'flag:b'],
      ['c', 'flag:c'],
    ]);
  });

  it('fills the limit of a list, so that a short page is the last one', async () => {
    const { time, tolerant } = await start();
    for (const [range, keys] of [
      [{ limit: 2 }, ['a', 'd']],
      [{ limit: 1, startAfter: 'a' }, ['d']],
      [{ limit: 3, reverse: true }, ['e', 'd', 'a']],
      [{ limit: 2, end: 'd' }, ['a']],
    ] as const) {
      assert.deepEqual(await time.settle(keysOf(tolerant.list(range))), keys);
    }
  });

  it('tells a watcher to drop the previous value, and delivers later changes', async () => {
    const { time, client, tolerant, reported } = await start();
    const events = tolerant.watch({ key: 'a', includeCurrent: true })[Symbol.asyncIterator]();
    const next = async () => (await time.settle(events.next())).value.type;
    assert.deepEqual([await next(), await next()], ['put', 'current']);
    await time.settle(client.put('flag:a', 'x'));
    assert.deepEqual([await next(), reported], ['delete', [['a', 'flag:a']]]);
    await time.settle(client.put('flag:a', 2));
    assert.equal(await next(), 'put');
  });
});
