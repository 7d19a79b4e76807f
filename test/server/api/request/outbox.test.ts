import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Client, Delivery, Outbox } from '../../../../src/server/api/request/outbox.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

const mebibyte = 1024 * 1024;
const clientAt = (peer: string): Client => ({ getPeer: () => peer });

function open() {
  const time = new SimulatedTime();
  const cut: string[][] = [];
  const outbox = new Outbox(new SimulatedHost(time), {
    bytesMax: 32 * mebibyte,
    cutOff: (peers) => cut.push([...peers]),
  });
  const add = (peer: string, bytes: number) => {
    const delivery = new Delivery(clientAt(peer));
    outbox.add(delivery, bytes);
    return delivery;
  };
  return { time, cut, outbox, add };
}

function isRefused(check: () => void): boolean {
  try {
    check();
    return false;
  } catch (error: unknown) {
    assert.ok(error instanceof QuorateError);
    assert.deepEqual(
      [error.code, error.retryable, error.mayHaveApplied],
      ['OVERLOADED', true, false],
    );
    return true;
  }
}

describe('what waits to be sent', () => {
  it('leaves room for small answers when large ones find none', () => {
    const { outbox, add } = open();
    let large = 0;
    while (!isRefused(() => outbox.requireRoomFor(mebibyte))) {
      add(`${large++}`, mebibyte);
    }
    assert.ok(large > 20 && large < 28, `${large} large ones`);
    assert.equal(outbox.refused, 1);
    for (let small = 0; small < 1_000; small++) {
      outbox.requireRoom();
      outbox.requireRoomFor(1_000);
    }
    assert.equal(outbox.refused, 1);
  });

  it('cuts off who takes nothing for 30 s, and nobody who takes a part', async () => {
    const { outbox, add, time, cut } = open();
    add('silent', 1_000);
    const slow = add('slow', 1_000);
    await time.advance(20_000);
    outbox.taken(slow, 1);
    await time.advance(9_000);
    assert.equal(cut.length, 0);
    await time.advance(2_000);
    assert.equal(cut.flat()[0], 'silent');
    assert.ok(!cut.flat().includes('slow'));
    await time.advance(60_000);
    assert.deepEqual(cut, [['silent'], ['slow']]);
    assert.equal(outbox.bytes, 0);
  });

  it('cuts off who has waited for the longest once nobody else has room', async () => {
    const { outbox, add, time, cut } = open();
    add('first', 16 * mebibyte);
    add('second', 16 * mebibyte);
    assert.ok(
      isRefused(() => outbox.requireRoom()),
      'both may still be reading',
    );
    await time.advance(2_000);
    assert.ok(!isRefused(() => outbox.requireRoom()));
    assert.deepEqual(cut, [['first']]);
  });

  it('counts nothing once all is taken, or added after the client has gone', () => {
    const { outbox, add } = open();
    const delivery = add('a', 1_000);
    outbox.add(delivery, 500);
    outbox.taken(delivery, 1_000);
    assert.ok(outbox.bytes >= 500);
    outbox.taken(delivery, 500);
    assert.equal(outbox.bytes, 0);
    outbox.close(delivery);
    outbox.add(delivery, 1_000);
    assert.equal(outbox.bytes, 0);
  });
});
