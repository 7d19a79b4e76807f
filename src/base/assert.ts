class AssertionFailure extends Error {}

/**
 * Checks an invariant that only a bug in Quorate can violate. Assertions stay enabled in
 * production, so that a node with inconsistent state stops before replicating it.
 *
 * @throws Error that callers are not meant to catch.
 */
export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new AssertionFailure(`assertion failed: ${message}`);
}

/** Rethrows a failed assertion or a TypeError, so that a handler for faults does not hide a bug. */
export function rethrowIfBug(error: unknown): void {
  if (error instanceof AssertionFailure || error instanceof TypeError) throw error;
}
