/**
 * Detects a call that a client wrapper makes on a store while it handles another call. The outer call may
 * await the nested one, as may later calls if it is part of the wrapper's lazy initialization. The nested
 * call must therefore wait for none of them. Calls are numbered across all stores,
 * because a wrapper may serve several.
 */
import { AsyncLocalStorage } from 'node:async_hooks';

const enclosing = new AsyncLocalStorage<{ sequence: number }>();
let lastSequence = 0;

/** The sequence number of a new call. */
export function nextSequence(): number {
  return ++lastSequence;
}

/** The lowest number among the calls that enclose this one. Infinite if its direct caller has settled. */
export function enclosingSequence(): number {
  return enclosing.getStore()?.sequence ?? Number.POSITIVE_INFINITY;
}

/** Runs a call, which encloses the calls that it causes until it settles. */
export async function enclose<T>(sequence: number, run: () => Promise<T>): Promise<T> {
  const call = { sequence: Math.min(sequence, enclosingSequence()) };
  try {
    return await enclosing.run(call, run);
  } finally {
    // A timer or socket that the call has created keeps the async context.
    call.sequence = Number.POSITIVE_INFINITY;
  }
}
