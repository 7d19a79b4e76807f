/**
 * Counters whose sums identify their increments. The increments of one counter add 1, 4, 16 and so
 * on, so each base-4 digit of a sum tells how often one increment was applied. With equal steps, an
 * uncertain increment that was lost would hide another that was applied twice.
 */
import { isLinearizable } from '../../src/model/consistency-level.ts';
import { describeCall } from '../simulation/checkers/call-lines.ts';
import { callsByKey } from '../simulation/checkers/check-history.ts';
import type { Call } from '../simulation/checkers/history.ts';

const base = 4;
/** Keeps every sum a safe integer. */
const incrementsPerKey = 26;

/** A series of counters. It moves to a new key when the current one has no digit left. */
export class CounterSeries {
  readonly #name: string;
  #increments = 0;

  constructor(name: string) {
    this.#name = name;
  }

  /** The key of the latest increment. */
  get current(): Uint8Array {
    return this.#keyAt(Math.floor(Math.max(this.#increments - 1, 0) / incrementsPerKey));
  }

  get keys(): readonly Uint8Array[] {
    const length = Math.max(Math.ceil(this.#increments / incrementsPerKey), 1);
    return Array.from({ length }, (_, index) => this.#keyAt(index));
  }

  nextIncrement(): { readonly key: Uint8Array; readonly step: number } {
    const step = base ** (this.#increments++ % incrementsPerKey);
    return { key: this.current, step };
  }

  #keyAt(index: number): Uint8Array {
    return Buffer.from(`${this.#name}:${index}`);
  }
}

/** @returns one message for each increment whose reported outcome contradicts a sum. */
export function miscountedIncrementsIn(history: readonly Call[]): string[] {
  return [...callsByKey(history)].flatMap(([key, calls]) =>
    calls.flatMap((increment) => {
      if (increment.kind !== 'add') return [];
      for (const witness of calls) {
        const problem = witness.outcome === 'ok' && contradiction(increment, witness);
        if (!problem) continue;
        return `key ${key}: ${describeCall(increment)} ${problem}: ${describeCall(witness)}`;
      }
      return [];
    }),
  );
}

function contradiction(increment: Call, witness: Call): string | undefined {
  const { step = 1, outcome, endMs = Number.POSITIVE_INFINITY } = increment;
  const times = Math.floor(Number(witness.text ?? 0) / step) % base;
  if (times > 1) return `was applied ${times} times`;
  if (times === 1) return outcome === 'failed' ? 'was reported as not applied' : undefined;
  const isLater = endMs < witness.startMs && isLinearizable(witness.level);
  return outcome === 'ok' && (isLater || witness === increment) ? 'was lost' : undefined;
}
