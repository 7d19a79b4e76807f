/**
 * Checks an invariant that only a bug in Quorate can violate. Assertions stay enabled in
 * production, so that a node with inconsistent state stops before replicating it.
 *
 * @throws Error that callers are not meant to catch.
 */
export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new Error(`assertion failed: ${message}`);
}
