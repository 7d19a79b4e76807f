/**
 * Preloaded into a measured process. On SIGURG, runs a full collection. On SIGUSR2, runs a scavenge.
 * After either, prints the bytes that scavenges have promoted since the previous signal.
 */
import { GCProfiler, type HeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

// V8 would otherwise learn to allocate retained objects in the old generation, without promoting them.
setFlagsFromString('--no-allocation-site-pretenuring');
// Every `Writable` is promoted until V8 has optimized its constructor. By default
// that takes about 17,000 streams, and as many after each deoptimization. The check opens far fewer.
setFlagsFromString('--invocation-count-for-turbofan=100');
setFlagsFromString('--expose-gc');
const collect: (options?: { type: 'minor' }) => void = runInNewContext('gc');

function oldBytes(spaces: readonly HeapSpaceStatistics[]): number {
  return spaces
    .filter(({ spaceName }) => spaceName === 'old_space' || spaceName === 'large_object_space')
    .reduce((sum, { spaceUsedSize }) => sum + spaceUsedSize, 0);
}

let profiler = new GCProfiler();
profiler.start();

function report(): void {
  let bytes = 0;
  for (const { gcType, beforeGC, afterGC } of profiler.stop().statistics) {
    if (gcType !== 'Scavenge') continue;
    const growth = oldBytes(afterGC.heapSpaceStatistics) - oldBytes(beforeGC.heapSpaceStatistics);
    // Concurrent sweeping can shrink the old generation during a scavenge.
    bytes += Math.max(0, growth);
  }
  profiler = new GCProfiler();
  profiler.start();
  process.stdout.write(`${bytes}\n`);
}

process.on('SIGURG', () => {
  // Further full collections would free finished calls before a scavenge promotes them.
  setFlagsFromString('--heap-growing-percent=1000');
  collect();
  report();
});
process.on('SIGUSR2', () => {
  collect({ type: 'minor' });
  report();
});
