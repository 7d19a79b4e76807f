/** A view with a validator stores only values that it can read, in simulated time. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { json } from '../../../../src/client/index.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

interface Account {
  readonly balance: number;
}

const issue = { message: 'is negative', path: [{ key: 'balance' }] };
const validate = (value: unknown) =>
  Object(value).balance >= 0 ? { value: value as Account } : { issues: [issue] };
const schema = { '~standard': { validate } };
const parse = (value: unknown): Account =>
  validate(value).value ?? assert.fail('value.balance: is negative');
const refusal = { code: 'INVALID_VALUE', mayHaveApplied: false };

async function start() {
  const cluster = await SimulatedCluster.start({ nodes: 1, replicationFactor: 1 });
  return { time: cluster.time, client: await cluster.time.settle(connectClient(cluster)) };
}

for (const [name, codec] of Object.entries({
  function: json(parse),
  schema: json(schema),
  'callable schema': json(Object.assign(() => 'errors', schema)),
})) {
  it(`a ${name} checks each write and read, and a put replaces an invalid value`, async () => {
    const { time, client } = await start();
    const accounts = client.view<Account>(codec);
    const { version } = await time.settle(accounts.put('a', { balance: 1 }));
    const overdrawn = { balance: -4 };
    const rejected = { ...refusal, message: /value\.balance: is negative$/ };
    const writes: (() => Promise<unknown>)[] = [
      () => accounts.put('a', overdrawn),
      () => accounts.put('a', overdrawn, { ifVersion: version }),
      () => accounts.put('b', overdrawn, { ifAbsent: true }),
      () => accounts.update('a', () => overdrawn),
      () => accounts.update('b', () => overdrawn),
    ];
    for (const write of writes) await assert.rejects(time.settle(write()), rejected);
    assert.deepEqual(await time.settle(accounts.getMany(['a', 'b'])), [{ balance: 1 }, undefined]);

    await time.settle(client.put('a', overdrawn));
    await assert.rejects(time.settle(accounts.get('a')), rejected);
    await time.settle(accounts.put('a', { balance: 2 }));
    await time.settle(accounts.update('a', (read) => ({ balance: Number(read?.balance) + 1 })));
    assert.deepEqual(await time.settle(accounts.get('a')), { balance: 3 });
  });
}

describe('a validator', () => {
  it('sees a write as a read will return it', async () => {
    const { time, client } = await start();
    const seen: unknown[] = [];
    const view = client.view(json<unknown>((value) => seen.push(value)));
    const value = { at: new Date(0), all: [5n, 2n ** 60n, 1e18, -0, undefined], none: undefined };
    await time.settle(view.put('a', value));
    await time.settle(view.get('a'));
    const read = { at: '1970-01-01T00:00:00.000Z', all: [5, 2n ** 60n, 1e18, 0, null] };
    assert.deepEqual(seen, [read, read]);
  });

  it('cannot change a write through its input or its output', () => {
    const codec = json<object>((value) => Object.assign(Object(value), { role: 'guest' }));
    assert.deepEqual(codec.encode({ id: 1 }), { kind: 'json', json: { id: 1 } });
  });

  it('is refused if it is asynchronous, without an unhandled rejection', () => {
    const rejecting = () => Promise.reject(new Error('invalid'));
    const asyncSchema = { '~standard': { validate: rejecting } };
    const rejected = { ...refusal, message: /not async/ };
    assert.throws(() => json<unknown>(rejecting).encode(1), rejected);
    assert.throws(() => json(asyncSchema).encode(1), rejected);
    assert.throws(() => json(asyncSchema).decode({ kind: 'json', json: 1 }), rejected);
  });

  it('must be a function or a schema', () => {
    for (const validator of [null, {}, { parse }, 'Account'])
      assert.throws(() => json(validator as never), { code: 'INVALID_ARGUMENT' });
  });
});
