/** The type of a workload, and the data that the workloads share. */
import { testSeed } from '../../support/seed.ts';
import { SeededRandom } from '../../support/simulated-time.ts';

/** Makes one call. Concurrent calls have different values of `caller`. */
export type Workload = (caller: number) => Promise<unknown>;

export const random = new SeededRandom(testSeed);
/** Stored with {@link value} before the first load. */
export const keys = Array.from({ length: 5_000 }, (_, index) => `key${index}`);
export const value = 'v'.repeat(100);
export const largeValue = 'v'.repeat(30_000);
export const jsonValue = {
  items: Array.from({ length: 20 }, (_, id) => ({ id, name: `item ${id}`, tags: ['a', 'b'] })),
};
export const hourMs = 3_600_000;

/** A prefix of 11 {@link keys}. Callers use different prefixes, so that nodes cannot coalesce lists. */
export const shortPrefix = (caller: number): string => `key${100 + caller}`;
/** A prefix of 1,111 {@link keys}. */
export const longPrefix = (caller: number): string => `key${1 + (caller % 4)}`;

/** Wraps `make` so that it runs once for each caller. */
export function perCaller<T>(make: (caller: number) => T): (caller: number) => T {
  const made: T[] = [];
  return (caller) => {
    made[caller] ??= make(caller);
    return made[caller];
  };
}
