import { linesOf } from './call-lines.ts';
import { brokenConditionsIn } from './conditions.ts';
import { miscountsIn } from './counter.ts';
import { brokenChainsIn } from './counter-chain.ts';
import type { Call } from './history.ts';
import { linearizabilityOf } from './linearizability.ts';
import { cyclesIn } from './serializability.ts';
import { inventionsIn } from './values.ts';
import { backwardsIn } from './version-order.ts';
import { brokenWeakPromisesIn, type WeakLevelOptions } from './weak-levels.ts';

export interface CheckOptions extends WeakLevelOptions {
  /** Search limit per key. Beyond this many configurations the verdict is "undecided". */
  readonly statesMax?: number;
}

/** Outcome counts for one kind of call at one consistency level. */
export interface SummaryRow {
  readonly kind: Call['kind'];
  readonly level: Call['level'];
  readonly ok: number;
  readonly uncertain: number;
  readonly failed: number;
}

/** Returns every violation of docs/develop/consistency.md in a history: of each key, and of its transactions. */
export function problemsOf(calls: readonly Call[], options: CheckOptions = {}): string[] {
  const ofKeys = [...callsByKey(calls)].flatMap(([key, ofKey]) =>
    problemsOfKey(ofKey, options).map((problem) => `key ${key}: ${problem}`),
  );
  return [...ofKeys, ...cyclesIn(calls)];
}

function problemsOfKey(calls: readonly Call[], options: CheckOptions): string[] {
  if (calls.some(({ step }) => step !== undefined)) {
    return [...brokenChainsIn(calls), ...backwardsIn(calls)];
  }
  if (calls.some(({ kind }) => kind === 'add')) {
    return [...miscountsIn(calls), ...backwardsIn(calls)];
  }
  return [
    ...brokenConditionsIn(calls),
    ...inventionsIn(calls),
    ...backwardsIn(calls),
    ...brokenWeakPromisesIn(calls, options),
    ...contradictionsIn(calls, options),
  ];
}

function contradictionsIn(calls: readonly Call[], { statesMax }: CheckOptions): string[] {
  const verdict = linearizabilityOf(calls, statesMax);
  if (verdict.kind === 'linearizable') return [];
  if (verdict.kind === 'undecided') return ['undecided whether it is linearizable'];
  return [`not linearizable, for these contradict each other:\n${linesOf(verdict.calls)}`];
}

/** One row per kind and level, in order of first occurrence. */
export function summaryOf(calls: readonly Call[]): SummaryRow[] {
  const groups = grouped(calls, ({ kind, level }) => `${kind} ${level}`);
  return [...groups.values()].flatMap((group) => {
    const [first] = group;
    if (first === undefined) return [];
    const count = (wanted: Call['outcome']) =>
      group.filter(({ outcome }) => outcome === wanted).length;
    return {
      kind: first.kind,
      level: first.level,
      ok: count('ok'),
      uncertain: count('uncertain'),
      failed: count('failed'),
    };
  });
}

export function callsByKey(calls: readonly Call[]): ReadonlyMap<string, readonly Call[]> {
  return grouped(calls, ({ key }) => key);
}

function grouped(calls: readonly Call[], nameOf: (call: Call) => string): Map<string, Call[]> {
  const groups = new Map<string, Call[]>();
  for (const call of calls) {
    const group = groups.get(nameOf(call));
    if (group === undefined) groups.set(nameOf(call), [call]);
    else group.push(call);
  }
  return groups;
}
