/** An empty cursor or upper bound of a list, in the typed client and on the wire. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ListRequest } from '../../../../generated/quorate/v1/key_value.ts';
import { type KeyView, type ListRange, text } from '../../../../src/client/index.ts';
import { everything } from '../../../../src/model/key-range.ts';
import { decodeList } from '../../../../src/wire/codecs/range-proto.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

const empty = Buffer.alloc(0);

it('a node ignores an empty cursor, and refuses an empty end', () => {
  const decode = (request: Partial<ListRequest>) =>
    decodeList(Buffer.from(ListRequest.encode({ ...ListRequest.create(), ...request }).finish()));
  for (const startAfterForm of [
    { $case: 'startAfter', value: '' },
    { $case: 'rawStartAfter', value: empty },
  ] as const) {
    for (const reverse of [false, true])
      assert.deepEqual(decode({ startAfterForm, reverse }).range, everything);
  }
  for (const endForm of [
    { $case: 'end', value: '' },
    { $case: 'rawEnd', value: empty },
  ] as const) {
    const keys = { $case: 'range', value: { startForm: undefined, endForm } } as const;
    assert.throws(() => decode({ keys }), { code: 'INVALID_KEY', message: /end is empty/ });
  }
});

it('the client starts at an empty cursor, unless that is a key of the view', async () => {
  const cluster = await SimulatedCluster.start({ nodes: 1, replicationFactor: 1 });
  const { time } = cluster;
  const client = await time.settle(connectClient(cluster));
  await time.settle(client.putMany(['p:', 'p:a', 'p:b'].map((key) => [key, 'x'] as const)));
  const [all, prefixed] = [client.view(text), client.view(text, { prefix: 'p:' })];
  const keysOf = (view: KeyView<string>, range: ListRange<string | Uint8Array>) =>
    time.settle(Array.fromAsync(view.list(range), ({ key }) => Buffer.from(key).toString()));
  for (const startAfter of ['', empty]) {
    assert.deepEqual(await keysOf(all, { startAfter }), ['p:', 'p:a', 'p:b']);
    assert.deepEqual(await keysOf(all, { startAfter, reverse: true }), ['p:b', 'p:a', 'p:']);
    assert.deepEqual(await keysOf(prefixed, { startAfter }), ['a', 'b']);
    assert.throws(() => prefixed.list({ startAfter, reverse: true }), /startAfter is empty/);
    for (const view of [all, prefixed])
      assert.throws(() => view.list({ end: startAfter }), /end is empty/);
  }
});
