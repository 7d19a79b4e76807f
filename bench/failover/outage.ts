/** The effect of a node failure on a workload's callers. All times are monotonic. */

/** How long callers are observed after the fault. */
export const windowMs = 5_000;

/** One operation, which its caller retried until it succeeded or the window ended. */
export interface RetriedOperation {
  readonly startMs: number;
  readonly endMs: number;
  readonly failedAtMs: readonly number[];
}

export interface Outage {
  /** The longest wait for one operation. Equals {@link windowMs} if the caller never recovered. */
  readonly pauseMs: number;
  readonly failedCalls: number;
}

/** Counts only the waiting time and the failures within the window. */
export function outageOf(operations: readonly RetriedOperation[], faultMs: number): Outage {
  const clamp = (atMs: number): number => Math.min(Math.max(atMs - faultMs, 0), windowMs);
  const failuresMs = operations.flatMap(({ failedAtMs }) => failedAtMs);
  return {
    pauseMs: Math.max(0, ...operations.map(({ startMs, endMs }) => clamp(endMs) - clamp(startMs))),
    failedCalls: failuresMs.filter((atMs) => atMs >= faultMs && atMs <= faultMs + windowMs).length,
  };
}
