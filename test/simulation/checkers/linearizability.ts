import assert from 'node:assert/strict';
import { isLinearizable } from '../../../src/model/consistency-level.ts';
import { expiriesOf, mayBeGone } from './expiry.ts';
import type { Call } from './history.ts';
import {
  type Register,
  type SearchOutcome,
  searchRegister,
  type Uncertain,
} from './register-search.ts';
import type { Step } from './steps.ts';
import { hasTornZone } from './zones.ts';

/**
 * Whether the calls of one key are linearizable as a register. Only values are compared; versions
 * are ignored.
 *
 * Only successful gets at QUORUM and ALL are checked. Writes that succeeded at those levels take
 * effect between their start and end. Any other write that did not fail, including those at ONE,
 * TWO and THREE, may take effect at any time after its start, or never. Two calls overlap if one
 * starts in the millisecond in which the other ends.
 */
export type Verdict =
  | { readonly kind: 'linearizable' }
  | { readonly kind: 'undecided' }
  /** A small counterexample, taken from the shortest failing prefix of the history. */
  | { readonly kind: 'violated'; readonly calls: readonly Call[] };

/** Sufficient unless a very large number of calls overlap. */
const statesMaxDefault = 200_000;
const shrinkingsMax = 500;

/** Checks the calls of one key, which need not be sorted. */
export function linearizabilityOf(
  calls: readonly Call[],
  statesMax: number = statesMaxDefault,
): Verdict {
  const history = new History(calls, statesMax);
  const outcome = history.search(calls, Number.POSITIVE_INFINITY);
  if (outcome === 'explained') return { kind: 'linearizable' };
  if (outcome === 'undecided') return { kind: 'undecided' };
  const untilMs = history.shortestBeginning();
  return { kind: 'violated', calls: history.shrink(untilMs) };
}

class History {
  readonly #calls: readonly Call[];
  readonly #statesMax: number;
  readonly #expiries: ReadonlyMap<string, number>;

  constructor(calls: readonly Call[], statesMax: number) {
    this.#calls = calls;
    this.#statesMax = statesMax;
    this.#expiries = expiriesOf(calls);
    const texts = calls.flatMap(({ kind, text }) => (kind === 'put' ? text : []));
    assert.equal(new Set(texts).size, texts.length, 'each put writes a text of its own');
  }

  /** Searches for a linearization, treating calls that end after `untilMs` as unfinished. */
  search(calls: readonly Call[], untilMs: number): SearchOutcome {
    const register = registerOf(calls, this.#expiries, untilMs);
    const isTorn = hasTornZone({ ...register, steps: withFinds(register.steps) });
    return isTorn ? 'unexplained' : searchRegister(register, this.#statesMax);
  }

  /** Bisects for the end of the shortest failing prefix. Every longer prefix also fails. */
  shortestBeginning(): number {
    const endsMs = this.#calls.flatMap((call) => (isCertain(call) ? (call.endMs ?? []) : []));
    endsMs.sort((left, right) => left - right);
    let low = 0;
    let high = endsMs.length - 1;
    while (low < high) {
      const middle = (low + high) >> 1;
      const outcome = this.search(this.#calls, endsMs[middle] ?? 0);
      if (outcome === 'unexplained') high = middle;
      else low = middle + 1;
    }
    return endsMs[high] ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Removes irrelevant calls in progressively smaller chunks. It is sound to remove a get, or a
   * write that no remaining call can have observed: any linearization of the full set would also
   * linearize the rest.
   */
  shrink(untilMs: number): readonly Call[] {
    let kept = this.#calls
      .filter((call) => call.startMs <= untilMs && isOfUse(call, untilMs))
      .sort((left, right) => left.startMs - right.startMs);
    let tries = 0;
    for (let size = kept.length; size >= 1; size = size > 1 ? size >> 1 : 0) {
      for (let from = 0; from < kept.length && tries < shrinkingsMax; tries++) {
        const fewer = this.#without(kept, from, from + size, untilMs);
        const isEnough =
          fewer.length < kept.length && this.search(fewer, untilMs) === 'unexplained';
        if (isEnough) kept = fewer;
        else from += size;
      }
    }
    return kept;
  }

  #without(calls: readonly Call[], from: number, to: number, untilMs: number): Call[] {
    const others = calls.filter((_, index) => index < from || index >= to);
    const finding = others.flatMap((call) => {
      const found = call.kind === 'get' ? call : call.replaced;
      return found === undefined ? [] : [{ ...call, text: found.text }];
    });
    const absences = finding.filter(({ text }) => text === undefined);
    const found = new Set(finding.flatMap(({ text }) => text ?? []));
    const writes = others.filter((call) => call.kind !== 'get' && isKnown(call, untilMs));
    const sights = absences.map(({ startMs, endMs = startMs }) => ({
      endMs,
      sinceMs: lastStartMs(writes, startMs),
    }));
    const isSeen = (write: Call) => {
      const { text } = write;
      if (text !== undefined && found.has(text)) return true;
      const isOverMs = isKnown(write, untilMs) ? (write.endMs ?? untilMs) : untilMs;
      const expireTimeMs = text === undefined ? undefined : this.#expiries.get(text);
      return sights.some(
        ({ endMs, sinceMs }) =>
          sinceMs <= isOverMs && (text === undefined || mayBeGone(expireTimeMs, endMs)),
      );
    };
    return calls.filter((call, index) => {
      const isInside = index >= from && index < to;
      return !isInside || (call.kind !== 'get' && isSeen(call));
    });
  }
}

/** Builds the search input for one key. Calls that end after `untilMs` count as unfinished. */
export function registerOf(
  calls: readonly Call[],
  expiries: ReadonlyMap<string, number> = expiriesOf(calls),
  untilMs: number = Number.POSITIVE_INFINITY,
): Register {
  const steps: Step[] = [];
  const uncertain: Uncertain[] = [];
  for (const call of calls) {
    const { kind, startMs, endMs, text, replaced } = call;
    const isWrite = kind !== 'get';
    if (endMs !== undefined && isKnown(call, untilMs))
      steps.push({ startMs, endMs, isWrite, text, replaced });
    else if (isWrite && call.outcome !== 'failed' && startMs <= untilMs) {
      uncertain.push({ startMs, text, replaced });
    }
  }
  return { steps, uncertain, expiries };
}

/** Adds a read for each conditional write. This ignores atomicity but is cheap to check. */
function withFinds(steps: readonly Step[]): readonly Step[] {
  const finds = steps.flatMap(({ replaced, startMs, endMs }) =>
    replaced === undefined ? [] : [{ startMs, endMs, isWrite: false, text: replaced.text }],
  );
  return finds.length === 0 ? steps : [...steps, ...finds];
}

/**
 * The latest start of any write that ended before `timeMs`. Writes that ended before that start
 * have been overwritten.
 */
function lastStartMs(writes: readonly Call[], timeMs: number): number {
  let lastMs = Number.NEGATIVE_INFINITY;
  for (const { startMs, endMs = timeMs } of writes) {
    if (endMs < timeMs) lastMs = Math.max(lastMs, startMs);
  }
  return lastMs;
}

/** Whether a call definitely took effect by `untilMs`. */
function isKnown(call: Call, untilMs: number): boolean {
  return isCertain(call) && (call.endMs ?? untilMs) <= untilMs;
}

function isCertain({ level, outcome, endMs }: Call): boolean {
  return isLinearizable(level) && outcome === 'ok' && endMs !== undefined;
}

function isOfUse(call: Call, untilMs: number): boolean {
  if (call.kind !== 'get') return call.outcome !== 'failed';
  return isKnown(call, untilMs);
}
