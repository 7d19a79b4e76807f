/** Runs the probes of one suite at each size, and reports their results. */
import { withRunScope } from '../../../bench/support/run-scope.ts';
import { measure, measureIdleRate } from './measure.ts';
import { type Probe, type Suite, sizeAt } from './probe.ts';
import { Stage, type StageOptions } from './stage.ts';
import { factors, judge, type Sample, type Samples, type Verdict } from './verdict.ts';

export type Result = { readonly probe: Probe } & (
  | { readonly samples: Samples; readonly verdict: Verdict; readonly error?: undefined }
  | { readonly samples?: undefined; readonly verdict?: undefined; readonly error: string }
);

interface SuiteOptions extends StageOptions {
  readonly signal: AbortSignal;
  /** Called as soon as a probe has failed or has been measured at every size. */
  readonly onResult: (result: Result) => void;
  readonly onSize: (factor: number) => void;
}

export function isFailed({ verdict }: Result): boolean {
  return verdict === undefined || verdict.excesses.length > 0;
}

/** Measures the probes at each size in turn, on a new cluster. */
export function runSuite({ grow, probes }: Suite, options: SuiteOptions): Promise<void> {
  const { signal, onResult, onSize } = options;
  const pending = new Map(probes.map((probe): [Probe, Sample[]] => [probe, []]));
  const fail = (failed: readonly Probe[], factor: number, error: unknown) => {
    signal.throwIfAborted();
    const reason = String(error instanceof Error ? error.message : error).replace(/\s+/g, ' ');
    for (const probe of failed) {
      pending.delete(probe);
      onResult({ probe, error: `at ${sizeAt(probe.usual, factor)}: ${reason.slice(0, 300)}` });
    }
  };
  const record = (probe: Probe, sample: Sample) => {
    const taken = pending.get(probe) ?? [];
    if (taken.push(sample) < factors.length) return;
    const samples = taken as unknown as Samples;
    pending.delete(probe);
    onResult({ probe, samples, verdict: judge(probe, samples) });
  };
  const measureAll = async (stage: Stage, factor: number) => {
    await grow(stage, factor);
    const idleRate = factor < 1 ? 0 : await measureIdleRate(stage);
    for (const probe of pending.keys()) {
      signal.throwIfAborted();
      try {
        record(probe, await measure(probe, stage, sizeAt(probe.usual, factor), idleRate));
      } catch (error: unknown) {
        fail([probe], factor, error);
        // Work left over from a failed probe must not count against the next one.
        await stage.discard();
        if (pending.size > 0) await grow(stage, factor);
      }
      await stage.resume();
    }
  };
  return withRunScope(signal, async (scope) => {
    const stage = new Stage(scope, options);
    for (const factor of factors) {
      if (pending.size === 0) return;
      onSize(factor);
      await measureAll(stage, factor).catch((error) => fail([...pending.keys()], factor, error));
    }
  });
}
