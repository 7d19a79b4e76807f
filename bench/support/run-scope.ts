import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Clock } from '../../src/runtime/clock.ts';
import type { Random } from '../../src/runtime/random.ts';
import { SystemClock } from '../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../src/runtime/system-random.ts';

/** Owns the processes, connections and temporary files of one benchmark run. */
export interface RunScope {
  readonly clock: Clock;
  readonly random: Random;
  readonly signal: AbortSignal;
  readonly folder: string;
  /** Registers a cleanup step. Steps run in reverse order, even if one fails. */
  readonly defer: (cleanUp: () => unknown) => void;
}

/** Calls `run`, then releases everything it registered. */
export async function withRunScope<Result>(
  signal: AbortSignal,
  run: (scope: RunScope) => Promise<Result>,
): Promise<Result> {
  const folder = mkdtempSync(join(tmpdir(), 'quorate-bench-'));
  const steps: (() => Promise<unknown>)[] = [];
  const defer = (cleanUp: () => unknown) => steps.unshift(async () => cleanUp());
  try {
    return await run({
      clock: new SystemClock(),
      random: new SystemRandom(),
      signal,
      folder,
      defer,
    });
  } finally {
    for (const step of steps) await Promise.allSettled([step()]);
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  }
}
