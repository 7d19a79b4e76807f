/** An application may keep the keys and values that it reads, so none may retain a larger block. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { bytes } from '../../../../src/client/keys/codec.ts';
import { watchRequest } from '../../../../src/client/keys/range-requests.ts';
import { plainKeyFromWire } from '../../../../src/wire/key-proto.ts';
import { assertOwned, viewOf } from '../../../support/runtime/retained-bytes.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

const value = Buffer.alloc(100, 7);
const keys = [Buffer.from('a'), Buffer.of(0xff)];

async function stored() {
  const cluster = await SimulatedCluster.start();
  const { time } = cluster;
  const client = await time.settle(connectClient(cluster));
  const view = client.view(bytes, { prefix: 'p:' });
  for (const key of keys) await time.settle(view.put(key, value));
  return { time, client, view };
}

function assertOwnedBuffer(actual: unknown, expected: Buffer | undefined): void {
  assert.deepEqual(actual, expected);
  assertOwned(actual);
}

describe("a client's results own their bytes", () => {
  it('in a get, an entry and a failed condition', async () => {
    const { time, view } = await stored();
    assertOwnedBuffer(await time.settle(view.get('a')), value);
    assertOwnedBuffer((await time.settle(view.getEntry('a'))).value, value);
    const { current } = await time.settle(view.put('a', value, { ifAbsent: true }));
    assertOwnedBuffer(current?.value, value);
  });

  it('in a list and a watch', async () => {
    const { time, view } = await stored();
    const prefix = new Uint8Array();
    const read = async () => {
      const entries = [];
      for await (const entry of view.list({ prefix })) entries.push(entry);
      for await (const change of view.watch({ prefix, includeCurrent: true })) {
        if (change.type !== 'put') break;
        entries.push(change);
      }
      return entries;
    };
    const entries = await time.settle(read());
    assert.equal(entries.length, 2 * keys.length);
    for (const [index, entry] of entries.entries()) {
      assertOwnedBuffer(entry.key, keys[index % keys.length]);
      assertOwnedBuffer(entry.value, value);
    }
  });

  it('in a mirror', async () => {
    const { time, client } = await stored();
    const mirror = client.mirror('p:');
    await time.settle(mirror.ready);
    mirror.close();
    assertOwnedBuffer(mirror.get('p:a'), value);
  });

  it("in the binary keys of one node's entries", () => {
    assertOwnedBuffer(plainKeyFromWire({ $case: 'rawKey', value: viewOf('a') }), keys[0]);
  });
});

it("a client's watch owns the bytes of its key or prefix", () => {
  for (const range of [{ key: 'a' }, { prefix: viewOf('a') }]) {
    assertOwned(watchRequest('', range).keys?.value);
  }
});
