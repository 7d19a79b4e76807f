import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ForwardClockSteps } from '../../../src/server/protocol/forward-clock-steps.ts';

it('does not extend leases that other nodes wrote while this host was suspended', () => {
  const hourMs = 3_600_000;
  const steps = new ForwardClockSteps();
  steps.observe(hourMs, 0);
  steps.observe(2 * hourMs, 0);
  assert.equal(steps.extensionMs(1.5 * hourMs, 1.5 * hourMs + 10_000), 0);
  assert.equal(steps.extensionMs(hourMs - 1_000, hourMs + 9_000), hourMs);
});
