import { jitteredBackoffMs, pause } from '../runtime/backoff.ts';
import type { RecipeContext } from './context.ts';

/** Wakes the local waiters of a lock when its key becomes absent. They all share one watch. */
export class ReleaseWatch {
  readonly #context: RecipeContext;
  readonly #key: string;
  readonly #closing = new AbortController();
  #wakeUp = new AbortController();
  #isStarted = false;
  /** Waits since the watch reported the key absent; `undefined` unless that is its last report. */
  #waitsSinceRelease: number | undefined;

  constructor(context: RecipeContext, key: string) {
    this.#context = context;
    this.#key = key;
  }

  /** Waits for at most `timeoutMs`. Returns at once after a wake-up since the previous wait. */
  async wait(timeoutMs: number): Promise<void> {
    if (!this.#isStarted) void this.#run();
    // Nodes judge expiry by their own clocks, so a read may still find a key that the watch has
    // reported as expired, and no further event follows.
    const waitMs =
      this.#waitsSinceRelease === undefined
        ? timeoutMs
        : Math.min(timeoutMs, jitteredBackoffMs(this.#context, ++this.#waitsSinceRelease));
    await pause(this.#context, waitMs, this.#wakeUp.signal);
    this.#wakeUp = new AbortController();
  }

  wake(): void {
    this.#wakeUp.abort();
  }

  close(): void {
    this.#closing.abort();
  }

  /** Degrades to polling while the watch fails. */
  async #run(): Promise<void> {
    this.#isStarted = true;
    const { signal } = this.#closing;
    for (let failures = 0; !signal.aborted; failures++) {
      await this.#follow(signal).catch(() => undefined);
      await pause(this.#context, jitteredBackoffMs(this.#context, failures), signal);
      this.wake();
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const changes = this.#context.keys.watch({ key: this.#key, includeCurrent: true }, { signal });
    let isHeld = false;
    for await (const { type } of changes) {
      if (type !== 'current') isHeld = type === 'put';
      this.#waitsSinceRelease = isHeld ? undefined : 0;
      if (!isHeld) this.wake();
    }
  }
}
