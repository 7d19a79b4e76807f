import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { ClientPacer } from '../../../../../src/server/api/request/client-pacer.ts';
import type { Handlers } from '../../../../../src/server/api/request/engine.ts';
import { FrozenClock } from '../../../../support/runtime/frozen-clock.ts';
import { textRecord, versionAt } from '../../../model/samples.ts';

const mebibyte = 1024 * 1024;

/** Checks that `count` reaches `total`, by at most one per event loop iteration. */
async function assertOneAtATime(count: () => number, total: number): Promise<void> {
  await Promise.resolve();
  for (let iteration = 1; count() < total; iteration++) {
    assert.ok(count() <= iteration && iteration <= 2 * total, `${count()} after ${iteration}`);
    await setImmediate();
  }
}

describe('ClientPacer', () => {
  it('starts hundreds of small requests at once', () => {
    const pacer = new ClientPacer(new FrozenClock());
    let started = 0;
    for (let count = 0; count < 2_000; count++) pacer.admit(100, () => started++);
    assert.ok(started >= 400 && started <= 512, `${started}`);
  });

  it('starts large requests one per iteration, and refuses them beyond 64 MiB', async () => {
    const pacer = new ClientPacer(new FrozenClock());
    let started = 0;
    const admit = () => pacer.admit(mebibyte, () => started++);
    for (let count = 0; count < 64; count++) admit();
    assert.throws(admit, { code: 'OVERLOADED' });
    await assertOneAtATime(() => started, 64);
    admit();
  });

  it('releases large results one per iteration', async () => {
    const record = textRecord(versionAt(1), 'x'.repeat(mebibyte));
    const handlers = { get: async () => ({ record }) } as unknown as Handlers;
    const { get } = new ClientPacer(new FrozenClock()).paceResults(handlers);
    let released = 0;
    for (let count = 0; count < 10; count++) {
      void Promise.resolve(get({} as never, {} as never)).then(() => released++);
    }
    await assertOneAtATime(() => released, 10);
  });
});
