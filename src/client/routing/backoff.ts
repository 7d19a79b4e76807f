import type { Clock } from '../../runtime/clock.ts';
import type { Random } from '../../runtime/random.ts';
import { onAbort } from '../transport/on-abort.ts';

/** Waits; a signal that is aborted ends the wait. */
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

/** How long to wait before the next try: longer each time, and partly by chance. */
export function restMs(
  { random }: { readonly random: Random },
  tries: number,
  maxMs = restMsMax,
): number {
  const longestMs = Math.min(restMsMin * 2 ** tries, maxMs);
  return longestMs * (0.5 + random.fraction() / 2);
}

const restMsMin = 25;
const restMsMax = 500;
