/** Error messages for invalid arguments from JavaScript callers. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { QuorateClient } from '../../../../src/client/quorate-client.ts';
import { TestCluster } from '../../../../src/testing/index.ts';

/** The client without its type checks. */
type Loose = Record<
  'get' | 'getEntry' | 'put' | 'delete' | 'view' | 'lock' | 'list' | 'watch',
  (...args: unknown[]) => unknown
>;

const key = (found: string) => `key is ${found}: it must be text, a whole number, or a Uint8Array`;
const timeout = 'a number of milliseconds, over 0 and up to 30,000';
const noVersion = 'ifVersion is undefined: it must be a version that was read, or left out';
const levels = 'one of ONE, TWO, THREE, QUORUM, ALL';

describe('invalid arguments', () => {
  let cluster: TestCluster;
  let client: Loose;

  before(async () => {
    cluster = await TestCluster.start({ nodes: 1 });
    client = (await cluster.connect()) as unknown as Loose;
  });

  after(() => cluster.stop());

  const cases: readonly (readonly [keyof Loose, readonly unknown[], string])[] = [
    ['get', [], key('undefined')],
    ['getEntry', [null], key('null')],
    ['delete', [{ id: 1 }], key('{ id: 1 }')],
    ['put', [['a'], 'x'], key("[ 'a' ]")],
    ['get', [7n], key('7n')],
    ['get', [Symbol('a')], key('Symbol(a)')],
    ['get', ['a\udc00'], 'key is text with an unpaired surrogate: use its bytes'],
    ['get', [''], 'key has 0 bytes, it must have 1 to 1024'],
    ['get', [new Error('x')], key('Error: x')],
    [
      'put',
      ['a', new Uint8Array(2 ** 20 + 1)],
      'value has 1048577 bytes, but the limit is 1048576',
    ],
    ['put', ['a'], 'the value is undefined: store null, or delete the key'],
    ['get', ['a', null], "options is null: it must be an object such as { consistency: 'ONE' }"],
    ['get', ['a', 'ONE'], "options is 'ONE': it must be an object such as { consistency: 'ONE' }"],
    [
      'put',
      ['a', 'x', { ttl: 60 }],
      'unknown option "ttl": use consistency, timeoutMs, signal, explain, ttlMs, expireTimeMs, ifAbsent, ifVersion',
    ],
    [
      'put',
      ['a', 'x', { ttlMs: '60' }],
      "ttlMs is '60': it must be a number of milliseconds, over 0 and up to 315,360,000,000",
    ],
    ['get', ['a', { timeoutMs: '1s' }], `timeoutMs is '1s': it must be ${timeout}`],
    ['get', ['a', { timeoutMs: Number.NaN }], `timeoutMs is NaN: it must be ${timeout}`],
    ['get', ['a', { consistency: 'most' }], `consistency is 'most': it must be ${levels}`],
    [
      'delete',
      ['a', { signal: 1 }],
      'signal is 1: it must be an AbortSignal, such as controller.signal',
    ],
    ['put', ['a', 'x', { ifAbsent: false }], 'ifAbsent is false: it must be true, or left out'],
    [
      'put',
      ['a', 'x', { ifVersion: '' }],
      "ifVersion is '': it must be a version returned by a read; use ifAbsent for a key that was never written",
    ],
    ['put', ['a', 'x', { ifVersion: undefined }], noVersion],
    ['delete', ['a', { ifVersion: undefined }], noVersion],
    [
      'delete',
      ['a', { ifAbsent: true }],
      'unknown option "ifAbsent": use consistency, timeoutMs, signal, explain, ifPresent, ifVersion',
    ],
    [
      'lock',
      ['a', { ttlMs: 500 }, () => 1],
      'ttlMs is 500: it must be a number of milliseconds, from 2,000 to 2,147,483,647',
    ],
    [
      'lock',
      ['a', { ttlMs: 30 * 86_400_000 }, () => 1],
      'ttlMs is 2592000000: it must be a number of milliseconds, from 2,000 to 2,147,483,647',
    ],
    ['list', ['user:'], "options is 'user:': it must be an object such as { prefix: 'user:' }"],
    ['list', [{ limit: 0 }], 'limit is 0: it must be a positive integer; omit it for all keys'],
    ['watch', [{ prefix: 7 }], 'prefix is 7: it must be text or a Uint8Array'],
    ['watch', [{}, { timeoutMs: 5 }], 'unknown option "timeoutMs": use signal, onProblem'],
    ['watch', [{ key: 'a', prefix: 'b' }], 'watch either a key or a prefix, not both'],
    ['watch', [{}, 5], 'options is 5: it must be an object such as { signal }'],
    [
      'lock',
      ['a', 5000, () => 1],
      'options is 5000: it must be an object such as { ttlMs: 10_000 }',
    ],
    ['lock', ['a', {}], 'work is {}: it must be a function'],
    ['lock', [() => 1], 'name is [Function (anonymous)]: it must be text'],
    [
      'view',
      [{ prefix: 'a:' }],
      "codec is { prefix: 'a:' }: it must be text, bytes, json(), or an object with encode and decode",
    ],
  ];
  for (const [method, args, message] of cases) {
    it(`are rejected by ${method}: ${message}`, async () => {
      const call = async () => client[method](...args);
      await assert.rejects(call, { name: 'QuorateError', mayHaveApplied: false, message });
    });
  }

  it('may be inherited', async () => {
    const options = Object.create({ ttlMs: 60_000 });
    const client = await cluster.connect();
    await client.update('inherited:1', () => 1, options);
    await client.putMany([['inherited:2', 1]], options);
    for (const key of ['inherited:1', 'inherited:2'])
      assert.ok((await client.getEntry(key)).expireTimeMs, key);
  });

  it('are rejected by connect', async () => {
    const connect = (...args: unknown[]) => QuorateClient.connect(...(args as [string]));
    await assert.rejects(connect(), {
      message: /^"undefined" is not a connection string: write quorate:/,
    });
    await assert.rejects(connect('quorate://a:1', { timeout: 5 }), {
      message: /^unknown option "timeout": use consistency, timeoutMs,/,
    });
    const url = new URL(cluster.connectionString);
    await (await connect(url)).close();
  });
});
