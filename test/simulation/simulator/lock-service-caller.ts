import type { AcquireResponse, Lease_Kind } from '../../../generated/quorate/v1/lock.ts';
import { timeoutMsDefault } from '../../../src/base/limits.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { checkOnRead } from '../../../src/client/recipes/check-on-read.ts';
import type { HeldLock } from '../../../src/client/recipes/lease.ts';
import { abortWith } from '../../../src/runtime/on-abort.ts';
import { durationToMs, durationToWire } from '../../../src/wire/version-proto.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { SimulatedConnection } from '../../support/simulated-connection.ts';
import type { SeededRandom } from '../../support/simulated-time.ts';

interface CallerOptions {
  readonly ttlMs: number;
  readonly signal?: AbortSignal;
  readonly kind?: Lease_Kind;
}

interface HeldLease {
  readonly lease: string;
  readonly token: string;
  validUntilMs: number;
  hasEnded: boolean;
}

/**
 * A program in another language, which takes locks through LockService as lock.proto prescribes. It
 * either spreads its calls over the nodes, or mostly keeps a node until a call fails.
 */
export class LockServiceCaller {
  /** Whether it uses short deadlines and `no_wait`, changes nodes, and is paused while waiting. */
  isErratic = true;
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #moveShare: number;
  readonly #hasFirstTtl: boolean;
  #node: string;

  /** @param hasFirstTtl whether `ttlMs` is the `first_ttl` of a longer lease. */
  constructor(cluster: SimulatedCluster, random: SeededRandom, hasFirstTtl = false) {
    this.#hasFirstTtl = hasFirstTtl;
    this.#cluster = cluster;
    this.#random = random;
    this.#node = random.pick(cluster.names);
    this.#moveShare = random.pick([0.1, 1]);
  }

  /** Runs `work` under the lock. @throws QuorateError CANCELLED */
  async lock(name: string, options: CallerOptions, work: (lock: HeldLock) => unknown) {
    const held = await this.#acquire(name, options);
    const loss = new AbortController();
    const signal = checkOnRead(loss.signal, () => this.#isValid(held) || loss.abort());
    void this.#keepRenewing(held, options.ttlMs);
    await work({ token: held.token, signal });
    held.hasEnded = true;
    for (let attempt = 0; attempt < 5; attempt++) {
      if (await this.#call((connection) => connection.release(held.lease))) break;
    }
  }

  async #acquire(name: string, { ttlMs, signal, kind }: CallerOptions): Promise<HeldLease> {
    const { time } = this.#cluster;
    const request = {
      name,
      kind,
      label: 'caller',
      ttl: durationToWire(this.#hasFirstTtl ? 2 * ttlMs : ttlMs),
      firstTtl: this.#hasFirstTtl ? durationToWire(ttlMs) : undefined,
      waiterId: `${this.#random.uint64()}`,
    };
    while (!signal?.aborted) {
      const sentMs = time.nowMs;
      const response = await this.#callAcquire(request, signal);
      if (!response?.acquired) continue;
      if (this.#sometimes(0.1)) await time.sleep(this.#random.below(2 * ttlMs));
      const validUntilMs = sentMs + (durationToMs(response.validFor) ?? 0);
      const held = { ...response, validUntilMs, hasEnded: false };
      while (!held.hasEnded && !this.#isValid(held) && !signal?.aborted) await this.#renew(held);
      if (this.#isValid(held)) return held;
    }
    throw new QuorateError('CANCELLED');
  }

  #callAcquire(request: object, signal?: AbortSignal): Promise<AcquireResponse | undefined> {
    const { time } = this.#cluster;
    const deadline = new AbortController();
    const stopListening = abortWith(deadline, [signal]);
    const timeoutMs = this.#sometimes(0.5)
      ? 1 + this.#random.below(this.#random.pick([30, 500]))
      : 5_000;
    time.at(time.nowMs + timeoutMs, () => deadline.abort());
    const noWait = this.#sometimes(0.1);
    return this.#call((connection) =>
      connection.acquire({ ...request, noWait }, deadline.signal),
    ).finally(stopListening);
  }

  async #keepRenewing(held: HeldLease, ttlMs: number): Promise<void> {
    const { time } = this.#cluster;
    while (this.#isValid(held)) {
      await time.sleep(Math.max(1, held.validUntilMs - ttlMs / 2 - time.nowMs));
      if (this.#isValid(held)) await this.#renew(held);
    }
  }

  async #renew(held: HeldLease): Promise<void> {
    const sentMs = this.#cluster.time.nowMs;
    // A renewal takes up to three round trips, so the short deadline never suffices on a slow network.
    const timeoutMs = this.isErratic ? 500 : timeoutMsDefault;
    const response = await this.#call((connection) => connection.renew(held.lease, timeoutMs));
    if (response === undefined) return;
    held.validUntilMs = sentMs + (durationToMs(response.validFor) ?? 0);
    held.hasEnded ||= !response.held;
  }

  /** @returns `undefined` after a failure that a retry may not have. */
  async #call<T>(send: (connection: SimulatedConnection) => Promise<T>): Promise<T | undefined> {
    const { names, time } = this.#cluster;
    if (this.#sometimes(this.#moveShare) || !names.includes(this.#node))
      this.#node = this.#random.pick(names);
    const connection = new SimulatedConnection(this.#cluster, this.#node);
    try {
      await connection.connect();
      return await send(connection);
    } catch (error: unknown) {
      const { code, retryable } = QuorateError.from(error);
      if (!retryable && code !== 'CANCELLED') throw error;
      this.#node = this.#random.pick(names);
      await time.sleep(code === 'CANCELLED' ? 1 : 100);
      return undefined;
    } finally {
      connection.close();
    }
  }

  #isValid({ hasEnded, validUntilMs }: HeldLease): boolean {
    return !hasEnded && this.#cluster.time.nowMs < validUntilMs;
  }

  #sometimes(probability: number): boolean {
    return this.isErratic && this.#random.fraction() < probability;
  }
}
