import { once } from 'node:events';

/** Applies the backpressure of stdout, so that a slow reader does not fill the heap. */
export async function* paced(lines: AsyncIterable<string>): AsyncIterable<string> {
  for await (const line of lines) {
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
    yield line;
  }
}
