import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { SendPacer } from '../../../src/server/watch/send-pacer.ts';
import { FrozenClock } from '../../support/frozen-clock.ts';

const mebibyte = 1024 * 1024;

describe('SendPacer', () => {
  it('admits a fleet in order, a little per event loop iteration', async () => {
    const pacer = new SendPacer(new FrozenClock(), mebibyte);
    const admitted: number[] = [];
    for (let index = 0; index < 10_000; index++) void pacer.pace().then(() => admitted.push(index));
    for (let before = 0; before < 10_000; before = admitted.length) {
      await setImmediate();
      assert.ok(admitted.length > before && admitted.length - before <= 256);
    }
    assert.ok(admitted.every((index, at) => index === at));
  });

  it('holds large messages back until earlier ones are sent, but not small ones', async () => {
    const pacer = new SendPacer(new FrozenClock(), 2 * mebibyte);
    const sending: (() => void)[] = [];
    for (let count = 0; count < 5; count++) {
      void pacer.send(mebibyte).then((onSent) => sending.push(onSent));
    }
    const turns = async () => {
      for (let count = 0; count < 10; count++) await setImmediate();
    };
    await Promise.all([pacer.send(100), turns()]);
    assert.equal(sending.length, 2);
    sending[0]?.();
    await turns();
    assert.equal(sending.length, 3);
  });
});
