/**
 * Detects a call that a client wrapper makes on a store while it handles a write. The write may await that
 * call, so the call must wait neither for this write nor for a later one. Writes are numbered across all
 * stores, because a wrapper may serve several.
 */
import { AsyncLocalStorage } from 'node:async_hooks';

const enclosing = new AsyncLocalStorage<{ sequence: number }>();
let lastSequence = 0;

/** The sequence number of a new write. */
export function nextSequence(): number {
  return ++lastSequence;
}

/** The number of the outermost write around this call, until the innermost one settles; otherwise infinite. */
export function enclosingSequence(): number {
  return enclosing.getStore()?.sequence ?? Number.POSITIVE_INFINITY;
}

/** Runs a write, which encloses the calls that it causes until it settles. */
export async function enclose<T>(sequence: number, run: () => Promise<T>): Promise<T> {
  const write = { sequence: Math.min(sequence, enclosingSequence()) };
  try {
    return await enclosing.run(write, run);
  } finally {
    // A timer or socket that the write has created keeps the async context.
    write.sequence = Number.POSITIVE_INFINITY;
  }
}
