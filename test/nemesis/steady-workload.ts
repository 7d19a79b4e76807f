import type { SeededRandom } from '../support/simulated-time.ts';
import type { Wish } from './caller.ts';
import { CounterSeries } from './counters.ts';
import type { Workload } from './load.ts';

const keysCount = 300;
const hotKeysCount = 4;
/** Percentages of calls on hot keys, of gets and of puts. The other calls are deletes. */
const hotPercent = 20;
const getPercent = 50;
const putPercent = 40;
/** Percentages of calls at ALL and at ONE. The rest use QUORUM. */
const allPercent = 1;
const onePercent = 2;
/** Only one key in this many is written at ONE, so the rest keep stronger guarantees. */
const weakKeyEvery = 8;
/** Applies to puts on keys that are neither hot nor written at ONE. */
const conditionalPercent = 33;
/** One key in this many is a counter, which is only read and incremented. */
const counterEvery = 8;

/** Small values at several consistency levels: the requests to which the success targets apply. */
export class SteadyWorkload implements Workload {
  readonly #random: SeededRandom;
  readonly #slots: readonly (Uint8Array | CounterSeries)[];
  #drawn = 0;

  constructor(random: SeededRandom) {
    this.#random = random;
    // 151 is coprime to 256, so consecutive keys are scattered around the ring.
    this.#slots = Array.from({ length: keysCount }, (_, index) =>
      index >= hotKeysCount && index % counterEvery === 0
        ? new CounterSeries(`steady:${index}`)
        : Uint8Array.of((index * 151) % 256, 1 + (index >> 8), index % 256),
    );
  }

  get keys(): readonly Uint8Array[] {
    return this.#slots.flatMap((slot) => (slot instanceof CounterSeries ? slot.keys : [slot]));
  }

  draw(): Wish {
    const isHot = this.#random.below(100) < hotPercent;
    const index = this.#random.below(isHot ? hotKeysCount : keysCount);
    const kindAt = this.#random.below(100);
    const writes = kindAt < getPercent + putPercent ? 'put' : 'delete';
    const kind = kindAt < getPercent ? 'get' : writes;
    const levelAt = this.#random.below(100);
    const mayBeWeak = kind === 'get' || index % weakKeyEvery === weakKeyEvery - 1;
    const isWeak = levelAt < allPercent + onePercent && mayBeWeak;
    const level = levelAt < allPercent ? 'ALL' : isWeak ? 'ONE' : 'QUORUM';
    const text = `w${this.#drawn++}`;
    const slot = this.#slots[index] ?? Uint8Array.of(0);
    if (slot instanceof CounterSeries) {
      if (kind === 'get') return { key: slot.current, kind, level, text };
      return { ...slot.nextIncrement(), kind: 'add', level, text };
    }
    const isConditional =
      kind === 'put' &&
      index >= hotKeysCount &&
      !mayBeWeak &&
      this.#random.below(100) < conditionalPercent;
    return { key: slot, kind, level, text, ...(isConditional && { condition: 'compare-and-set' }) };
  }
}
