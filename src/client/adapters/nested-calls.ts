/**
 * Detects a call that a client wrapper makes on a store while it handles a write of that store. Queued
 * behind that write, the call would deadlock.
 */
import { AsyncLocalStorage } from 'node:async_hooks';

interface EnclosingWrite {
  readonly queue: object;
  /** A timer or socket that the write has created keeps the async context afterwards. */
  isRunning: boolean;
}

const enclosingWrites = new AsyncLocalStorage<readonly EnclosingWrite[]>();

/** Runs a write so that {@link isNested} holds for the calls that it causes, until it settles. */
export async function enclose<Result>(queue: object, run: () => Promise<Result>): Promise<Result> {
  const write = { queue, isRunning: true };
  const outer = enclosingWrites.getStore()?.filter(({ isRunning }) => isRunning) ?? [];
  try {
    return await enclosingWrites.run([...outer, write], run);
  } finally {
    write.isRunning = false;
  }
}

/** Whether the current call was caused by a running write of this queue. */
export function isNested(queue: object): boolean {
  const writes = enclosingWrites.getStore();
  return writes?.some((write) => write.isRunning && write.queue === queue) ?? false;
}
