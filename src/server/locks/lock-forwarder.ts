import { reached } from '../../base/rare-paths.ts';
import type { RecipeContext } from '../../locks/context.ts';
import { isHeldBy } from '../../locks/grant.ts';
import { LockContender } from '../../locks/lock-contender.ts';
import type { AcquireQuery } from '../../model/lock-request.ts';
import { pause } from '../../runtime/backoff.ts';
import { abortWith, onAbort } from '../../runtime/on-abort.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { FailureDetector } from '../protocol/failure-detector.ts';
import {
  forwardedWaitMsMax,
  type HolderRequest,
  type LockReply,
  type LockRequest,
  lockOperationMsMax,
} from '../protocol/lock-messages.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import { failedReply, type ReplicaReply, refused } from '../protocol/replica-messages.ts';
import { textOf } from './coordinator-keys.ts';
import type { LockRouter } from './lock-router.ts';
import type { WaiterQuota } from './waiter-quota.ts';

/** The parts of the engine that a {@link LockForwarder} uses. */
export interface ForwarderComponents extends NodeContext {
  readonly coordinator: Pick<Coordinator, 'completePaxosRound'>;
  readonly replicas: ReplicaDirectory;
  readonly failures: FailureDetector;
}

/** The pauses before each search for an undelivered lease. Together they outlast the peer's write. */
const revokeDelaysMs = [0, 250, 750, 1_500];
/** Time for the peer to release the lease of a cancelled waiter. */
const peerCleanupMs = 250;
/** Time for the reply that ends the longest wait. */
const replyMsMax = 2_000;

/**
 * Sends lock calls to a peer's PeerLockCalls, and gives up as soon as the peer stops responding or
 * proves slow.
 *
 * The peer may fail after it has written a lease (the lock's key, with a holder ID and a TTL) and before
 * it replies. While it writes a lease, it therefore sends this node an offer that names the holder ID. If
 * no grant follows, this node revokes the offered leases, which is safe because no caller has received
 * them. They would otherwise block the lock until they expire.
 */
export class LockForwarder {
  readonly #components: ForwarderComponents;
  readonly #context: RecipeContext;
  readonly #quota: WaiterQuota;
  readonly #router: LockRouter;
  /** For each call that awaits its reply: the holder IDs offered to it, and its cancellation. */
  readonly #offers = new Map<
    bigint,
    { readonly offered: string[]; readonly signal: AbortSignal }
  >();

  constructor(
    components: ForwarderComponents,
    context: RecipeContext,
    quota: WaiterQuota,
    router: LockRouter,
  ) {
    this.#components = components;
    this.#context = context;
    this.#quota = quota;
    this.#router = router;
  }

  /** @returns `undefined` if the call was cancelled, or must continue on this node. */
  acquire(node: string, query: AcquireQuery, signal: AbortSignal): Promise<LockReply | undefined> {
    reached('lock: waiter is forwarded');
    const { clock, openWork, process: sender, random } = this.#context;
    const { key, ttlMs, firstTtlMs, label, waiterId } = query;
    const round = random.uint64();
    const ending = new AbortController();
    if (signal.aborted || openWork.signal.aborted) return Promise.resolve(undefined);
    const slot = this.#quota.admit(textOf(key));
    const stopListening = abortWith(ending, [signal, openWork.signal]);
    const offered: string[] = [];
    this.#offers.set(round, { offered, signal: ending.signal });
    return new Promise<LockReply | undefined>((resolve) => {
      onAbort(ending.signal, () => {
        void askReplica(this.#components, node, { operation: 'cancel-acquire', round }, 'urgent');
        resolve(undefined);
      });
      const call = { sender, round, key, ttlMs, firstTtlMs, label, waiterId };
      const timeoutMs = forwardedWaitMsMax + replyMsMax;
      const revokeGrant = (reply: ReplicaReply) =>
        this.#revoke(key, reply.outcome === 'lock' && reply.grant ? [reply.grant.holder] : []);
      const revokeCancelled = (reply: ReplicaReply) =>
        reply.outcome === 'lock' ? revokeGrant(reply) : this.#revokeIfStuck(key, offered);
      const onLate = (reply: ReplicaReply) => void openWork.add(revokeGrant(reply));
      const sentMs = clock.monotonicMs();
      const replied = this.#send(node, { operation: 'acquire-lock', ...call }, timeoutMs, onLate);
      const settle = async (reply: ReplicaReply): Promise<void> => {
        stopListening();
        slot.release();
        this.#offers.delete(round);
        if (reply.outcome === 'unknown') {
          // The abort listener cancels the wait at the peer, and resolves the call with `undefined`.
          ending.abort();
          return this.#revoke(key, offered);
        }
        if (ending.signal.aborted) return revokeCancelled(reply);
        if (reply.outcome === 'lock') return resolve(reply);
        if (clock.monotonicMs() - sentMs < forwardedWaitMsMax) this.#router.avoid(node);
        resolve(undefined);
        // A peer with a stalled disk cannot release a lease that the other replicas have accepted.
        return this.#revoke(key, offered);
      };
      // A stopping node waits only for the work that is open now, so this includes the revocation.
      void openWork.add(replied.then(settle));
    });
  }

  /** Forwards a renewal or a release. @returns `undefined` if it must also run on this node. */
  async ask(node: string, request: HolderRequest): Promise<LockReply | undefined> {
    const timeoutMs = lockOperationMsMax(this.#components.replicas.distanceMs(node));
    const reply = await this.#send(node, request, timeoutMs);
    if (reply.outcome === 'lock') return reply;
    this.#router.avoid(node);
    return undefined;
  }

  acceptOffer(round: bigint, holder: string): ReplicaReply {
    const call = this.#offers.get(round);
    // The peer is already writing this lease, so even a refused one may have to be revoked.
    call?.offered.push(holder);
    if (call === undefined || call.signal.aborted) return refused('not-now');
    return { outcome: 'lock', isHeld: false };
  }

  /** @param onLate receives the reply if it arrives after the peer was given up. */
  #send(
    node: string,
    request: LockRequest,
    timeoutMs: number,
    onLate?: (reply: ReplicaReply) => void,
  ): Promise<ReplicaReply> {
    const { clock, replicas } = this.#components;
    return new Promise((resolve) => {
      let onReply = (reply: ReplicaReply): void => {
        if (reply.outcome !== 'lock') reached('lock: forwarded call falls back');
        onReply = (late) => onLate?.(late);
        unwatch();
        timer.cancel();
        resolve(reply);
      };
      const giveUp = () => onReply(failedReply);
      const unwatch = this.#router.failures.watch(node, giveUp);
      const timer = clock.schedule(timeoutMs, giveUp);
      const deadlineMs = clock.monotonicMs() + timeoutMs + replyMsMax;
      replicas.clientOf(node).send(request, deadlineMs, (reply) => onReply(reply));
    });
  }

  /**
   * The peer releases the lease of a cancelled waiter, unless it fails first. A revocation would preempt
   * the peer's ballot, so it is skipped if the lock keeps changing hands. Never rejects.
   */
  async #revokeIfStuck(key: Uint8Array, holders: readonly string[]): Promise<void> {
    if (holders.length === 0) return;
    const { keys, openWork } = this.#context;
    const read = () => keys.getEntry(textOf(key)).catch(() => undefined);
    const before = await read();
    await pause(this.#context, peerCleanupMs, openWork.signal);
    const after = await read();
    const hasChanged = before && after && before.version !== after.version;
    if (hasChanged && !holders.some((holder) => isHeldBy(holder, after))) return;
    await this.#revoke(key, holders);
  }

  /** Releases the lock if one of these holders has it or is about to. Never rejects. */
  async #revoke(key: Uint8Array, holders: readonly string[]): Promise<void> {
    if (holders.length === 0) return;
    const { keys, openWork } = this.#context;
    const name = textOf(key);
    const tryOnce = async (): Promise<boolean> => {
      // The peer's write may be accepted but not committed, and a read alone would miss it.
      await this.#components.coordinator.completePaxosRound(key);
      const current = await keys.getEntry(name);
      const holder = holders.find((each) => isHeldBy(each, current));
      if (holder === undefined) return false;
      reached('lock: undelivered grant is revoked');
      await LockContender.release(this.#context, name, { holder, version: current.version });
      return true;
    };
    for (const delayMs of revokeDelaysMs) {
      await pause(this.#context, delayMs, openWork.signal);
      if (await tryOnce().catch(() => false)) return;
    }
  }
}
