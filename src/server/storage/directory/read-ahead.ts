import { open } from 'node:fs/promises';

const chunkBytes = 1024 * 1024;

/**
 * Warms the page cache by reading a file sequentially, which is much faster than faulting pages in
 * on demand. Stops at half of the available memory.
 *
 * @returns the number of bytes read.
 */
export async function readAhead(path: string, signal: AbortSignal): Promise<number> {
  const bytesMax = process.availableMemory() / 2;
  const buffer = Buffer.allocUnsafe(chunkBytes);
  const file = await open(path);
  try {
    let total = 0;
    while (!signal.aborted && total < bytesMax) {
      const { bytesRead } = await file.read(buffer, 0, chunkBytes, total);
      if (bytesRead === 0) break;
      total += bytesRead;
    }
    return total;
  } finally {
    await file.close();
  }
}
