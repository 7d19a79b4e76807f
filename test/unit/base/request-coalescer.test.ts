import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { RequestCoalescer } from '../../../src/base/request-coalescer.ts';

describe('RequestCoalescer', () => {
  it('serves each request from a call that started after it arrived', async () => {
    const ends: (() => void)[] = [];
    let begun = 0;
    const call = async () => {
      const number = ++begun;
      await new Promise<void>((resolve) => ends.push(resolve));
      return number;
    };
    const calls = new RequestCoalescer<number>(() => new Promise(() => undefined));
    const answers = ['a', 'a', 'a', 'b'].map((name) => calls.run(name, call));
    ends[0]?.();
    await turn();
    const late = calls.run('a', call);
    assert.equal(begun, 3);
    while (ends.length > 0 || begun < 4) {
      ends.pop()?.();
      await turn();
    }
    assert.deepEqual(await Promise.all([...answers, late]), [1, 3, 3, 2, 4]);
  });

  it('bounds the wait for the previous call', async () => {
    let endWait: () => void = () => undefined;
    const waitLimit = new Promise<void>((resolve) => {
      endWait = resolve;
    });
    const calls = new RequestCoalescer<string>(() => waitLimit);
    void calls.run('a', () => new Promise(() => undefined));
    const next = calls.run('a', async () => 'next');
    endWait();
    assert.equal(await next, 'next');
  });
});
