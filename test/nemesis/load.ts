import type { Call } from '../checkers/history.ts';
import type { SeededRandom } from '../support/simulated-time.ts';
import type { Caller, Wish } from './caller.ts';

/** Options of an open-loop load generator that records a history. */
export interface LoadOptions {
  /** Calls per second after the warm-up. */
  readonly rate: number;
  /** The rate ramps up from zero over this time, because newly started processes are slow. */
  readonly warmUpMs: number;
}

/** A recorded call. Latency is measured from its scheduled time, `dueMs`. */
export interface TimedCall extends Call {
  readonly dueMs: number;
  /** The errors of failed attempts. */
  readonly errors: readonly string[];
}

const tickMs = 2;
const saturatingClients = 64;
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

export class Load {
  readonly calls: TimedCall[] = [];
  readonly #random: SeededRandom;
  readonly #caller: Caller;
  readonly #options: LoadOptions;
  readonly #keys: readonly Uint8Array[];
  readonly #idle: string[] = [];
  readonly #open = new Set<Promise<void>>();
  #clients = 0;
  #made = 0;
  #startMs = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(random: SeededRandom, caller: Caller, options: LoadOptions) {
    this.#random = random;
    this.#caller = caller;
    this.#options = options;
    // 151 is coprime to 256, so consecutive keys are scattered around the ring.
    this.#keys = Array.from({ length: keysCount }, (_, index) =>
      Uint8Array.of((index * 151) % 256, 1 + (index >> 8), index % 256),
    );
  }

  start(): void {
    this.#startMs = performance.now();
    this.#timer = setInterval(() => this.#makeDue(), tickMs);
  }

  /** Calls in a closed loop instead of at the rate. @returns the successful calls per second. */
  async saturate(durationMs: number): Promise<number> {
    const startMs = performance.now();
    let successes = 0;
    const loop = async (): Promise<void> => {
      while (performance.now() < startMs + durationMs) {
        this.#made++;
        const { outcome } = await this.#make(this.#draw(), performance.now());
        if (outcome === 'ok') successes++;
      }
    };
    await Promise.all(Array.from({ length: saturatingClients }, loop));
    return (successes * 1_000) / (performance.now() - startMs);
  }

  /** Settles when the last call has ended. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#open);
  }

  /** Reads every key at QUORUM, as part of the history. @returns the unreadable keys. */
  async readAll(): Promise<readonly string[]> {
    const unread: string[] = [];
    for (const key of this.#keys) {
      const wish: Wish = { key, kind: 'get', level: 'QUORUM', text: '' };
      let { outcome } = await this.#make(wish, performance.now());
      for (let tries = 1; outcome !== 'ok' && tries < 5; tries++) {
        outcome = (await this.#make(wish, performance.now())).outcome;
      }
      if (outcome !== 'ok') unread.push(nameOf(key));
    }
    return unread;
  }

  #makeDue(): void {
    const nowMs = performance.now();
    for (; ; this.#made++) {
      const dueMs = this.#startMs + this.#dueMs(this.#made);
      if (dueMs > nowMs) return;
      const made: Promise<void> = this.#make(this.#draw(), dueMs).then(() => {
        this.#open.delete(made);
      });
      this.#open.add(made);
    }
  }

  /** The scheduled time of call `index`, relative to the start. */
  #dueMs(index: number): number {
    const { rate, warmUpMs } = this.#options;
    const duringWarmUp = (rate * warmUpMs) / 2_000;
    return index < duringWarmUp
      ? warmUpMs * Math.sqrt(index / duringWarmUp)
      : warmUpMs + ((index - duringWarmUp) * 1_000) / rate;
  }

  #draw(): Wish {
    const isHot = this.#random.below(100) < hotPercent;
    const index = this.#random.below(isHot ? hotKeysCount : keysCount);
    const kindAt = this.#random.below(100);
    const writes = kindAt < getPercent + putPercent ? 'put' : 'delete';
    const isCounter = index >= hotKeysCount && index % counterEvery === 0;
    const kind = kindAt < getPercent ? 'get' : isCounter ? 'add' : writes;
    const levelAt = this.#random.below(100);
    const mayBeWeak = kind === 'get' || index % weakKeyEvery === weakKeyEvery - 1;
    const isWeak = levelAt < allPercent + onePercent && mayBeWeak;
    const level = levelAt < allPercent ? 'ALL' : isWeak ? 'ONE' : 'QUORUM';
    const isConditional =
      kind === 'put' &&
      index >= hotKeysCount &&
      !mayBeWeak &&
      this.#random.below(100) < conditionalPercent;
    const key = this.#keys[index] ?? Uint8Array.of(0);
    return { key, kind, level, text: `w${this.#made}`, isConditional };
  }

  async #make(wish: Wish, dueMs: number): Promise<TimedCall> {
    const client = this.#idle.pop() ?? `client${this.#clients++}`;
    const told = await this.#caller.call(wish);
    const isHeard = told.outcome !== 'uncertain';
    const call: TimedCall = {
      client,
      key: nameOf(wish.key),
      kind: told.isUnmet ? 'get' : wish.kind,
      level: wish.level,
      startMs: told.startMs,
      endMs: isHeard ? performance.now() : undefined,
      outcome: told.outcome,
      text: wish.kind === 'put' && !told.isUnmet ? wish.text : told.text,
      version: told.version ?? '',
      dueMs,
      errors: told.errors,
      ...(told.replaced && { replaced: told.replaced }),
    };
    this.calls.push(call);
    // Retire the client id after an uncertain outcome, because its call is still open.
    if (isHeard) this.#idle.push(client);
    return call;
  }
}

function nameOf(key: Uint8Array): string {
  return Buffer.from(key).toString('hex');
}
