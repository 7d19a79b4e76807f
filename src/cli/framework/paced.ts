import { once } from 'node:events';
import { closedOutput } from './closed-output.ts';

/** Applies the backpressure of stdout, so that a slow reader does not fill the heap. */
export async function* paced<Item>(items: AsyncIterable<Item>): AsyncIterable<Item> {
  for await (const item of items) {
    await outputDrained();
    yield item;
  }
}

/**
 * Waits until stdout accepts more data, except in a console: its parent may write a whole script before it
 * reads, so waiting could deadlock.
 */
export async function outputDrained({ isConsole } = { isConsole: false }): Promise<void> {
  if (isConsole || !process.stdout.writableNeedDrain) return;
  // A closed stdout never drains. The entry point handles its errors.
  await once(process.stdout, 'drain', { signal: closedOutput.signal }).catch(() => undefined);
}
