import { readClock } from '../../../runtime/clock.ts';
import type { CoordinatorContext } from '../plan/context.ts';
import { expireTimeAfter, trustedTimeMs } from '../plan/expiry.ts';
import type { WriteClocks } from './conditional-core.ts';

/**
 * Makes the hybrid clock of a ballot or proposal, greater than `after`.
 *
 * @returns `undefined` while `after` is too far ahead, or the local wall clock may be.
 */
export function nextPaxosClock(
  { clock, clockMonitor, hybridClock }: CoordinatorContext,
  after: bigint | undefined,
): bigint | undefined {
  const now = readClock(clock);
  if (clockMonitor.mayBeFarAhead(now)) return undefined;
  if (after !== undefined && !hybridClock.observe(after, now.realtimeMs)) return undefined;
  return hybridClock.next(now.realtimeMs);
}

/** Reads the coordinator's clocks for a conditional write. */
export class CoordinatorClocks implements WriteClocks {
  readonly #context: CoordinatorContext;
  readonly #deadlineMs: number;

  /** @param deadlineMs monotonic. */
  constructor(context: CoordinatorContext, deadlineMs: number) {
    this.#context = context;
    this.#deadlineMs = deadlineMs;
  }

  get node(): string {
    return this.#context.node;
  }

  get versionBaseline(): bigint {
    return this.#context.ring.current.versionBaseline;
  }

  get realtimeMs(): number {
    return this.#context.clock.realtimeMs();
  }

  get trustedMs(): number | undefined {
    return trustedTimeMs(this.#context);
  }

  get leftMs(): number {
    return this.#deadlineMs - this.#context.clock.monotonicMs();
  }

  expiryAfter(ttlMs: number): number | undefined {
    return expireTimeAfter(this.#context, ttlMs);
  }

  next(after: bigint | undefined): bigint | undefined {
    return nextPaxosClock(this.#context, after);
  }
}
