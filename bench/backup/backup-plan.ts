/** Decides which steps `npm run bench -- backup` runs, and summarizes their samples. */
import { median, medianOf } from '../support/median.ts';

export const stepNames = ['import', 'export', 'verify', 'restore'] as const;
export type StepName = (typeof stepNames)[number];

/** One run of one step. Memory is peak anonymous RSS. */
export interface StepSample {
  readonly step: StepName;
  readonly keys: number;
  /** The directory of the checkout. */
  readonly build: string;
  readonly round: number;
  readonly seconds: number;
  /** CPU time of all nodes and their workers. */
  readonly serverCpuSeconds: number;
  readonly cliBytes: number;
  readonly nodeBytes: number;
  /** The slowest put during the step, if it ran under load. */
  readonly slowestPutMs?: number | undefined;
}

export interface StepResult extends Omit<StepSample, 'round'> {
  /** Seconds in each round. */
  readonly runs: readonly number[];
  /** Median speed divided by the baseline's; absent for the baseline itself. */
  readonly ratio: number | undefined;
}

/** Adds the steps that produce the input of the chosen ones. An earlier round's export is reused. */
export function stepsToRun(chosen: readonly StepName[], hasExport: boolean): readonly StepName[] {
  const needed = new Set(chosen);
  if (!hasExport && (needed.has('verify') || needed.has('restore'))) needed.add('export');
  if (needed.has('export')) needed.add('import');
  return stepNames.filter((step) => needed.has(step));
}

/** Returns the medians of each size, step and build. */
export function summarizeSteps(
  samples: readonly StepSample[],
  baseline: string | undefined,
): readonly StepResult[] {
  const rows = samples
    .filter(({ round }) => round === 1)
    .sort(
      (left, right) =>
        left.keys - right.keys || stepNames.indexOf(left.step) - stepNames.indexOf(right.step),
    );
  return rows.map(({ step, keys, build }) => {
    const ofStep = samples.filter((sample) => sample.step === step && sample.keys === keys);
    const ofBuild = ofStep.filter((sample) => sample.build === build);
    const ofBaseline = ofStep.filter((sample) => sample.build === baseline);
    const baselineSeconds = medianOf(ofBaseline.map(({ seconds }) => seconds));
    const runs = ofBuild.map(({ seconds }) => seconds);
    return {
      ...{ step, keys, build, runs },
      seconds: median(runs),
      ratio: build === baseline ? undefined : baselineSeconds && baselineSeconds / median(runs),
      serverCpuSeconds: median(ofBuild.map(({ serverCpuSeconds }) => serverCpuSeconds)),
      cliBytes: median(ofBuild.map(({ cliBytes }) => cliBytes)),
      nodeBytes: median(ofBuild.map(({ nodeBytes }) => nodeBytes)),
      slowestPutMs: medianOf(ofBuild.flatMap(({ slowestPutMs }) => slowestPutMs ?? [])),
    };
  });
}
