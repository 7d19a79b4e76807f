import { QuorateError } from '../../../src/base/quorate-error.ts';

interface Tally {
  ok: number;
  /** Failures that overlapped a kill or a period without a quorum. */
  excused: number;
  failed: number;
  slowestMs: number;
}

/** A wrong result. Unlike an error, no outage excuses it. */
export class WrongResult extends Error {}

/** Counts calls by operation, and separates expected failures from unexpected ones. */
export class CallLog {
  readonly tallies = new Map<string, Tally>();
  /** Unexpected failures by operation and reason. */
  readonly failures = new Map<string, number>();
  readonly #log: (line: string) => void;
  #outageEndMs = Number.NEGATIVE_INFINITY;

  constructor(log: (line: string) => void) {
    this.#log = log;
  }

  total(field: 'ok' | 'excused' | 'failed'): number {
    return [...this.tallies.values()].reduce((sum, tally) => sum + tally[field], 0);
  }

  /** Runs a fault. Calls that overlap it may fail. */
  async outage(fault: () => Promise<unknown>): Promise<void> {
    this.#outageEndMs = Number.POSITIVE_INFINITY;
    await fault();
    this.#outageEndMs = performance.now();
  }

  /** Runs one call and records its outcome. Never rejects. */
  async record(operation: string, call: () => Promise<unknown>): Promise<void> {
    const startMs = performance.now();
    try {
      await call();
      const tally = this.#tallyOf(operation);
      tally.ok++;
      tally.slowestMs = Math.max(tally.slowestMs, Math.round(performance.now() - startMs));
    } catch (error: unknown) {
      this.fail(operation, error, startMs);
    }
  }

  /** Records the failure of an operation that began at `startMs`. */
  fail(operation: string, error: unknown, startMs: number = performance.now()): void {
    const isExcused = startMs <= this.#outageEndMs && !(error instanceof WrongResult);
    this.#tallyOf(operation)[isExcused ? 'excused' : 'failed']++;
    if (isExcused) return;
    const failure = `${operation}: ${error instanceof QuorateError ? error.code : error}`;
    if (!this.failures.has(failure)) this.#log(`FAILED ${operation}: ${error}`);
    this.failures.set(failure, (this.failures.get(failure) ?? 0) + 1);
  }

  #tallyOf(operation: string): Tally {
    const tally = this.tallies.get(operation) ?? { ok: 0, excused: 0, failed: 0, slowestMs: 0 };
    this.tallies.set(operation, tally);
    return tally;
  }
}
