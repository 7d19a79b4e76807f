import { once } from 'node:events';

/** Applies the backpressure of stdout, so that a slow reader does not fill the heap. */
export async function* paced<Item>(items: AsyncIterable<Item>): AsyncIterable<Item> {
  for await (const item of items) {
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
    yield item;
  }
}
