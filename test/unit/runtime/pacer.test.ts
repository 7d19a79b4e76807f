import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { Clock } from '../../../src/runtime/clock.ts';
import { Pacer } from '../../../src/runtime/pacer.ts';

it('pauses a burst only after a long iteration', () => {
  let nowMs = 0;
  const timers: { delayMs: number; callback: () => void }[] = [];
  const schedule = (delayMs: number, callback: () => void) => timers.push({ delayMs, callback });
  const pacer = new Pacer({ monotonicMs: () => nowMs, schedule } as unknown as Clock);
  for (const takesMs of [1, 100, 1, 100]) pacer.run(() => (nowMs += takesMs), 1_000);
  for (const { callback } of timers) callback();
  assert.deepEqual([timers.map(({ delayMs }) => delayMs), nowMs], [[0, 0, 25, 0, 0], 202]);
});
