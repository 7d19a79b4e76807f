import { join } from 'node:path';
import { Worker, type WorkerOptions } from 'node:worker_threads';
import { disableFastApiCalls } from '../../../src/runtime/fast-api-calls.ts';

/** Starts seed-worker.ts from a folder of compiled code. */
export function startSeedWorker(folder: string, options: WorkerOptions = {}): Worker {
  disableFastApiCalls();
  // The simulator allocates quickly, and a larger young generation needs fewer collections.
  const resourceLimits = { maxYoungGenerationSizeMb: 192 };
  return new Worker(join(folder, 'test/simulation/simulator/seed-worker.js'), {
    resourceLimits,
    ...options,
  });
}
