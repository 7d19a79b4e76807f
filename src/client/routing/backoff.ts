import type { Clock } from '../../runtime/clock.ts';
import type { Random } from '../../runtime/random.ts';
import { onAbort } from '../transport/on-abort.ts';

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
