import assert from 'node:assert/strict';
import { it } from 'node:test';
import { Expiries } from '../../../../src/server/watch/expiries.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

it('evicts the oldest expiries first, regardless of insertion order', () => {
  const clock = new SimulatedHost(new SimulatedTime());
  const nowMs = clock.realtimeMs();
  const expiries = new Expiries(
    clock,
    () => nowMs,
    () => undefined,
  );
  for (let age = 0; age < 60_000; age++) {
    expiries.addPast(`key ${age}`, nowMs - age);
    if (age % 1_000 === 0) expiries.trim();
  }
  assert.equal(expiries.since(nowMs - 5_000)?.length, 5_001);
  assert.equal(expiries.since(nowMs - 50_000), undefined);
});
