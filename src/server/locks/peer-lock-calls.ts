import { Execution } from '../../base/execution.ts';
import { reached } from '../../base/rare-paths.ts';
import { cleanUp } from '../../locks/clean-up.ts';
import type { RecipeContext } from '../../locks/context.ts';
import type { Timer } from '../../runtime/clock.ts';
import { onAbort } from '../../runtime/on-abort.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import {
  forwardedWaitMsMax,
  type LockRequest,
  lockOperationMsMax,
} from '../protocol/lock-messages.ts';
import { type ReplicaReply, refused } from '../protocol/replica-messages.ts';
import { type CoordinatorKeys, textOf } from './coordinator-keys.ts';
import type { LocalLocks } from './local-locks.ts';
import type { ForwarderComponents } from './lock-forwarder.ts';

type AcquireRequest = Extract<LockRequest, { readonly operation: 'acquire-lock' }>;

/** A forwarded waiter. */
interface Wait {
  readonly sender: string;
  readonly lock: string;
  readonly startMs: number;
  readonly ending: AbortController;
}

const checkEveryMs = 50;

/** Any failure makes the sender run the call itself, so the cause need not travel. */
const declined = refused('not-now');

/**
 * Runs the lock calls that peers forward to this node, and never forwards them again.
 *
 * A lease that is sent to a failed peer blocks the lock for its TTL: the peer may have delivered it to
 * its caller, so this node must not release it. A lease is therefore sent only after the peer has
 * accepted an offer, a message that names the holder ID. The offer travels while the lease is being
 * written, so it adds no latency.
 *
 * If a request of this node for the lock fails or stalls, the call is declined, and the sender continues
 * the wait itself.
 */
export class PeerLockCalls {
  readonly #components: ForwarderComponents;
  readonly #context: RecipeContext;
  readonly #local: LocalLocks;
  readonly #keys: Pick<CoordinatorKeys, 'isStalled'>;
  readonly #waits = new Map<bigint, Wait>();
  #checkTimer: Timer | undefined;

  constructor(
    components: ForwarderComponents,
    context: RecipeContext,
    local: LocalLocks,
    keys: Pick<CoordinatorKeys, 'isStalled'>,
  ) {
    this.#components = components;
    this.#context = context;
    this.#local = local;
    this.#keys = keys;
  }

  handle(
    request: Exclude<LockRequest, { readonly operation: 'offer-lock' }>,
  ): ReplicaReply | Promise<ReplicaReply> {
    const { openWork } = this.#context;
    if (request.operation === 'cancel-acquire') {
      this.#waits.get(request.round)?.ending.abort();
      return { outcome: 'lock', isHeld: false };
    }
    if (openWork.signal.aborted) return declined;
    const replied: Promise<ReplicaReply> =
      request.operation === 'acquire-lock'
        ? this.#acquire(request)
        : this.#local.asHolder(request).then((isHeld) => ({ outcome: 'lock', isHeld }));
    return openWork.add(replied.catch(() => declined));
  }

  async #acquire(request: AcquireRequest): Promise<ReplicaReply> {
    if (!this.#local.quota.allowsForwarding) return declined;
    const { key, round, sender } = request;
    const startMs = this.#components.clock.monotonicMs();
    const ending = new AbortController();
    this.#waits.set(round, { sender, lock: textOf(key), startMs, ending });
    this.#scheduleCheck();
    try {
      return await this.#grant(request, ending);
    } finally {
      this.#waits.delete(round);
    }
  }

  #scheduleCheck(): void {
    this.#checkTimer ??= this.#components.clock.schedule(checkEveryMs, () => {
      this.#checkTimer = undefined;
      for (const wait of this.#waits.values()) if (this.#mustEnd(wait)) wait.ending.abort();
      if (this.#waits.size > 0) this.#scheduleCheck();
    });
  }

  #mustEnd({ sender, lock, startMs }: Wait): boolean {
    const { clock, failures, replicas } = this.#components;
    const isOverdue = clock.monotonicMs() - startMs >= forwardedWaitMsMax;
    if (isOverdue || !failures.isResponsive(sender)) return true;
    const isStalled = this.#keys.isStalled(lock, lockOperationMsMax(replicas.distanceMs(sender)));
    if (isStalled) reached('lock: stalled node returns a waiter');
    return isStalled;
  }

  async #grant(request: AcquireRequest, wait: AbortController): Promise<ReplicaReply> {
    const { key, ttlMs, firstTtlMs, label, waiterId } = request;
    const { signal } = wait;
    const offers = new Map<string, Promise<void>>();
    const { grant, validForMs } = await this.#local.acquire(
      { key, ttlMs, firstTtlMs, label, waiterId, isFair: true, mayWait: true },
      {
        signal,
        execution: new Execution(),
        retryForMs: 0,
        startMs: this.#context.clock.monotonicMs(),
        onAttempt: (holder) => offers.set(holder, this.#offer(request, holder, wait)),
      },
    );
    if (grant === undefined) return declined;
    await offers.get(grant.holder);
    if (!signal.aborted) return { outcome: 'lock', isHeld: false, grant: { ...grant, validForMs } };
    const release = () => this.#local.asHolder({ operation: 'release-lock', key, ttlMs, ...grant });
    await release().catch(() => cleanUp(this.#context, ttlMs, release));
    return declined;
  }

  /** Resolves once the sender has accepted the offer or the wait has ended. A refusal ends the wait. */
  #offer({ sender, round }: AcquireRequest, holder: string, wait: AbortController): Promise<void> {
    return new Promise((resolve) => {
      if (wait.signal.aborted) return resolve();
      const stopListening = onAbort(wait.signal, resolve);
      const offer = { operation: 'offer-lock', round, holder } as const;
      void askReplica(this.#components, sender, offer, 'urgent').then(({ outcome }) => {
        stopListening();
        if (outcome !== 'lock') {
          reached('lock: offer is refused');
          wait.abort();
        }
        resolve();
      });
    });
  }
}
