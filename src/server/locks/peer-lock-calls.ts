import { reached } from '../../base/rare-paths.ts';
import { cleanUp } from '../../locks/clean-up.ts';
import type { RecipeContext } from '../../locks/context.ts';
import { onAbort } from '../../runtime/on-abort.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import { forwardedWaitMsMax, type LockRequest } from '../protocol/lock-messages.ts';
import { type ReplicaReply, refused } from '../protocol/replica-messages.ts';
import type { LocalLocks } from './local-locks.ts';
import type { ForwarderComponents } from './lock-forwarder.ts';

type AcquireRequest = Extract<LockRequest, { readonly operation: 'acquire-lock' }>;

/** Any failure makes the sender run the call itself, so the cause need not travel. */
const declined = refused('not-now');

/**
 * Runs the lock calls that peers forward to this node, and never forwards them again.
 *
 * A lease that is sent to a failed peer blocks the lock for its TTL, because the peer may have
 * delivered it. A lease is therefore sent only after the peer has accepted an offer of it. The offer
 * travels while the lease is being written, so it adds no latency.
 */
export class PeerLockCalls {
  readonly #components: ForwarderComponents;
  readonly #context: RecipeContext;
  readonly #local: LocalLocks;
  readonly #waits = new Map<bigint, AbortController>();

  constructor(components: ForwarderComponents, context: RecipeContext, local: LocalLocks) {
    this.#components = components;
    this.#context = context;
    this.#local = local;
  }

  handle(
    request: Exclude<LockRequest, { readonly operation: 'offer-lock' }>,
  ): ReplicaReply | Promise<ReplicaReply> {
    const { openWork } = this.#context;
    if (request.operation === 'cancel-acquire') {
      this.#waits.get(request.round)?.abort();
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
    const { clock, failures } = this.#components;
    const wait = new AbortController();
    const end = () => wait.abort();
    this.#waits.set(request.round, wait);
    const unwatch = failures.watch(request.sender, end);
    const timer = clock.schedule(forwardedWaitMsMax, end);
    try {
      return await this.#grant(request, wait);
    } finally {
      timer.cancel();
      unwatch();
      this.#waits.delete(request.round);
    }
  }

  async #grant(request: AcquireRequest, wait: AbortController): Promise<ReplicaReply> {
    const { key, ttlMs, label, waiterId } = request;
    const { signal } = wait;
    const offers = new Map<string, Promise<void>>();
    const { grant, validForMs } = await this.#local.acquire(
      { key, ttlMs, label, waiterId, isFair: true, mayWait: true },
      {
        signal,
        startMs: this.#context.clock.monotonicMs(),
        onAttempt: (holder) => offers.set(holder, this.#offer(request, holder, wait)),
      },
    );
    if (grant === undefined) return declined;
    await offers.get(grant.holder);
    if (!signal.aborted) return { outcome: 'lock', isHeld: validForMs !== undefined, grant };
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
