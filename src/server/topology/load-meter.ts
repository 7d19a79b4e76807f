import { keyAfter } from '../../base/bytes.ts';
import { tokenCount } from '../../model/partitioner.ts';
import { BackgroundTask } from '../process/background-task.ts';
import { throttleAfter, throttleFactor } from '../process/throttle.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { packLoads, type TokenLoad } from '../ring/token-loads.ts';
import type { Storage } from '../storage/records/storage.ts';

/** Dependencies of {@link LoadMeter}. */
export interface LoadMeterContext extends NodeContext {
  readonly coordinator: { readonly calls: ArrayLike<number> };
  readonly storage: Pick<Storage, 'entryCount' | 'skim'>;
}

const sampleIntervalMs = 5_000;
const halfLifeMs = 10 * 60 * 1_000;
const decayFactor = 0.5 ** (sampleIntervalMs / halfLifeMs);
const countEveryMs = 60 * 60 * 1_000;
const changeMax = 0.25;
const sliceKeys = 2_048;

/**
 * Measures local keys, bytes and recent client requests per token, for `quorate ring balance`.
 *
 * Keys are recounted in the background every hour, and whenever their number changes by a quarter.
 * A million keys take half a second of CPU time, spread over five seconds. Request counts decay
 * with a half-life of ten minutes.
 */
export class LoadMeter {
  readonly #context: LoadMeterContext;
  readonly #task: BackgroundTask;
  #sizes: readonly Omit<TokenLoad, 'calls'>[] = emptySizes();
  #entries = 0;
  #countedAtMs = Number.NEGATIVE_INFINITY;
  #calls: readonly number[] = Array<number>(tokenCount).fill(0);
  #callsBefore: readonly number[] = this.#calls;
  #packed = packLoads([]);

  constructor(context: LoadMeterContext) {
    this.#context = context;
    this.#task = new BackgroundTask(context, {
      name: 'load measurement',
      step: () => this.#sample(),
      delayMs: () => sampleIntervalMs,
    });
  }

  /** The current loads, in the encoding that `unpackLoads` reads. */
  get packed(): Uint8Array {
    return this.#packed;
  }

  start(): void {
    this.#task.start(0);
  }

  /** Waits for the current slice. */
  stop(): Promise<void> {
    return this.#task.stop();
  }

  async #sample(): Promise<void> {
    if (this.#isOutdated()) await this.#count();
    const calls = Array.from(this.#context.coordinator.calls);
    this.#calls = this.#calls.map((decayed, token) => {
      return decayed * decayFactor + (calls[token] ?? 0) - (this.#callsBefore[token] ?? 0);
    });
    this.#callsBefore = calls;
    this.#packed = packLoads(
      this.#sizes.map((size, token) => ({ ...size, calls: this.#calls[token] ?? 0 })),
    );
  }

  #isOutdated(): boolean {
    const { clock, storage } = this.#context;
    const change = Math.abs(storage.entryCount() - this.#entries);
    const isOld = clock.monotonicMs() >= this.#countedAtMs + countEveryMs;
    return isOld || change > this.#entries * changeMax;
  }

  async #count(): Promise<void> {
    const { clock, ring, storage } = this.#context;
    const { partitioner } = ring.current;
    const sizes = emptySizes();
    this.#entries = storage.entryCount();
    for (let start: Uint8Array | undefined = new Uint8Array(); start && !this.#task.isStopped;) {
      const beganMs = clock.monotonicMs();
      let passed = 0;
      let next: Uint8Array | undefined;
      storage.skim({ start, end: undefined }, (key, record) => {
        const size = sizes[partitioner.tokenOf(key)];
        if (size !== undefined) {
          size.keys++;
          size.bytes += key.length + record.length;
        }
        if (++passed < sliceKeys) return true;
        next = keyAfter(key);
        return false;
      });
      start = next;
      await throttleAfter(clock, beganMs, throttleFactor);
    }
    this.#sizes = sizes;
    this.#countedAtMs = clock.monotonicMs();
  }
}

function emptySizes() {
  return Array.from({ length: tokenCount }, () => ({ keys: 0, bytes: 0 }));
}
