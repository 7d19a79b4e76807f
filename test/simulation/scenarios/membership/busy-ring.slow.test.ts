import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { testSeed } from '../../../support/seed.ts';
import { changeNames, probeBusyRing } from '../../simulator/busy-ring.ts';

describe('no call for busy keys fails, even without retries, while the ring changes', () => {
  for (const change of changeNames) {
    it(change, async () => {
      const settings = { change, counters: 24, roundTripMs: 40, flushMs: 50 };
      assert.deepEqual(await probeBusyRing(testSeed, settings), []);
    });
  }
});
