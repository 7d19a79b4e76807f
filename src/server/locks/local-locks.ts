import { Execution } from '../../base/execution.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { reached } from '../../base/rare-paths.ts';
import { acquire } from '../../locks/acquire.ts';
import type { RecipeContext, StoredEntry } from '../../locks/context.ts';
import {
  type HeldValue,
  type Holding,
  isHeldBy,
  validityMsOf,
  writeAsHolder,
} from '../../locks/grant.ts';
import { LockContender } from '../../locks/lock-contender.ts';
import type { WaitOptions } from '../../locks/lock-waiters.ts';
import type { AcquireQuery, Validity } from '../../model/lock-request.ts';
import type { HolderRequest } from '../protocol/lock-messages.ts';
import { textOf } from './coordinator-keys.ts';
import { WaiterQuota } from './waiter-quota.ts';

/** The result of a wait. It has no grant if the lock is busy and the caller may not wait. */
export interface Acquired extends Validity {
  readonly grant: Holding | undefined;
}

/** The cancellation and the writes of one Acquire call. */
export interface WaitingCall extends Pick<WaitOptions, 'execution'> {
  readonly signal: AbortSignal;
}

interface Call extends WaitingCall, Pick<WaitOptions, 'onAttempt'> {
  /** How long to keep the waiter while this node's requests fail. */
  readonly retryForMs?: number;
  /** When the call reached this node, on the monotonic clock. */
  readonly startMs: number;
  /** Called whenever the caller has to wait for a holder. */
  readonly onHeld?: () => void;
}

/** How long a node without a quorum keeps a waiter, which could be served by another node. */
const unavailableMsMax = 2_000;
/**
 * A grant's `validForMs` is how long the holder may work, counted from when it sent its request. If the
 * caller has chosen a first TTL (the TTL until the first renewal), it includes the wait. Any other caller
 * may assume that it covers the full TTL, so after a wait longer than this the grant has no `validForMs`,
 * and the caller must renew before it starts to work.
 */
export const promptMsMax = 500;

/** Ends the wait of a caller that may not wait. */
const busy = new QuorateError('CANCELLED');

/**
 * Runs the lock protocol on this node. It keeps state for waiters only: a holder's
 * state is in its lease, so the holder is unaffected if this node fails.
 */
export class LocalLocks {
  readonly quota: WaiterQuota;
  readonly #context: RecipeContext;

  /** @param memoryBytes see NodeContext. */
  constructor(context: RecipeContext, memoryBytes: number | undefined) {
    this.#context = context;
    this.quota = new WaiterQuota(context.process, memoryBytes);
  }

  /**
   * Waits for a lock. Every call gets a new holder ID: if a retry could adopt the lease of an earlier
   * call, the cleanup of that call would release it.
   *
   * @throws QuorateError CANCELLED, NODE_NOT_READY, OVERLOADED, or the coordinator's error.
   */
  async acquire(
    { key: keyBytes, mayWait, firstTtlMs, ...options }: AcquireQuery,
    { signal, execution, startMs, onHeld, onAttempt, retryForMs = unavailableMsMax }: Call,
  ): Promise<Acquired> {
    const { clock, openWork, process: node } = this.#context;
    const key = textOf(keyBytes);
    const isPrompt = () => clock.monotonicMs() - startMs <= promptMsMax;
    const slot = this.quota.admit(key);
    const wait = () => {
      onHeld?.();
      return slot.wait();
    };
    try {
      const grant = await acquire(this.#context, key, {
        signal,
        execution,
        onAttempt,
        retryForMs,
        skipsIfHeld: !mayWait,
        onHeld: mayWait ? wait : () => busy,
        ...options,
        ttlMs: firstTtlMs ?? options.ttlMs,
        renewsAtOnce: () => firstTtlMs === undefined && !isPrompt(),
      });
      if (firstTtlMs !== undefined) {
        reached('lock: grant counts its wait');
        // The caller sent its request before `startMs`, so its count ends even earlier.
        return { grant, validForMs: validityMsOf(firstTtlMs, grant.since.monotonicMs - startMs) };
      }
      return { grant, validForMs: isPrompt() ? validityMsOf(options.ttlMs) : undefined };
    } catch (error: unknown) {
      if (error === busy) return { grant: undefined, validForMs: undefined };
      if (!openWork.signal.aborted) throw error;
      throw new QuorateError('NODE_NOT_READY', { node }, `${node} is stopping: use another node`);
    } finally {
      slot.release();
    }
  }

  /** Renews or releases a lease. @returns false if it had already ended. @throws QuorateError */
  asHolder(request: HolderRequest): Promise<boolean> {
    if (request.operation === 'release-lock') return this.#release(request);
    return Execution.of((execution) => this.#renew(request, execution));
  }

  #release(lease: HolderRequest): Promise<boolean> {
    const key = textOf(lease.key);
    // Each renewal has changed the version.
    const { version } = this.#guessHeld(key, lease.holder) ?? lease;
    return LockContender.release(this.#context, key, { holder: lease.holder, version });
  }

  async #renew(
    { key: keyBytes, holder, ttlMs }: HolderRequest,
    execution: Execution,
  ): Promise<boolean> {
    const { keys } = this.#context;
    const key = textOf(keyBytes);
    // An expired value still matches its version, so the write alone would revive the lease.
    const current = this.#guessHeld(key, holder) ?? (await keys.getEntry(key));
    if (!isHeldBy(holder, current)) return false;
    const value: HeldValue = { holder };
    const { applied } = await writeAsHolder({ holder, version: current.version }, (ifVersion) =>
      execution.run(
        () => keys.put(key, value, { ifVersion, ttlMs }),
        ({ applied }) => applied,
      ),
    );
    return applied;
  }

  /** The local replica's entry, if it is unexpired and names the holder. */
  #guessHeld(key: string, holder: string): StoredEntry | undefined {
    const guess = this.#context.keys.guessEntry?.(key);
    return guess && isHeldBy(holder, guess) ? guess : undefined;
  }
}
