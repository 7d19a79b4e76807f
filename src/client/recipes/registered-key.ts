/**
 * Writes and deletes the key of a registration.
 *
 * Unlike a lease, a registration excludes no other process, so each write replaces whatever the key
 * holds. The writes are conditional nevertheless: they can then leave a silent node, a node that
 * resumes cannot apply them over a later write or delete, and they reveal the writes of others.
 */
import { isDeepStrictEqual } from 'node:util';
import { Execution } from '../../base/execution.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { ConditionalOutcome, RecipeContext, StoredEntry } from '../../locks/context.ts';
import { jitteredBackoffMs, pause } from '../../runtime/backoff.ts';
import { cancelled } from '../../runtime/cancelled.ts';
import { RegistrationOverlap, type RegistrationWrite } from './registration-overlap.ts';

/** The key of one registration. Calls of its methods must not overlap. */
export class RegisteredKey {
  readonly #context: RecipeContext;
  readonly #key: string;
  readonly #overlap: RegistrationOverlap;
  /** The version of the latest acknowledged write; empty before the first. */
  #version = '';
  /** The value of a later write whose outcome is unknown. */
  #unconfirmedValue: unknown;

  constructor(context: RecipeContext, key: string, own: RegistrationWrite) {
    this.#context = context;
    this.#key = key;
    this.#overlap = new RegistrationOverlap(context.clock, own);
  }

  /**
   * Repeats a conditional put until it applies.
   *
   * @throws QuorateError WRITE_TIMEOUT if the condition still fails after `timeoutMs`.
   */
  write(timeoutMs: number, signal: AbortSignal): Promise<void> {
    return Execution.of((execution) => this.#write(execution, timeoutMs, signal));
  }

  /** Before {@link remove}, gives a possible peer the time to prove itself with a renewal. */
  async awaitPeer(): Promise<void> {
    const { proofInMs } = this.#overlap;
    if (proofInMs === undefined) return;
    const entry = await this.#context.keys.getEntry(this.#key).catch(() => undefined);
    if (entry?.version === this.#version) await pause(this.#context, proofInMs);
  }

  /** Hands the key over to a live peer, or deletes it. Keeps the write of any other process. */
  async remove(): Promise<void> {
    const { keys } = this.#context;
    // Each process of an overlap writes at most twice in a row.
    for (let ifVersion = this.#version, tries = 0; tries < 3; tries++) {
      const { handover } = this.#overlap;
      const outcome = await (handover === undefined
        ? keys.delete(this.#key, { ifVersion })
        : keys.put(this.#key, handover.value, { ifVersion, ttlMs: handover.ttlMs }));
      if (outcome.applied) return;
      const { current } = outcome;
      ifVersion = current.version;
      if (this.#isUnconfirmed(current)) continue;
      const isHandover = this.#overlap.isHandover(current);
      this.#overlap.observe(current, false);
      if (!isHandover && this.#overlap.peer === undefined) return;
    }
  }

  async #write(execution: Execution, timeoutMs: number, signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const deadlineMs = context.clock.monotonicMs() + timeoutMs;
    for (let ifVersion = this.#version, conflicts = 0; ; conflicts++) {
      const outcome = await this.#put(execution, ifVersion, timeoutMs, signal);
      if (outcome.applied) return;
      ifVersion = outcome.current.value === undefined ? '' : outcome.current.version;
      // A backoff makes the version stale, so it precedes only every second attempt.
      if (conflicts % 2 === 1)
        await pause(context, jitteredBackoffMs(context, conflicts >> 1), signal);
      if (signal.aborted) throw cancelled(signal);
      if (context.clock.monotonicMs() >= deadlineMs) {
        const message = `other writers or a lease kept the key from being registered for ${timeoutMs} ms`;
        throw new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: false }, message);
      }
    }
  }

  /** @param ifVersion empty if the key must be absent. */
  async #put(
    execution: Execution,
    ifVersion: string,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<ConditionalOutcome> {
    const { value, ttlMs } = this.#overlap.renewal;
    const condition = ifVersion === '' ? ({ ifAbsent: true, signal } as const) : { ifVersion };
    const outcome = await this.#context.keys
      .put(this.#key, value, { ...condition, ttlMs, timeoutMs })
      .catch((thrown: unknown) => {
        if (QuorateError.from(thrown).mayHaveApplied) this.#unconfirmedValue = value;
        throw thrown;
      });
    if (outcome.applied) {
      this.#overlap.observeOwn(this.#version, outcome.version);
      this.#version = outcome.version;
      this.#unconfirmedValue = undefined;
      return outcome;
    }
    const { current } = outcome;
    // A create that fails over may find the key that its first copy has stored.
    if (ifVersion === '' && isDeepStrictEqual(current.value, value)) execution.noteEffect();
    if (!this.#isUnconfirmed(current)) this.#overlap.observe(current, this.#version === '');
    return outcome;
  }

  /** Whether an entry may be this registration's own write, and so is no sign of a peer. */
  #isUnconfirmed({ value }: StoredEntry): boolean {
    return value !== undefined && isDeepStrictEqual(value, this.#unconfirmedValue);
  }
}
