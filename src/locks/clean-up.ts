import { QuorateError } from '../base/quorate-error.ts';
import { jitteredBackoffMs, pause } from '../runtime/backoff.ts';
import type { RecipeContext } from './context.ts';

const retryMsMax = 60_000;
const backoffMsMax = 2_000;
/** The caller has already retried, so the backoff starts at about half a second. */
const earlierTries = 5;

/**
 * Retries, in the background, a write that ends an abandoned lease. It gives up once the lease has
 * expired by itself, after a minute, or when the client or node closes.
 */
export function cleanUp(
  context: RecipeContext,
  ttlMs: number,
  write: () => Promise<unknown>,
): void {
  const { clock, openWork } = context;
  const endMs = clock.monotonicMs() + Math.min(ttlMs, retryMsMax);
  const retry = async (): Promise<void> => {
    for (let tries = earlierTries; ; tries++) {
      await pause(context, jitteredBackoffMs(context, tries, backoffMsMax), openWork.signal);
      if (openWork.signal.aborted || clock.monotonicMs() >= endMs) return;
      try {
        await write();
        return;
      } catch (thrown: unknown) {
        if (!QuorateError.from(thrown).retryable) return;
      }
    }
  };
  void openWork.add(retry());
}
