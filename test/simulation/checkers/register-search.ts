import { mayBeGone, mayBeThere } from './expiry.ts';
import { type Remaining, type Span, type Step, Steps, wantedBy } from './steps.ts';

/** A write that may happen at any time after its start, or never. */
export interface Uncertain {
  readonly startMs: number;
  readonly text: string | undefined;
  /** The value that a conditional write expects. */
  readonly replaced?: { readonly text: string | undefined } | undefined;
}

export interface Register {
  readonly steps: readonly Step[];
  readonly uncertain: readonly Uncertain[];
  /** Expiry time by value. Values without an entry never expire. */
  readonly expiries: ReadonlyMap<string, number>;
}

/** An uncertain write with a condition. */
interface ConditionalWrite extends Uncertain {
  readonly replaced: { readonly text: string | undefined };
  readonly name: string;
}

export type SearchOutcome = 'explained' | 'unexplained' | 'undecided';

/** Stands for any value that no remaining read depends on. */
const useless = Symbol('useless');

type State = string | undefined | typeof useless;

/** How many of the remaining reads of "absent" a write can satisfy. */
type Service = 'none' | 'some' | 'all';

interface Configuration extends Remaining {
  readonly state: State;
  readonly deletesUsed: number;
  /** Sorted names of the consumed uncertain writes that could otherwise be chosen again. */
  readonly used: readonly string[];
}

/**
 * Searches for a linearization of one register, using the algorithm of Wing and Gong (1993) with
 * Lowe's memoization ("Testing for linearizability", 2017).
 *
 * A configuration is the set of linearized steps and the resulting value. Lowe stores the set as a
 * bitset. Here it is every step before `next` except the `open` ones, which is equivalent and needs
 * space proportional to the number of clients. These rules eliminate most branching:
 *
 * - A read that matches the current value is taken immediately if no other step must precede it.
 * - Values are unique, so all reads of a value precede the next write. If one cannot, the
 *   configuration is a dead end.
 * - When only a write can be next, unobserved writes go first: those whose value or absence no read
 *   depends on. They can be moved there in any valid order.
 * - Among writes equivalent to a delete, the one that ends first goes first.
 * - An {@link Uncertain} write goes directly before a read that needs it. Because it has no end
 *   time, any valid order can move it there, or drop it if no read needs it. Uncertain writes that
 *   were never read are therefore ignored unless they can explain a read of "absent" (deletes and
 *   expiring puts). Uncertain deletes are interchangeable: only the number consumed matters, and
 *   fewer is better.
 *
 * A conditional write is an atomic read and write, so it can be placed only where its expected
 * value is current. If a remaining write expects the current value, it must directly follow the
 * reads of that value. Unobserved writes are not moved forward while a conditional write could be
 * next.
 *
 * @param statesMax the number of configurations after which the result is "undecided".
 */
export function searchRegister(register: Register, statesMax: number): SearchOutcome {
  return new Search(register).run(statesMax);
}

class Search {
  readonly #steps: Steps;
  readonly #expiries: ReadonlyMap<string, number>;
  readonly #deleteStartsMs: readonly number[];
  readonly #puts: ReadonlyMap<string, Uncertain>;
  readonly #expiring: readonly (Uncertain & { readonly text: string })[];
  /** The uncertain writes with a condition. */
  readonly #conditional: readonly ConditionalWrite[];
  readonly #isConditional: boolean;

  constructor({ steps, uncertain, expiries }: Register) {
    this.#steps = new Steps(steps);
    this.#expiries = expiries;
    const unconditional = uncertain.filter(({ replaced }) => replaced === undefined);
    const deletes = unconditional.filter(({ text }) => text === undefined);
    this.#deleteStartsMs = deletes
      .map(({ startMs }) => startMs)
      .sort((left, right) => left - right);
    const puts = unconditional.flatMap(({ startMs, text }) =>
      text === undefined ? [] : [{ startMs, text }],
    );
    const observed = new Set([
      ...steps.map((step) => wantedBy(step)?.text),
      ...uncertain.map(({ replaced }) => replaced?.text),
    ]);
    this.#conditional = uncertain.flatMap(({ replaced, startMs, text }, index) => {
      const isIdle = replaced?.text === text;
      const isUnobserved = text !== undefined && !observed.has(text) && !expiries.has(text);
      if (replaced === undefined || isIdle || isUnobserved) return [];
      return [{ replaced, startMs, text, name: text ?? `delete ${index}` }];
    });
    this.#isConditional =
      this.#conditional.length > 0 || steps.some(({ replaced }) => replaced !== undefined);
    this.#puts = new Map(puts.map((put) => [put.text, put]));
    this.#expiring = puts
      .filter(({ text }) => expiries.has(text))
      .sort((left, right) => left.startMs - right.startMs);
  }

  run(statesMax: number): SearchOutcome {
    /** The fewest uncertain deletes with which each configuration was reached. */
    const seen = new Map<string, number>();
    const stack: Configuration[] = [
      { next: 0, open: [], state: undefined, deletesUsed: 0, used: [] },
    ];
    for (let from = stack.pop(); from !== undefined; from = stack.pop()) {
      const settled = this.#settle(from);
      if (settled === undefined) continue;
      if (this.#steps.isEmpty(settled)) return 'explained';
      const key = this.#keyOf(settled);
      if ((seen.get(key) ?? Number.POSITIVE_INFINITY) <= settled.deletesUsed) continue;
      if (seen.size >= statesMax) return 'undecided';
      seen.set(key, settled.deletesUsed);
      // Reversed, so that the choice that ends first is popped first.
      stack.push(...this.#choices(settled).reverse());
    }
    return 'unexplained';
  }

  /** Linearizes every step that needs no branching. Returns `undefined` at a dead end. */
  #settle(from: Configuration): Configuration | undefined {
    let settled = from;
    while (true) {
      const { steps, endMs } = this.#steps.candidates(settled);
      const { state } = settled;
      const right = steps.find((step) => this.#isRight(step, state, endMs));
      if (right !== undefined) {
        settled = this.#without(settled, right, state);
        continue;
      }
      if (typeof state === 'string' && this.#steps.isAskedFor(settled, state)) {
        const next = steps.find((step) => this.#steps.at(step).replaced?.text === state);
        if (next === undefined || this.#steps.isAskedFor(settled, state, next)) return undefined;
        settled = this.#without(settled, next, this.#steps.at(next).text);
        continue;
      }
      if (this.#mayBeReplaced(steps, endMs, state)) return settled;
      const ends = this.#absentEndsOf(settled, endMs);
      const unseen = steps.find((step) => this.#serviceOf(settled, step, ends) === 'none');
      if (unseen !== undefined) settled = this.#without(settled, unseen, useless);
      else return settled;
    }
  }

  #choices(from: Configuration): Configuration[] {
    const { steps, endMs } = this.#steps.candidates(from);
    const ends = this.#absentEndsOf(from, endMs);
    const writes = steps
      .filter((step) => {
        const { isWrite, replaced } = this.#steps.at(step);
        return isWrite && this.#finds(replaced, from.state, endMs);
      })
      .sort((left, right) => this.#steps.at(left).endMs - this.#steps.at(right).endMs);
    const services = writes.map((step) => this.#serviceOf(from, step, ends));
    const chosen = writes.filter(
      (_, index) => services[index] !== 'all' || services.indexOf('all') === index,
    );
    return [
      ...chosen.map((step) => this.#without(from, step, this.#steps.at(step).text)),
      ...this.#uncertainChoices(from, steps, endMs, ends),
    ];
  }

  #uncertainChoices(
    from: Configuration,
    steps: readonly number[],
    endMs: number,
    ends: Span,
  ): Configuration[] {
    const wanted = steps.flatMap((index) => {
      const step = this.#steps.at(index);
      const found = wantedBy(step);
      return found === undefined ? [] : [{ text: found.text, endMs: step.endMs }];
    });
    const found = new Set(wanted.flatMap(({ text }) => text ?? []));
    const absentEndsMs = wanted.flatMap((one) => (one.text === undefined ? one.endMs : []));
    // A chain of uncertain conditional writes may lead to a wanted value, so their expected values
    // are wanted too.
    for (const { replaced } of this.#conditional) {
      if (replaced.text !== undefined) found.add(replaced.text);
      else absentEndsMs.push(Number.POSITIVE_INFINITY);
    }
    const isNext = ({ startMs, text = '' }: Uncertain) =>
      startMs <= endMs && !from.used.includes(text);
    const puts = [...found].flatMap((text) => this.#puts.get(text) ?? []).filter(isNext);
    const isDelete: Uncertain[] = [];
    if (absentEndsMs.length > 0) {
      for (const put of this.#expiring) {
        if (put.startMs > endMs) break;
        const { text } = put;
        if (found.has(text) || from.used.includes(text)) continue;
        const expireTimeMs = this.#expiries.get(text);
        if (!absentEndsMs.some((absentMs) => mayBeGone(expireTimeMs, absentMs))) continue;
        const isLikeDelete =
          !this.#steps.isAskedFor(from, text) && this.#serviceOfText(text, ends) === 'all';
        (isLikeDelete ? isDelete : puts).push(put);
      }
    }
    const deleteStartMs = this.#deleteStartsMs[from.deletesUsed] ?? Number.POSITIVE_INFINITY;
    const mayDelete = absentEndsMs.length > 0 && deleteStartMs <= endMs;
    return [
      ...[...puts, ...isDelete.slice(0, 1)].map(({ text }) => this.#afterPut(from, text)),
      ...(mayDelete && isDelete.length === 0
        ? [{ ...from, state: undefined, deletesUsed: from.deletesUsed + 1 }]
        : []),
      ...this.#conditional
        .filter(
          (write) =>
            write.startMs <= endMs &&
            !from.used.includes(write.name) &&
            this.#finds(write.replaced, from.state, endMs),
        )
        .map(({ name, text }) => ({ ...from, state: text, used: [...from.used, name].sort() })),
    ];
  }

  #afterPut(from: Configuration, text: string | undefined): Configuration {
    // Without conditional writes, a non-expiring value is never chosen twice and needs no tracking.
    const mayReturn = this.#isConditional || (text !== undefined && this.#expiries.has(text));
    if (text === undefined || !mayReturn) return { ...from, state: text };
    return { ...from, state: text, used: [...from.used, text].sort() };
  }

  #without(from: Configuration, step: number, state: State): Configuration {
    return { ...from, ...this.#steps.without(from, step), state };
  }

  /** @param endMs the earliest end of the remaining steps, by which the read takes effect. */
  #isRight(index: number, state: State, endMs: number): boolean {
    const { isWrite, text, startMs } = this.#steps.at(index);
    if (isWrite || state === useless) return false;
    const expireTimeMs = state === undefined ? undefined : this.#expiries.get(state);
    if (text === undefined) return state === undefined || mayBeGone(expireTimeMs, endMs);
    return state === text && mayBeThere(expireTimeMs, startMs);
  }

  /**
   * End times of the remaining steps that need an absent key. An uncertain create may need one at
   * any time. Any of them may have to take effect by `endMs`, the earliest end of the remaining steps.
   */
  #absentEndsOf(from: Configuration, endMs: number): Span {
    const ends = { ...this.#steps.absentEndsOf(from), minMs: endMs };
    const isNeeded = this.#conditional.some(({ replaced }) => replaced.text === undefined);
    return isNeeded ? { ...ends, maxMs: Number.POSITIVE_INFINITY } : ends;
  }

  /** Whether a conditional write that expects the current state could be next. */
  #mayBeReplaced(steps: readonly number[], endMs: number, state: State): boolean {
    if (!this.#isConditional || state === useless) return false;
    const isFound = ({ replaced }: ConditionalWrite) => this.#finds(replaced, state, endMs);
    if (this.#conditional.some(isFound)) return true;
    return steps.some((step) => {
      const { replaced } = this.#steps.at(step);
      return replaced !== undefined && this.#finds(replaced, state, endMs);
    });
  }

  /** Whether the condition can hold for a write that takes effect by `endMs`. */
  #finds(replaced: Uncertain['replaced'], state: State, endMs: number): boolean {
    if (replaced === undefined) return true;
    if (state === useless) return false;
    // An expired value still has its version.
    if (replaced.text !== undefined) return state === replaced.text;
    return state === undefined || mayBeGone(this.#expiries.get(state), endMs);
  }

  /**
   * The {@link Service} of a step. `undefined` for a read, a conditional write, or a write whose
   * value is still needed.
   */
  #serviceOf(from: Configuration, index: number, ends: Span): Service | undefined {
    const { isWrite, text, replaced } = this.#steps.at(index);
    if (!isWrite || replaced !== undefined) return undefined;
    if (this.#conditional.some((write) => write.replaced.text === text)) return undefined;
    if (text !== undefined && this.#steps.isAskedFor(from, text)) return undefined;
    return this.#serviceOfText(text, ends);
  }

  /**
   * The memoization key. Without conditional writes it omits the state, which the next step
   * overwrites anyway.
   */
  #keyOf({ next, open, used, state }: Configuration): string {
    const key = `${next} ${open.join()} ${JSON.stringify(used)}`;
    return this.#isConditional ? `${key} ${String(state)}` : key;
  }

  #serviceOfText(text: string | undefined, { minMs, maxMs }: Span): Service {
    if (minMs > maxMs) return 'none';
    if (text === undefined) return 'all';
    const expireTimeMs = this.#expiries.get(text);
    if (mayBeGone(expireTimeMs, minMs)) return 'all';
    return mayBeGone(expireTimeMs, maxMs) ? 'some' : 'none';
  }
}
