import assert from 'node:assert/strict';

/** A read or a write that happens at some moment between its start and its end. */
export interface Step {
  readonly startMs: number;
  readonly endMs: number;
  readonly isWrite: boolean;
  /** `undefined` is "absent". Each text is written by one step or uncertain write at most. */
  readonly text: string | undefined;
  /** The value that a conditional write expects. */
  readonly replaced?: { readonly text: string | undefined } | undefined;
}

/** The value a step must observe: a read's result or a conditional write's expected value. */
export function wantedBy(step: Step): { readonly text: string | undefined } | undefined {
  return step.isWrite ? step.replaced : step;
}

/** The steps that are not yet linearized. */
export interface Remaining {
  /** Every step from this index on remains. */
  readonly next: number;
  /** The remaining steps before `next`, ordered by start time. */
  readonly open: readonly number[];
}

interface Candidates {
  readonly steps: readonly number[];
  /** The earliest end of any remaining step. */
  readonly endMs: number;
}

/** The steps to linearize, indexed in order of start time. */
export class Steps {
  readonly #steps: readonly Step[];
  /** For each value, the last step that must observe it. */
  readonly #lastReads = new Map<string, number>();
  /** For each index, the span of end times of the reads of "absent" from that index on. */
  readonly #absentEnds: Span[];

  constructor(steps: readonly Step[]) {
    this.#steps = steps.toSorted((left, right) => left.startMs - right.startMs);
    for (const [index, step] of this.#steps.entries()) {
      const text = wantedBy(step)?.text;
      if (text !== undefined) this.#lastReads.set(text, index);
    }
    let span = noSpan;
    this.#absentEnds = this.#steps.map(() => span);
    for (let index = this.#steps.length - 1; index >= 0; index--) {
      span = widened(span, this.at(index));
      this.#absentEnds[index] = span;
    }
  }

  at(index: number): Step {
    const step = this.#steps[index];
    assert(step !== undefined, 'an index of a step');
    return step;
  }

  isEmpty({ next, open }: Remaining): boolean {
    return next === this.#steps.length && open.length === 0;
  }

  without({ next, open }: Remaining, step: number): Remaining {
    if (step < next) return { next, open: open.filter((other) => other !== step) };
    const passed = Array.from({ length: step - next }, (_, index) => next + index);
    return { next: step + 1, open: [...open, ...passed] };
  }

  /** The steps that may be next: those that start no later than every remaining step ends. */
  candidates({ next, open }: Remaining): Candidates {
    const steps: number[] = [];
    let endMs = Number.POSITIVE_INFINITY;
    const isNext = (index: number) => {
      const step = this.#steps[index];
      if (step === undefined || step.startMs > endMs) return false;
      endMs = Math.min(endMs, step.endMs);
      steps.push(index);
      return true;
    };
    if (open.every(isNext)) for (let index = next; isNext(index);) index++;
    return { steps, endMs };
  }

  /** Whether any remaining step other than `except` must observe `text`. */
  isAskedFor({ next, open }: Remaining, text: string, except?: number): boolean {
    const last = this.#lastReads.get(text) ?? -1;
    if (last >= next && last !== except) return true;
    const isAsking = (index: number) => wantedBy(this.at(index))?.text === text;
    if (open.some((index) => index !== except && isAsking(index))) return true;
    // `except` may be the last reader, so check the steps before it.
    for (let index = next; index < last; index++) if (isAsking(index)) return true;
    return false;
  }

  /** The span of end times of the remaining reads of "absent". */
  absentEndsOf({ next, open }: Remaining): Span {
    return open.reduce(
      (span, index) => widened(span, this.at(index)),
      this.#absentEnds[next] ?? noSpan,
    );
  }
}

/** A time range, empty if `minMs > maxMs`. */
export interface Span {
  readonly minMs: number;
  readonly maxMs: number;
}

const noSpan: Span = { minMs: Number.POSITIVE_INFINITY, maxMs: Number.NEGATIVE_INFINITY };

/** Extends the span to the step's end if the step must observe an absent key. */
function widened({ minMs, maxMs }: Span, step: Step): Span {
  const wanted = wantedBy(step);
  if (wanted === undefined || wanted.text !== undefined) return { minMs, maxMs };
  return { minMs: Math.min(minMs, step.endMs), maxMs: Math.max(maxMs, step.endMs) };
}
