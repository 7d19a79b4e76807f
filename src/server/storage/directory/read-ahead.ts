import { open } from 'node:fs/promises';

const bytesAtOnce = 1024 * 1024;

/**
 * Reads a file from its beginning to its end, so that the system has it in memory before clients ask. Page by
 * page, as they ask, a disk would need many times as long. Leaves out what would not fit into half of the memory.
 *
 * @returns how many bytes it has read.
 */
export async function readAhead(path: string, signal: AbortSignal): Promise<number> {
  const bytesMax = process.availableMemory() / 2;
  const buffer = Buffer.allocUnsafe(bytesAtOnce);
  const file = await open(path);
  try {
    let total = 0;
    while (!signal.aborted && total < bytesMax) {
      const { bytesRead } = await file.read(buffer, 0, bytesAtOnce, total);
      if (bytesRead === 0) break;
      total += bytesRead;
    }
    return total;
  } finally {
    await file.close();
  }
}
