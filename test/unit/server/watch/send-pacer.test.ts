import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { SendPacer } from '../../../../src/server/watch/send-pacer.ts';
import { FrozenClock } from '../../../support/runtime/frozen-clock.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

const mebibyte = 1024 * 1024;

describe('SendPacer', () => {
  it('admits many senders in order, at most 256 per event loop iteration', async () => {
    const pacer = new SendPacer(new FrozenClock(), mebibyte);
    const admitted: number[] = [];
    for (let index = 0; index < 10_000; index++) void pacer.pace().then(() => admitted.push(index));
    for (let before = 0; before < 10_000; before = admitted.length) {
      await setImmediate();
      assert.ok(admitted.length > before && admitted.length - before <= 256);
    }
    assert.ok(admitted.every((index, at) => index === at));
  });

  it('bounds the delay that unread messages cause for other messages', async () => {
    const time = new SimulatedTime();
    const pacer = new SendPacer(new SimulatedHost(time), 64 * mebibyte);
    for (let count = 0; count < 160; count++) void pacer.send(mebibyte);
    await time.settle(pacer.send(20_000));
    assert.ok(time.nowMs <= 3_100, `${time.nowMs} ms`);
  });

  it('holds large messages back until earlier ones are sent, but not small ones', async () => {
    const time = new SimulatedTime();
    const pacer = new SendPacer(new SimulatedHost(time), 2 * mebibyte);
    const sending: (() => void)[] = [];
    for (let count = 0; count < 5; count++) {
      void pacer.send(mebibyte).then((onSent) => sending.push(onSent));
    }
    await time.settle(Promise.all([pacer.send(100), time.sleep(100)]), 200);
    assert.equal(sending.length, 2);
    sending[0]?.();
    await time.advance(100);
    assert.equal(sending.length, 3);
  });
});
