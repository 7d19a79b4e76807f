/** The adaptive limit on calls in flight. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { InFlightWindow } from '../../../src/client/routing/in-flight-window.ts';

/** Feeds the window a constant latency for a period, in steps of 10 ms. */
function answering(window: InFlightWindow, ms: number, fromMs: number, forMs: number): void {
  for (let atMs = fromMs; atMs < fromMs + forMs; atMs += 10) window.noteResponse(ms, atMs);
}

describe('the window of a pipeline', () => {
  it('starts at its maximum and stays there while latency is low', () => {
    const window = new InFlightWindow();
    const largest = window.size;
    answering(window, 200, 0, 5_000);
    assert.equal(window.size, largest);
  });

  it('shrinks to a minimum under high latency, then grows again', () => {
    const window = new InFlightWindow();
    const largest = window.size;
    answering(window, 20, 0, 100);
    answering(window, 900, 100, 1_000);
    assert.ok(window.size < largest / 2, `${window.size}`);
    answering(window, 900, 1_100, 10_000);
    assert.equal(window.size, 512);
    answering(window, 20, 11_100, 3_000);
    assert.equal(window.size, largest);
  });

  it('does not shrink because of network latency', () => {
    const window = new InFlightWindow();
    answering(window, 700, 0, 5_000);
    assert.equal(window.size, new InFlightWindow().size);
  });

  it('adapts to the throughput of the node', () => {
    for (const perMs of [2.5, 4, 6]) {
      const window = new InFlightWindow();
      window.noteResponse(5, 0);
      // Each call queues behind a full window.
      for (let atMs = 10; atMs < 10_000; atMs += 10) window.noteResponse(window.size / perMs, atMs);
      const waitMs = window.size / perMs;
      assert.ok(waitMs > 120 && waitMs < 400, `${window.size} calls, ${waitMs} ms`);
    }
  });
});
