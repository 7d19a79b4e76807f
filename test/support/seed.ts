/**
 * The seed of all generated test input. It is fixed by default, so that a test fails only because
 * of a change. `QUORATE_TEST_SEED` selects another seed; scripts/test.js replaces the value
 * `random` with a number and prints that number with each failure.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';

export const testSeed = Number(process.env['QUORATE_TEST_SEED'] || 1);
assert(Number.isSafeInteger(testSeed), 'QUORATE_TEST_SEED must be an integer');

/**
 * The first of the consecutive simulator seeds that belong to the test seed. The multiplier keeps the
 * ranges of neighboring test seeds apart, and the modulus keeps seeds within the generator's 32 bits.
 */
export const firstSimulatorSeed = ((testSeed % 1e9) * 1_000_003) % 1e9;

/** Pseudorandom bytes that depend only on the test seed and the arguments. */
export function seededBytes(length: number, variant = 0): Buffer {
  return createHash('shake128', { outputLength: length }).update(`${testSeed} ${variant}`).digest();
}
