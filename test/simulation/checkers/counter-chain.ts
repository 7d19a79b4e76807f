/**
 * Checks a counter with arbitrary steps, a TTL and compare-and-set.
 *
 * Such a counter can hold the same sum many times, so sums do not identify writes. Versions do. The
 * check sorts the observed versions and requires each sum to follow from the previous one. Increments
 * with an uncertain outcome may fill the gaps, but only up to their total in each direction. The
 * version order check ties this order to real time.
 */
import {
  batchSizeMax,
  formatVersion,
  parseVersion,
  versionWith,
} from '../../../src/model/version.ts';
import { describeCall } from './call-lines.ts';
import { mayBeGone, mayBeThere } from './expiry.ts';
import type { Call } from './history.ts';
import { isThreshold } from './values.ts';

/** What the successful calls reveal about one version of the counter. */
interface State {
  readonly version: string;
  readonly sum: number;
  /** The acknowledged write of this version, or else a read of it. */
  readonly call: Call;
  /** When a client first saw this version. */
  readonly seenMs: number;
  readonly expireTimeMs: number | undefined;
  /** False if only a put tells the expiry time, which is then an estimate. */
  readonly isExpiryExact: boolean;
}

/** Totals of positive and of negative steps, both as magnitudes. */
interface Totals {
  readonly up: number;
  readonly down: number;
}

/** @returns one message per violation among the calls of one key. */
export function brokenChainsIn(calls: readonly Call[]): string[] {
  const told = calls.filter(({ outcome }) => outcome === 'ok');
  const uncertain = calls.filter(({ outcome }) => outcome === 'uncertain');
  const groups = new Map<string, Call[]>();
  for (const call of told) {
    if (call.text === undefined) continue;
    groups.set(call.version, [...(groups.get(call.version) ?? []), call]);
  }
  const states = [...groups.values()]
    .flatMap(stateOf)
    .sort((left, right) => (left.version < right.version ? -1 : 1));
  const byVersion = new Map(states.map((state) => [state.version, state]));
  return [
    ...told.flatMap((call) => {
      const state = byVersion.get(call.version);
      const problem =
        conditionProblem(call) ??
        (call.text === undefined ? absenceProblem(call, state, calls) : valueProblem(call, state));
      return problem === undefined ? [] : `${describeCall(call)}: ${problem}`;
    }),
    ...gapsIn(states, uncertain),
  ];
}

function stateOf(calls: readonly Call[]): State[] {
  const call = calls.find(({ kind }) => kind !== 'get') ?? calls[0];
  if (call === undefined) return [];
  const exact = calls.find(({ kind }) => kind !== 'put');
  return [
    {
      version: call.version,
      sum: Number(call.text),
      call,
      seenMs: Math.min(...calls.map(({ endMs = Number.POSITIVE_INFINITY }) => endMs)),
      expireTimeMs: (exact ?? call).expireTimeMs,
      isExpiryExact: exact !== undefined,
    },
  ];
}

function conditionProblem({ kind, version, expectedVersion }: Call): string | undefined {
  if (expectedVersion === undefined) return undefined;
  if (kind === 'get') return version === expectedVersion ? 'its condition held' : undefined;
  if (isIntermediate(expectedVersion)) return `it matched the intermediate ${expectedVersion}`;
  return version > expectedVersion ? undefined : `it does not follow ${expectedVersion}`;
}

function valueProblem(call: Call, state: State | undefined): string | undefined {
  if (state === undefined) return undefined;
  const isConflict = call.text !== state.call.text || (call.kind !== 'get' && call !== state.call);
  if (isConflict) return `the version of ${describeCall(state.call)}`;
  if (call.kind === 'get' && isIntermediate(call.version)) return 'that version is never stored';
  // A put may store a value that has already expired.
  const isLive = call.kind === 'put' || mayBeThere(state.expireTimeMs, call.startMs);
  return isLive ? undefined : `it expired at ${state.expireTimeMs}`;
}

function absenceProblem(
  { version, endMs = 0 }: Call,
  state: State | undefined,
  calls: readonly Call[],
): string | undefined {
  if (version === '' || isThreshold(version)) return undefined;
  const writes = calls.filter(({ kind, outcome }) => kind !== 'get' && outcome !== 'failed');
  const sources = state === undefined ? writes : [state];
  const isExplained = sources.some(({ expireTimeMs }) => mayBeGone(expireTimeMs, endMs));
  return isExplained ? undefined : 'the counter had not expired';
}

/** Reports the states that do not follow from their predecessors. */
function gapsIn(states: readonly State[], uncertain: readonly Call[]): string[] {
  let used: Totals = { up: 0, down: 0 };
  return states.flatMap((state, index) => {
    const previous = states[index - 1];
    const { kind, step = 1, expectedVersion = '' } = state.call;
    const after = previous === undefined ? 'nothing' : describeCall(previous.call);
    const problem = `${describeCall(state.call)} does not follow from ${after}`;
    if (kind === 'put') return (previous?.version ?? '') > expectedVersion ? problem : [];
    const found = kind === 'add' ? state.sum - step : state.sum;
    if (kind === 'add' && previous !== undefined && areNeighborsInBatch(previous, state)) {
      return found === previous.sum ? [] : problem;
    }
    const started = uncertain.filter(({ startMs }) => startMs <= state.seenMs);
    const available = totalsOf(
      started.flatMap((call) => (call.kind === 'add' ? (call.step ?? 1) : [])),
    );
    const gaps = startingSums(previous, state, started)
      .map((sum) => totalsOf([found - sum]))
      .filter(({ up, down }) => used.up + up <= available.up && used.down + down <= available.down);
    if (gaps.length === 0) return problem;
    // The true explanation is unknown, so charge no more than any of them needs.
    used = {
      up: used.up + Math.min(...gaps.map(({ up }) => up)),
      down: used.down + Math.min(...gaps.map(({ down }) => down)),
    };
    return [];
  });
}

/** The sums from which increments alone may have led to `state`. */
function startingSums(
  previous: State | undefined,
  state: State,
  uncertain: readonly Call[],
): number[] {
  const puts = uncertain.filter(
    ({ kind, expectedVersion = '' }) =>
      kind === 'put' &&
      !isIntermediate(expectedVersion) &&
      expectedVersion >= (previous?.version ?? '') &&
      expectedVersion < state.version,
  );
  const sums = puts.map(({ text }) => Number(text));
  if (previous === undefined) return [0, ...sums];
  if ([previous, ...puts].some(({ expireTimeMs }) => mayBeGone(expireTimeMs, state.seenMs))) {
    sums.push(0);
  }
  // An increment keeps the expiry time of a live counter.
  const isContinued = !previous.isExpiryExact || previous.expireTimeMs === state.expireTimeMs;
  return isContinued ? [previous.sum, ...sums] : sums;
}

function totalsOf(steps: readonly number[]): Totals {
  return {
    up: steps.reduce((total, step) => total + Math.max(step, 0), 0),
    down: steps.reduce((total, step) => total + Math.max(-step, 0), 0),
  };
}

/** Whether two versions belong to consecutive members of one batch, which nothing can separate. */
function areNeighborsInBatch(earlier: State, later: State): boolean {
  const [first, second] = [positionOf(earlier.version), positionOf(later.version)];
  return first.base === second.base && first.laterCount === second.laterCount + 1;
}

/** The version that a write replaced, and how many members of its batch followed it. */
function positionOf(version: string): { readonly base: string; readonly laterCount: number } {
  const [, base, step = ''] = intermediatePattern.exec(version) ?? [];
  if (base !== undefined) return { base, laterCount: batchSizeMax - Number.parseInt(step, 16) };
  const { clock = 0n, node = '', number = 1 } = parseVersion(version) ?? {};
  return { base: formatVersion(versionWith(clock, node, number - 1)), laterCount: 0 };
}

const intermediatePattern = /^(.+)!(0[0-9a-f]{3})$/;

/** Whether a version was given to a batched increment other than the last. */
function isIntermediate(version: string): boolean {
  return intermediatePattern.test(version);
}
