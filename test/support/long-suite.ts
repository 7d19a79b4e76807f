/** The length at which tests run. scripts/test.js sets `QUORATE_TEST_LONG` for the longer ones. */
const length = process.env['QUORATE_TEST_LONG'];

/** Whether `npm run release:check` or `npm run test:long` started this test. */
export const isLong = length !== undefined;

/** Whether `npm run test:long` started this test, which then runs at full length. */
export const isSoak = isLong && length !== 'release';

/** The `skip` option of a test that is too slow for every change. */
export const skipUnlessLong = !isLong && 'runs only in release:check and test:long';

/** Selects a count or a duration for the current test length. */
export function byLength<T>({ ci, release, soak }: Record<'ci' | 'release' | 'soak', T>): T {
  if (isSoak) return soak;
  return isLong ? release : ci;
}

/** All the variants of a slow test in the longer runs, and otherwise only the first. */
export function sampleOf<T>(variants: readonly T[]): readonly T[] {
  return isLong ? variants : variants.slice(0, 1);
}
