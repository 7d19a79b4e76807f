import type { Clock } from './clock.ts';
import { onAbort } from './on-abort.ts';
import type { Random } from './random.ts';

/** Resolves after `ms`, or as soon as the signal is aborted. */
export function pause(
  { clock }: { readonly clock: Clock },
  ms: number,
  signal?: AbortSignal,
): Promise<void> {
  return new Promise((resolve) => {
    const end = () => {
      timer.cancel();
      stopListening?.();
      resolve();
    };
    const timer = clock.schedule(ms, end);
    const stopListening = signal && onAbort(signal, end);
    if (signal?.aborted) end();
  });
}

/** Exponential backoff with jitter. */
export function jitteredBackoffMs(
  { random }: { readonly random: Random },
  tries: number,
  maxMs = backoffMsMax,
): number {
  const longestMs = Math.min(backoffMsMin * 2 ** tries, maxMs);
  return longestMs * (0.5 + random.fraction() / 2);
}

const backoffMsMin = 25;
const backoffMsMax = 500;
