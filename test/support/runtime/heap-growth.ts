import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
setFlagsFromString('--allow-natives-syntax');
/** A pending job of V8's optimizing compiler keeps its closure reachable, so this awaits those jobs first. */
export const collectGarbage: () => void = runInNewContext(
  '() => { %FinalizeOptimization(); gc(); }',
);

/** The bytes of heap that `work` leaves reachable. */
export async function heapGrowth(work: () => Promise<unknown>): Promise<number> {
  collectGarbage();
  const before = process.memoryUsage().heapUsed;
  await work();
  collectGarbage();
  return process.memoryUsage().heapUsed - before;
}

/** The reachable bytes of the heap and of buffers. */
export async function retainedBytes(): Promise<number> {
  collectGarbage();
  // Buffers are freed in the background, at the latest by the next collection.
  await setImmediate();
  collectGarbage();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}
