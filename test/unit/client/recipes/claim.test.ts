/** Request deduplication by idempotency key. */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { claim } from '../../../../src/client/recipes/claim.ts';
import { pause } from '../../../../src/runtime/backoff.ts';
import { MemoryKeys } from '../../../support/client/memory-keys.ts';

describe('claim', () => {
  it('returns the stored result to later callers, or reports work in progress', async () => {
    const keys = new MemoryKeys();
    const process = keys.process('p');
    let orders = 0;
    const order = async () => {
      await pause(process, 45_000);
      return { order: ++orders };
    };
    const first = claim(process, 'a', {}, order);
    await keys.time.advance(40_000);
    const second = claim(keys.process('q'), 'a', {}, order);
    assert.deepEqual(await keys.time.settle(second), { done: false });
    assert.deepEqual(await keys.time.settle(first), { done: true, answer: { order: 1 } });
    const third = claim(keys.process('q'), 'a', {}, order);
    assert.deepEqual(await keys.time.settle(third), { done: true, answer: { order: 1 } });
    await keys.time.advance(86_400_000);
    assert.equal(keys.valueOf('claim:a'), undefined);
  });

  it('remembers an undefined result', async () => {
    const keys = new MemoryKeys();
    const work = () => undefined;
    for (const name of ['p', 'q']) {
      const claimed = await keys.time.settle(claim(keys.process(name), 'a', {}, work));
      assert.equal(claimed.done, true);
    }
  });

  it('gives duplicates the error of a result that cannot be stored', async () => {
    const keys = new MemoryKeys();
    let payments = 0;
    const pay = () => ({ payment: ++payments, at: new Date() });
    const ask = (name: string) => keys.time.settle(claim(keys.process(name), 'a', {}, pay));
    const error = { code: 'INVALID_VALUE', message: /answer\.at is .* Date/, mayHaveApplied: true };
    await assert.rejects(ask('p'), error);
    await keys.time.advance(40_000);
    await assert.rejects(ask('q'), error);
    assert.equal(payments, 1);
  });

  for (const isTaken of [false, true]) {
    it(`${isTaken ? 'loses' : 'stores'} the result of a lost claim that ${isTaken ? 'another' : 'no other'} caller took`, async () => {
      const keys = new MemoryKeys();
      const [process, other] = [keys.process('p'), keys.process('q')];
      const first = claim(process, 'a', {}, async ({ signal, token }) => {
        await other.keys.delete('claim:a', { ifVersion: token });
        if (isTaken) await claim(other, 'a', {}, () => 'other');
        await pause(process, 40_000);
        assert.ok(signal.aborted);
        return 'first';
      });
      const outcome = await keys.time.settle(first.catch((error) => error.code));
      assert.deepEqual(outcome, isTaken ? 'LOCK_LOST' : { done: true, answer: 'first' });
      const duplicate = await keys.time.settle(claim(other, 'a', {}, () => 'repeated'));
      assert.deepEqual(duplicate, { done: true, answer: isTaken ? 'other' : 'first' });
    });
  }

  it('lets the next caller retry after the work throws or its process crashes', async () => {
    const keys = new MemoryKeys();
    const failing = claim(keys.process('p'), 'a', {}, () => Promise.reject(new RangeError('no')));
    await assert.rejects(keys.time.settle(failing), RangeError);
    const dying = keys.process('q');
    claim(dying, 'a', {}, () => pause(dying, 1_000)).catch(() => undefined);
    await keys.time.advance(500);
    dying.clock.kill();
    const next = () => keys.time.settle(claim(keys.process('r'), 'a', {}, () => 1));
    assert.deepEqual(await next(), { done: false });
    await keys.time.advance(31_000);
    assert.deepEqual(await next(), { done: true, answer: 1 });
  });

  it('holds a short claim until the work finishes, even after a lost response', async () => {
    for (const fates of [['unheard'], ['lost'], ['unheard', 'lost']] as const) {
      const keys = new MemoryKeys();
      const process = keys.process('p');
      keys.fates.push(...fates);
      let works = 0;
      const work = async () => {
        works++;
        await pause(process, 20_000);
        return works;
      };
      const first = claim(process, 'a', { ttlMs: 4_500 }, work);
      await keys.time.until(() => works === 1);
      await keys.time.advance(10_000);
      const second = claim(keys.process('q'), 'a', { ttlMs: 4_500 }, work);
      assert.deepEqual(await keys.time.settle(second), { done: false });
      assert.deepEqual(await keys.time.settle(first), { done: true, answer: 1 });
    }
  });

  it('stores exactly one result despite lost messages', async () => {
    const keys = new MemoryKeys(3);
    keys.faults = 0.3;
    for (let request = 0; request < 200; request++) {
      let works = 0;
      const claims = ['p', 'q', 'r'].map((name) =>
        claim(keys.process(name), `${request}`, {}, () => ++works).catch(() => undefined),
      );
      const answers = (await keys.time.settle(Promise.all(claims))).flatMap((claimed) =>
        claimed?.done ? [claimed.answer] : [],
      );
      assert.ok(new Set(answers).size <= 1, `${request}: ${answers}`);
      assert.ok(works <= 1, `${request}: worked ${works} times`);
    }
  });
});
