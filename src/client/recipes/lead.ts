import { acquire } from './acquire.ts';
import type { RecipeContext } from './context.ts';

/** How a process stands for the one that leads. */
export interface LeadOptions {
  /** How long nobody leads after a leader has died; 10,000 by default, 2,000 at least. */
  readonly ttlMs?: number | undefined;
  /** Ends it when aborted: the wait, or the work, whose own signal is aborted then. */
  readonly signal?: AbortSignal | undefined;
}

const ttlMsDefault = 10_000;

/** Waits until this process leads, and works; again if it loses the lead: `QuorateClient.lead`. */
export async function lead(
  context: RecipeContext,
  name: string,
  { ttlMs = ttlMsDefault, signal }: LeadOptions,
  work: (signal: AbortSignal, token: string) => Promise<void> | void,
): Promise<void> {
  // While the cluster does not answer nobody else leads either.
  // Candidates do not queue: a dead one would delay failover.
  const options = { ttlMs, signal, patienceMs: Number.POSITIVE_INFINITY, isFair: false };
  const isOver = () => signal?.aborted || context.openWork.signal.aborted;
  while (!isOver()) {
    let told: AbortSignal | undefined;
    try {
      const lease = await acquire(context, `lead:${name}`, options);
      const ends = signal === undefined ? lease.signal : AbortSignal.any([signal, lease.signal]);
      told = ends;
      return await lease.hold(() => work(ends, lease.token));
    } catch (thrown: unknown) {
      // Work that is told to stop may end in any way.
      if (!told?.aborted && !isOver()) throw thrown;
    }
  }
}
