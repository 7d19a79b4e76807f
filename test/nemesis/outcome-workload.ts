import type { SeededRandom } from '../support/simulated-time.ts';
import type { Wish } from './caller.ts';
import { CounterSeries } from './counters.ts';
import type { Workload } from './load.ts';

/** Few keys, so that the kinds of client contend and read each other's writes. */
const keysPerKind = 8;
/**
 * The sizes of large documents. A full response quota refuses only the last. That size is rare, so
 * that a write of it usually follows a successful read.
 */
const paddingSizes = [10_000, 10_000, 20_000, 170_000];
/** Cumulative percentages. The remaining requests are unconditional. */
const incrementPercent = 45;
const smallDocumentPercent = 60;
const largeDocumentPercent = 80;

/**
 * Writes whose reported outcomes can be verified. A sum identifies its increments. A document changes
 * only by a conditional write after a read, so the history shows every value that was ever stored.
 */
export class OutcomeWorkload implements Workload {
  readonly #random: SeededRandom;
  readonly #counters = namesOf('counter').map((name) => new CounterSeries(name));
  readonly #small = keysOf('small');
  readonly #large = keysOf('large');
  readonly #plain = keysOf('plain');
  #drawn = 0;

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  get keys(): readonly Uint8Array[] {
    const counters = this.#counters.flatMap(({ keys }) => keys);
    return [...counters, ...this.#small, ...this.#large, ...this.#plain];
  }

  draw(): Wish {
    const random = this.#random;
    const common = { level: 'QUORUM', text: `w${this.#drawn++}` } as const;
    const kindAt = random.below(100);
    if (kindAt < incrementPercent) {
      return { ...common, kind: 'add', ...random.pick(this.#counters).nextIncrement() };
    }
    if (kindAt >= largeDocumentPercent) {
      const kind = random.pick(['get', 'get', 'put', 'put', 'delete'] as const);
      return { ...common, kind, key: random.pick(this.#plain) };
    }
    const condition = random.pick(['compare-and-set', 'update'] as const);
    const put = { ...common, kind: 'put', condition } as const;
    if (kindAt < smallDocumentPercent) return { ...put, key: random.pick(this.#small) };
    const paddingBytes = random.pick(paddingSizes);
    return { ...put, key: random.pick(this.#large), paddingBytes };
  }
}

/** Increments of a new counter each. No call waits for another, so all of them reach the replicas. */
export class VolleyWorkload implements Workload {
  readonly keys: Uint8Array[] = [];

  draw(): Wish {
    const key = Buffer.from(`volley:${this.keys.length}`);
    this.keys.push(key);
    return { kind: 'add', key, step: 1, level: 'QUORUM', text: '' };
  }
}

function namesOf(kind: string): string[] {
  return Array.from({ length: keysPerKind }, (_, index) => `${kind}:${index}`);
}

function keysOf(kind: string): Uint8Array[] {
  return namesOf(kind).map((name) => Buffer.from(name));
}
