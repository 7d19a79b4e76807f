import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { it } from 'node:test';
import { onAbort } from '../../../src/runtime/on-abort.ts';

it('listens to a signal of jsdom, which also replaces the global EventTarget', () => {
  const listeners = new Set<() => void>();
  class ForeignTarget {
    addEventListener = (_type: string, listener: () => void) => listeners.add(listener);
    removeEventListener = (_type: string, listener: () => void) => listeners.delete(listener);
  }
  const original = EventTarget;
  Object.assign(globalThis, { EventTarget: ForeignTarget });
  try {
    let aborts = 0;
    const remove = onAbort(new ForeignTarget() as unknown as AbortSignal, () => aborts++);
    for (const listener of listeners) listener();
    remove();
    assert.deepEqual([aborts, listeners.size], [1, 0]);
  } finally {
    Object.assign(globalThis, { EventTarget: original });
  }
});

it('serves many callbacks of one signal with one listener, and removes it', () => {
  const controller = new AbortController();
  const { signal } = controller;
  const called: number[] = [];
  const indexes = Array.from({ length: 1_000 }, (_, index) => index);
  const removers: (() => void)[] = indexes.map((index) =>
    onAbort(signal, () => {
      called.push(index);
      for (const remove of removers.slice(index, index + 2)) remove();
    }),
  );
  assert.equal(getEventListeners(signal, 'abort').length, 1);
  controller.abort();
  assert.deepEqual(
    called,
    indexes.filter((index) => index % 2 === 0),
  );
  assert.equal(getEventListeners(signal, 'abort').length, 0);
});
