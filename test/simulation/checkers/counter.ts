import { isLinearizable } from '../../../src/model/consistency-level.ts';
import { describeCall } from './call-lines.ts';
import type { Call } from './history.ts';

/**
 * Checks a key that clients only read and increment by 1. No two increments may return the same
 * sum, linearizable calls may not go backwards, and any excess over the acknowledged increments
 * must be covered by uncertain increments that had already started.
 *
 * @returns one message per violation.
 */
export function miscountsIn(calls: readonly Call[]): string[] {
  const told = calls.filter(({ outcome }) => outcome === 'ok');
  const sums = told.filter(({ kind }) => kind === 'add').map(sumOf);
  const uncertainMs = calls
    .filter(({ kind, outcome }) => kind === 'add' && outcome === 'uncertain')
    .map(({ startMs }) => startMs);
  const twice = sums.filter((sum, index) => sums.indexOf(sum) !== index);
  return [
    ...twice.map((sum) => `two additions returned ${sum}`),
    ...told.flatMap((call) => {
      const { startMs, endMs = 0, kind, level } = call;
      const sum = sumOf(call);
      const known = sums.filter((other) => other <= sum).length;
      const possible = uncertainMs.filter((ms) => ms <= endMs).length;
      const isExplained = sum >= known && sum <= known + possible;
      const least = kind === 'add' ? sum : sum + 1;
      // Reads at ONE, TWO and THREE may be stale.
      const later = isLinearizable(level)
        ? told.find((other) => (other.endMs ?? 0) < startMs && sumOf(other) >= least)
        : undefined;
      return [
        ...(isExplained ? [] : [`${describeCall(call)}: ${known} additions are known of it`]),
        ...(later === undefined ? [] : [`${describeCall(call)} after ${describeCall(later)}`]),
      ];
    }),
  ];
}

/** An absent counter counts as 0. */
function sumOf({ text }: Call): number {
  return Number(text ?? 0);
}
