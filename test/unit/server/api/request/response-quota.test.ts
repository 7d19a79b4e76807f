import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../../src/base/quorate-error.ts';
import {
  type Client,
  Delivery,
  ResponseQuota,
  Retained,
} from '../../../../../src/server/api/request/response-quota.ts';
import { fakeConnection } from '../../../../support/network/fake-connection.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

const mebibyte = 1024 * 1024;
const clientAt = (peer: string): Client => ({ connection: fakeConnection({ peer }) });

function open() {
  const time = new SimulatedTime();
  const cut: string[][] = [];
  const responseQuota = new ResponseQuota(new SimulatedHost(time), {
    bytesMax: 32 * mebibyte,
    cutOff: (clients) => cut.push(clients.map((client) => client.connection.peer)),
  });
  const add = (peer: string, bytes: number) => {
    const delivery = new Delivery(clientAt(peer));
    responseQuota.add(delivery, bytes);
    return delivery;
  };
  return { time, cut, responseQuota, add };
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

describe('the response quota', () => {
  it('admits small responses while rejecting large ones', () => {
    const { responseQuota, add } = open();
    let large = 0;
    while (!isRefused(() => responseQuota.requireCapacityFor(mebibyte))) {
      add(`${large++}`, mebibyte);
    }
    assert.ok(large > 20 && large < 28, `${large} large ones`);
    assert.equal(responseQuota.refused, 1);
    for (let small = 0; small < 1_000; small++) {
      responseQuota.requireCapacity();
      responseQuota.requireCapacityFor(1_000);
    }
    assert.equal(responseQuota.refused, 1);
  });

  it('cuts off no call while memory is plentiful', async () => {
    const { add, time, cut } = open();
    add('slow', 15 * mebibyte);
    await time.advance(3_600_000);
    add('burst', 15 * mebibyte);
    await time.advance(29_000);
    assert.deepEqual(cut, []);
  });

  it('limits stalled calls to half of the quota, sparing the latest to read', async () => {
    const { responseQuota, add, time, cut } = open();
    const slow = add('slow', 14 * mebibyte);
    add('silent', 14 * mebibyte);
    await time.advance(20_000);
    responseQuota.taken(slow, 1);
    assert.equal(responseQuota.hasCapacityFor(mebibyte), false);
    await time.advance(600_000);
    assert.deepEqual(cut, [['silent']]);
    assert.equal(responseQuota.hasCapacityFor(mebibyte), true);
  });

  it('disconnects the longest-stalled client when exhausted', async () => {
    const { responseQuota, add, time, cut } = open();
    add('first', 16 * mebibyte);
    add('second', 16 * mebibyte);
    assert.ok(
      isRefused(() => responseQuota.requireCapacity()),
      'both may still be reading',
    );
    await time.advance(2_000);
    assert.ok(!isRefused(() => responseQuota.requireCapacity()));
    assert.deepEqual(cut, [['first']]);
  });

  it('disconnects stalled clients when open streams exhaust it', async () => {
    const { add, time, cut } = open();
    for (const name of ['first', 'second', 'third']) add(name, 16 * mebibyte);
    await time.advance(2_100);
    assert.deepEqual(cut, [['first'], ['second']]);
  });

  it('charges a shared page once, until its last stream moves on', () => {
    const { responseQuota } = open();
    const [first, second] = [new Delivery(clientAt('a')), new Delivery(clientAt('b'))];
    const page = new Retained(mebibyte);
    for (const delivery of [first, second]) responseQuota.retain(delivery, page);
    assert.equal(responseQuota.bytes, mebibyte);
    responseQuota.retain(first, new Retained(100));
    assert.equal(responseQuota.bytes, mebibyte + 100);
    responseQuota.close(second);
    responseQuota.retain(second, page);
    assert.equal(responseQuota.bytes, 100);
  });

  it('admits a first page of any size, and never refuses a later page', async () => {
    const { responseQuota, time, cut, add } = open();
    const running = new Delivery(clientAt('running'));
    responseQuota.retain(running, new Retained(30 * mebibyte));
    const page = new Retained(40 * mebibyte);
    assert.ok(isRefused(() => responseQuota.retain(new Delivery(clientAt('new')), page)));
    responseQuota.retain(running, page);
    add('stalled', 1);
    await time.advance(60_000);
    assert.deepEqual(cut, [['stalled']], 'a stream that has no unread message is not stalled');
  });

  it('holds nothing for sent responses or disconnected clients', () => {
    const { responseQuota, add } = open();
    const delivery = add('a', 1_000);
    responseQuota.add(delivery, 500);
    responseQuota.taken(delivery, 1_000);
    assert.ok(responseQuota.bytes >= 500);
    responseQuota.taken(delivery, 500);
    assert.equal(responseQuota.bytes, 0);
    responseQuota.close(delivery);
    responseQuota.add(delivery, 1_000);
    assert.equal(responseQuota.bytes, 0);
  });
});
