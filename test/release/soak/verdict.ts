/** The soak test's criteria for counters and memory. */

export interface Counter {
  readonly key: string;
  acknowledged: number;
  uncertain: number;
}

export interface UsageSample {
  readonly name: string;
  readonly pid: number;
  readonly atMs: number;
  readonly rssMiB?: number;
  readonly heapMiB?: number;
  /** Buffers and other memory that JavaScript objects hold outside the heap. */
  readonly externalMiB?: number;
  readonly diskMiB?: number;
  readonly keys?: number;
}

export interface MemoryTrend {
  readonly process: string;
  readonly measure: keyof typeof growthMiBMax;
  readonly early: number;
  readonly late: number;
  readonly verdict: 'level' | 'growing' | 'too short to judge';
}

/** Resident memory includes the mapped data file and V8's young generation, so it varies more. */
const growthMiBMax = { heapMiB: 8, externalMiB: 8, rssMiB: 48 };
const judgedLifeMsMin = 4 * 60_000;

export function isCounterCorrect({ acknowledged, uncertain }: Counter, value: unknown): boolean {
  return typeof value === 'number' && value >= acknowledged && value <= acknowledged + uncertain;
}

/**
 * Compares the second and last quarters of each process's life; the first is warm-up. Using the
 * minimum of each quarter removes the sawtooth of garbage collection.
 */
export function memoryTrends(samples: readonly UsageSample[]): readonly MemoryTrend[] {
  return [...new Set(samples.map(({ pid }) => pid))].flatMap((pid) => {
    const life = samples.filter((sample) => sample.pid === pid);
    const lifeMs = (life.at(-1)?.atMs ?? 0) - (life[0]?.atMs ?? 0);
    const quarter = Math.floor(life.length / 4);
    return (['heapMiB', 'externalMiB', 'rssMiB'] as const).flatMap((measure): MemoryTrend[] => {
      const values = life.flatMap((sample) => sample[measure] ?? []);
      if (values.length < 4) return [];
      const early = Math.round(Math.min(...values.slice(quarter, 2 * quarter)));
      const late = Math.round(Math.min(...values.slice(-quarter)));
      const trend = late - early > growthMiBMax[measure] ? 'growing' : 'level';
      const verdict = lifeMs < judgedLifeMsMin ? 'too short to judge' : trend;
      return [{ process: `${life[0]?.name} (${pid})`, measure, early, late, verdict }];
    });
  });
}
