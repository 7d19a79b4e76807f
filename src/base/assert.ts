/** A violated invariant; see {@link assert}. */
export class AssertionFailure extends Error {}

/**
 * Checks an invariant that only a bug in Quorate can violate. Assertions stay enabled in
 * production, so that a node with inconsistent state stops before replicating it.
 *
 * @throws AssertionFailure, which callers are not meant to catch.
 */
export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new AssertionFailure(`assertion failed: ${message}`);
}
