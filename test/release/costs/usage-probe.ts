/** Preloaded into a measured process. On SIGUSR2, prints its usage since the previous signal. */
import { readFileSync } from 'node:fs';
import { GCProfiler, getHeapStatistics } from 'node:v8';

export interface Usage {
  readonly allocatedBytes: number;
  readonly writeCalls: number;
}

const countWrites = (): number =>
  Number(/syscw: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))?.[1]);

/** Starts counting. @returns a function that stops. */
function measure(): () => Usage {
  const profiler = new GCProfiler();
  profiler.start();
  const [heapBytes, writes] = [getHeapStatistics().used_heap_size, countWrites()];
  return () => {
    let allocatedBytes = getHeapStatistics().used_heap_size - heapBytes;
    for (const { beforeGC, afterGC } of profiler.stop().statistics) {
      allocatedBytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
    }
    return { allocatedBytes, writeCalls: countWrites() - writes };
  };
}

let stop: (() => Usage) | undefined;
process.on('SIGUSR2', () => {
  process.stdout.write(`${JSON.stringify(stop?.() ?? {})}\n`);
  stop = measure();
});
