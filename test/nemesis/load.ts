import type { Call } from '../simulation/checkers/history.ts';
import { type Caller, type Operation, operationOf, type Wish } from './caller.ts';

/** A source of requests. */
export interface Workload {
  /** Every key that was requested so far. */
  readonly keys: readonly Uint8Array[];
  draw(): Wish;
}

export interface LoadOptions {
  /** Calls per second after the warm-up. */
  readonly rate: number;
  /** The rate ramps up from zero over this time, because newly started processes are slow. */
  readonly warmUpMs: number;
  /** A caller skips its turn while it has this many calls in flight; unlimited by default. */
  readonly inFlightMax?: number;
}

/** A recorded call. Latency is measured from its scheduled time, `dueMs`. */
export interface TimedCall extends Call {
  readonly dueMs: number;
  /** The errors of failed attempts. */
  readonly errors: readonly string[];
  /** The kind of client. */
  readonly caller: string;
  readonly operation: Operation;
}

interface CallerState {
  readonly caller: Caller;
  /** The names of its clients in the history that have no open call. */
  readonly idle: string[];
  inFlight: number;
}

const tickMs = 2;
const saturatingClients = 64;
const finalReaders = 16;
const readAttemptsMax = 5;
/** Client names are unique among all loads, because several may share a history. */
let clientsCount = 0;

/** An open-loop load generator that records a history. It uses its callers in turn. */
export class Load {
  /** One call for each request. */
  readonly calls: TimedCall[] = [];
  /** The calls, and the steps of conditional puts. */
  readonly history: Call[] = [];
  readonly #workload: Workload;
  readonly #callers: readonly CallerState[];
  readonly #options: LoadOptions;
  readonly #open = new Set<Promise<void>>();
  #made = 0;
  #startMs = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(workload: Workload, callers: readonly Caller[], options: LoadOptions) {
    this.#workload = workload;
    this.#callers = callers.map((caller) => ({ caller, idle: [], inFlight: 0 }));
    this.#options = options;
  }

  start(): void {
    this.#startMs = performance.now();
    this.#timer = setInterval(() => this.#makeDue(), tickMs);
  }

  /** Makes calls now, instead of at the rate. */
  send(count: number): void {
    for (let index = 0; index < count; index++) this.#takeTurn(performance.now());
  }

  /** Calls in a closed loop instead of at the rate. @returns the successful calls per second. */
  async saturate(durationMs: number): Promise<number> {
    const startMs = performance.now();
    let successes = 0;
    const loop = async (): Promise<void> => {
      while (performance.now() < startMs + durationMs) {
        const { outcome } = await this.#make(this.#workload.draw(), performance.now());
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
  async readAll(keys = this.#workload.keys): Promise<readonly string[]> {
    const left = [...keys];
    const unread: string[] = [];
    const read = async (): Promise<void> => {
      for (let key = left.pop(); key !== undefined; key = left.pop()) {
        const wish: Wish = { key, kind: 'get', level: 'QUORUM', text: '' };
        let isRead = false;
        for (let attempt = 0; !isRead && attempt < readAttemptsMax; attempt++) {
          isRead = (await this.#make(wish, performance.now())).outcome === 'ok';
        }
        if (!isRead) unread.push(nameOf(key));
      }
    };
    await Promise.all(Array.from({ length: finalReaders }, read));
    return unread;
  }

  #makeDue(): void {
    const nowMs = performance.now();
    for (;;) {
      const dueMs = this.#startMs + this.#dueMs(this.#made);
      if (dueMs > nowMs) return;
      this.#takeTurn(dueMs);
    }
  }

  #takeTurn(dueMs: number): void {
    if (this.#nextCaller.inFlight === this.#options.inFlightMax) {
      this.#made++;
      return;
    }
    const made: Promise<void> = this.#make(this.#workload.draw(), dueMs).then(() => {
      this.#open.delete(made);
    });
    this.#open.add(made);
  }

  /** The scheduled time of call `index`, relative to the start. */
  #dueMs(index: number): number {
    const { rate, warmUpMs } = this.#options;
    const duringWarmUp = (rate * warmUpMs) / 2_000;
    return index < duringWarmUp
      ? warmUpMs * Math.sqrt(index / duringWarmUp)
      : warmUpMs + ((index - duringWarmUp) * 1_000) / rate;
  }

  get #nextCaller(): CallerState {
    const state = this.#callers[this.#made % this.#callers.length];
    if (state === undefined) throw new Error('there is no caller');
    return state;
  }

  async #make(wish: Wish, dueMs: number): Promise<TimedCall> {
    const state = this.#nextCaller;
    const { caller, idle } = state;
    this.#made++;
    state.inFlight++;
    const client = idle.pop() ?? `${caller.kind} ${clientsCount++}`;
    const told = await caller.call(wish);
    state.inFlight--;
    const { outcome, startMs, steps = [] } = told;
    const isHeard = outcome !== 'uncertain';
    const key = nameOf(wish.key);
    const call: TimedCall = {
      client,
      key,
      kind: told.isUnmet ? 'get' : wish.kind,
      level: wish.level,
      startMs,
      endMs: isHeard ? performance.now() : undefined,
      outcome,
      text: wish.kind === 'put' && !told.isUnmet ? (told.text ?? wish.text) : told.text,
      version: told.version ?? '',
      dueMs,
      errors: told.errors,
      caller: caller.kind,
      operation: operationOf(wish),
      ...(told.isVersionTold === false && { isVersionTold: false }),
      ...(told.replaced && { replaced: told.replaced }),
      ...(wish.step !== undefined && { step: wish.step }),
    };
    this.calls.push(call);
    for (const step of steps)
      this.history.push({ client, key, level: wish.level, startMs, ...step });
    this.history.push(call);
    // Retire the client id after an uncertain outcome, because its call is still open.
    if (isHeard) idle.push(client);
    return call;
  }
}

function nameOf(key: Uint8Array): string {
  return Buffer.from(key).toString('hex');
}
