import { asBuffer } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { acquire } from '../../locks/acquire.ts';
import type { RecipeContext, StoredEntry } from '../../locks/context.ts';
import {
  type Grant,
  type HeldValue,
  isHeldBy,
  validityMsOf,
  writeAsHolder,
} from '../../locks/grant.ts';
import { LockContender } from '../../locks/lock-contender.ts';
import type { AcquireQuery, LeaseHandle, Validity } from '../../model/lock-request.ts';
import { OpenWork } from '../../runtime/open-work.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { CoordinatorKeys, type KeyComponents } from './coordinator-keys.ts';
import { WaiterQuota } from './waiter-quota.ts';

/** How long a node without a quorum keeps a waiter, which could be served by another node. */
const unavailableMsMax = 2_000;
/**
 * The longest wait after which a grant states its validity. A caller can be paused at any time during
 * a wait, so after a longer one it must prove with a renewal that the lease has not expired unread.
 */
const promptMsMax = 500;
/**
 * The TTL of a grant that states no validity. Its caller renews before working, so this only bounds
 * how long a grant that was never received blocks the lock. It allows for a slow write, and for a
 * renewal that is retried at another node.
 */
const firstTermMsMax = 5_000;
/** Long enough for the tickets of cancelled waiters to be taken over or removed. */
const stopMsMax = 2_000;

/** Ends the wait of a caller that may not wait. */
const busy = new QuorateError('CANCELLED');

/**
 * Runs the lock protocol for the callers of LockService. It keeps state for waiters only: a holder's
 * state is in its lease, so the holder is unaffected if this node fails.
 */
export class Locks {
  readonly #context: RecipeContext;
  readonly #quota: WaiterQuota;
  #stopped: Promise<void> | undefined;

  constructor(components: NodeContext & KeyComponents) {
    const { clock, memoryBytes, node, random } = components;
    const keys = new CoordinatorKeys(components);
    this.#context = { clock, random, keys, openWork: new OpenWork(), process: node };
    this.#quota = new WaiterQuota(node, memoryBytes);
  }

  /**
   * Waits for a lock. Every call gets a new holder ID: if a retry could adopt the lease of an earlier
   * call, the cleanup of that call would release it.
   *
   * @param onWait called whenever the caller has to wait for a holder.
   * @returns no grant if the lock is busy and the caller may not wait.
   * @throws QuorateError CANCELLED, NODE_NOT_READY, OVERLOADED, or the coordinator's error.
   */
  async acquire(
    { key: keyBytes, mayWait, ...options }: AcquireQuery,
    signal: AbortSignal,
    onWait?: () => void,
  ): Promise<Validity & { readonly grant: Grant | undefined }> {
    const { clock, openWork, process: node } = this.#context;
    const key = textOf(keyBytes);
    const startMs = clock.monotonicMs();
    // Never turns true again, so a lease with a short first term never states a validity.
    const isPrompt = () => clock.monotonicMs() - startMs <= promptMsMax;
    const slot = this.#quota.admit(key);
    const wait = () => {
      onWait?.();
      return slot.wait();
    };
    try {
      const grant = await acquire(this.#context, key, {
        signal,
        retryForMs: unavailableMsMax,
        onHeld: mayWait ? wait : () => busy,
        firstTermMs: () => (isPrompt() ? options.ttlMs : Math.min(options.ttlMs, firstTermMsMax)),
        ...options,
      });
      return { grant, validForMs: isPrompt() ? validityMsOf(options.ttlMs) : undefined };
    } catch (error: unknown) {
      if (error === busy) return { grant: undefined, validForMs: undefined };
      if (!openWork.signal.aborted) throw error;
      throw new QuorateError(
        'NODE_NOT_READY',
        { node, mayHaveApplied: false },
        `${node} is stopping: use another node`,
      );
    } finally {
      slot.release();
    }
  }

  /** Extends a lease unless it has ended. @throws QuorateError */
  renew(lease: LeaseHandle, timeoutMs: number): Promise<Validity> {
    return this.#within(timeoutMs, this.#renew(lease));
  }

  /** @returns false if the lease had already ended. @throws QuorateError */
  release(lease: LeaseHandle, timeoutMs: number): Promise<boolean> {
    const key = textOf(lease.key);
    // Each renewal has changed the version.
    const { version } = this.#guessHeld(key, lease.holder) ?? lease;
    const holding = { holder: lease.holder, version };
    return this.#within(timeoutMs, LockContender.release(this.#context, key, holding));
  }

  /** Ends all waits. Resolves once their tickets and undelivered leases are removed. Idempotent. */
  stop(): Promise<void> {
    const { clock, openWork } = this.#context;
    this.#stopped ??= Promise.resolve(openWork.end(clock, stopMsMax));
    return this.#stopped;
  }

  async #renew({ key: keyBytes, holder, ttlMs }: LeaseHandle): Promise<Validity> {
    const { keys } = this.#context;
    const key = textOf(keyBytes);
    // An expired value still matches its version, so the write alone would revive the lease.
    const current = this.#guessHeld(key, holder) ?? (await keys.getEntry(key));
    if (!isHeldBy(holder, current)) return { validForMs: undefined };
    const value: HeldValue = { holder };
    const { applied } = await writeAsHolder({ holder, version: current.version }, (ifVersion) =>
      keys.put(key, value, { ifVersion, ttlMs }),
    );
    return { validForMs: applied ? validityMsOf(ttlMs) : undefined };
  }

  /** The local replica's entry, if it is unexpired and names the holder. */
  #guessHeld(key: string, holder: string): StoredEntry | undefined {
    const guess = this.#context.keys.guessEntry?.(key);
    return guess && isHeldBy(holder, guess) ? guess : undefined;
  }

  /** Ends a call by its deadline. The work continues, within the timeouts of its own requests. */
  #within<T>(timeoutMs: number, work: Promise<T>): Promise<T> {
    const { clock, openWork } = this.#context;
    return new Promise((resolve, reject) => {
      const timer = clock.schedule(timeoutMs, () =>
        reject(new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: true })),
      );
      void openWork
        .add(work)
        .then(resolve, reject)
        .finally(() => timer.cancel());
    });
  }
}

function textOf(key: Uint8Array): string {
  return asBuffer(key).toString();
}
