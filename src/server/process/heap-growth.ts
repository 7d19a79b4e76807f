import { setFlagsFromString } from 'node:v8';

/**
 * Starts a full garbage collection once the heap is 1.4 times its live size. On a machine with ample
 * memory V8 would wait until it is four times that size. A flag given to `node` takes precedence.
 */
export function limitHeapGrowth(): void {
  if (process.execArgv.some((flag) => /^--heap[-_]growing[-_]percent/.test(flag))) return;
  setFlagsFromString('--heap-growing-percent=40');
}
