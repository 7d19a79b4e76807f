import { EventEmitter } from 'node:events';
import { decodeText } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Random } from '../../runtime/random.ts';
import { pause, restMs } from '../routing/backoff.ts';
import { callListener } from '../transport/call-listener.ts';
import type { Change, ListedEntry } from './range-options.ts';

/** What a mirror is made of. */
export interface MirrorInit<T> {
  readonly clock: Clock;
  readonly random: Random;
  /** Watches the keys, with what is there first, and tells why changes do not arrive at the moment. */
  readonly watch: (
    signal: AbortSignal,
    onProblem: (problem: QuorateError | undefined) => void,
  ) => AsyncIterable<Change<T, Uint8Array>>;
}

/** A change that a mirror has taken over. */
export interface MirrorChange<T> {
  readonly key: string;
  /** `undefined` if the key is gone. */
  readonly value: T | undefined;
  /** What it was before; `undefined` if the key is new. */
  readonly previous: T | undefined;
}

/** How many keys a mirror takes. */
const keysMax = 100_000;
/** Each new watch reads all keys, and may fail for as long as people do nothing about it. */
const restMsMax = 60_000;

/**
 * The keys under a prefix, in memory and kept current, for what is read often and changes seldom. Reading
 * costs nothing and never fails: while no node answers, the mirror keeps what it has, and
 * {@link Mirror.problem} says why it may be out of date.
 *
 *     const config = client.mirror<string>('config:');
 *     await config.ready;
 *     config.get('config:colour');
 *     config.on('change', ({ key, value }) => …);
 *
 * What a listener throws ends the process unless it is caught, as with any emitter. The mirror goes on.
 */
export class Mirror<T> extends EventEmitter<{ change: [MirrorChange<T>] }> {
  /** Settles once the mirror has all keys; fails if it cannot have them, or is closed before. */
  readonly ready: Promise<void>;
  readonly #init: MirrorInit<T>;
  readonly #entries = new Map<string, ListedEntry<T, Uint8Array>>();
  /** Keys that were not told again since changes were missed. */
  #doubted = new Set<string>();
  readonly #ending = new AbortController();
  #problem: QuorateError | undefined;
  /** How often in a row it could not become current. */
  #failures = 0;
  #isReady = false;

  constructor(init: MirrorInit<T>) {
    super();
    this.#init = init;
    this.ready = new Promise((resolve, reject) => {
      this.#run(resolve).catch(reject);
    });
    // Who does not wait for it finds the problem below.
    this.ready.catch(() => undefined);
  }

  /** Why the mirror may be out of date at the moment; `undefined` while it is current. */
  get problem(): QuorateError | undefined {
    return this.#problem;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** The value of a key, `undefined` if it is absent. */
  get(key: string): T | undefined {
    return this.#entries.get(key)?.value;
  }

  /** All keys with their values. */
  *entries(): IterableIterator<[string, T]> {
    for (const [key, { value }] of this.#entries) yield [key, value];
  }

  [Symbol.iterator](): IterableIterator<[string, T]> {
    return this.entries();
  }

  /** Takes over no more changes. What it has can still be read. */
  close(): void {
    this.#ending.abort();
  }

  async #run(onReady: () => void): Promise<void> {
    const { signal } = this.#ending;
    while (!signal.aborted) {
      try {
        await this.#follow(onReady);
        // It was closed, or its client was.
        break;
      } catch (thrown: unknown) {
        this.#problem = QuorateError.from(thrown);
        if (!this.#isReady) throw this.#problem;
        // Its client was closed while it rested.
        if (this.#problem.code === 'CANCELLED') break;
      }
      await pause(this.#init, restMs(this.#init, this.#failures++, restMsMax), signal);
    }
    this.#problem = new QuorateError('CANCELLED', {}, 'the mirror is closed');
    if (!this.#isReady) throw this.#problem;
  }

  async #follow(onReady: () => void): Promise<void> {
    const onProblem = (problem: QuorateError | undefined) => {
      this.#problem = problem;
    };
    this.#doubt();
    for await (const change of this.#init.watch(this.#ending.signal, onProblem)) {
      if (change.type === 'put') this.#put(change);
      else if (change.type === 'delete') this.#delete(decodeText(change.key));
      else if (change.type === 'restart') this.#doubt();
      else {
        for (const key of this.#doubted) this.#delete(key);
        this.#problem = undefined;
        this.#failures = 0;
        this.#isReady = true;
        onReady();
      }
    }
  }

  /** Changes were missed: what is not told again until the watch is current has gone. */
  #doubt(): void {
    this.#doubted = new Set(this.#entries.keys());
  }

  #put(entry: ListedEntry<T, Uint8Array>): void {
    const key = decodeText(entry.key);
    if (key === undefined) return;
    const isResync = this.#doubted.delete(key);
    const known = this.#entries.get(key);
    if (known?.version === entry.version) return;
    // A resync returns older versions after the cluster was restored from a backup.
    if (known !== undefined && known.version > entry.version && !isResync) return;
    if (known === undefined && this.#entries.size >= keysMax) {
      const sentence = `a mirror takes ${keysMax} keys at most: choose a longer prefix, or list and watch the keys`;
      throw QuorateError.invalid('prefix', sentence);
    }
    this.#entries.set(key, entry);
    this.#tell(key, entry.value, known);
  }

  #delete(key: string | undefined): void {
    const known = key === undefined ? undefined : this.#entries.get(key);
    if (key === undefined || known === undefined) return;
    this.#entries.delete(key);
    this.#tell(key, undefined, known);
  }

  #tell(key: string, value: T | undefined, known: ListedEntry<T, Uint8Array> | undefined): void {
    if (!this.#isReady) return;
    callListener(() => this.emit('change', { key, value, previous: known?.value }));
  }
}
