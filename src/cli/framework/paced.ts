import { once } from 'node:events';
import { closedOutput } from './closed-output.ts';

/** Applies the backpressure of stdout, so that a slow reader does not fill the heap. */
export async function* paced<Item>(items: AsyncIterable<Item>): AsyncIterable<Item> {
  for await (const item of items) {
    if (process.stdout.writableNeedDrain) {
      // A closed stdout never drains. The entry point handles its errors.
      await once(process.stdout, 'drain', { signal: closedOutput.signal }).catch(() => undefined);
    }
    yield item;
  }
}
