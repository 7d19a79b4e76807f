import assert from 'node:assert/strict';
import { it } from 'node:test';
import { onAbort } from '../../src/runtime/on-abort.ts';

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
