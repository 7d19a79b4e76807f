import { assert } from '../../base/assert.ts';
import { requestLifeMsMax } from '../../base/limits.ts';
import { reached } from '../../base/rare-paths.ts';
import { intersectingCount } from '../../model/consistency-level.ts';
import type { Token } from '../../model/partitioner.ts';
import type { Ring, RingCertainty, RingKeeper } from '../../model/ring.ts';
import { noTokens, TokenSet } from '../../model/token-set.ts';
import { laterClock } from '../../model/version.ts';
import { BackgroundTask } from '../process/background-task.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import { GcThresholds, noThresholds } from '../protocol/gc-thresholds.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { DirtyTokenSink, ReplicaDirectory } from '../protocol/ports.ts';
import type { RangeStreamer } from '../repair/range-streamer.ts';
import { copiersOf } from '../ring/ring-change.ts';
import type { OutcomeCache } from '../storage/records/outcome-cache.ts';
import type { PromisedBallots } from '../storage/records/promised-ballots.ts';
import type { Storage } from '../storage/records/storage.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import { type BootstrapStates, enteredAt } from './bootstrap-states.ts';
import {
  abandonCorruptKeys,
  keySlices,
  RangeHandoff,
  removeKeys,
  removeProposals,
} from './range-handoff.ts';

/** Dependencies of {@link Bootstrap}. */
export interface BootstrapContext extends NodeContext {
  readonly ring: RingKeeper & RingCertainty;
  readonly storage: Storage;
  readonly gcThresholds: GcThresholdStore;
  readonly promises: PromisedBallots;
  readonly outcomes: OutcomeCache;
  readonly bootstrapStates: BootstrapStates;
  readonly backlog: { readonly dirty: DirtyTokenSink };
}

/** Passed to `start` rather than the constructor, because they depend on the bootstrap state. */
interface LateDependencies {
  readonly replicas: ReplicaDirectory;
  readonly streamer: Pick<RangeStreamer, 'copyFrom' | 'copyProposals'>;
}

/** What a source reported after it was streamed. */
interface FinishedStream {
  /** Upper bound on the ballots that it has promised. */
  readonly promised: bigint;
  readonly thresholds: GcThresholds;
}

const retryEveryMs = 500;

/**
 * Makes this node a replica of newly assigned tokens. While a token moves it is "joint": a quorum needs
 * majorities of both its old and its new replicas. Tombstones below a token's GC threshold count as
 * collected. Its closed timestamp, which is at least as high, is the clock below which replicas refuse
 * records that they do not already hold. There are three steps:
 *
 * 1. **Delete** any local data for them. The node may have been a replica before and missed any
 *    number of writes and deletes since.
 * 2. **Learn the closed timestamps** of at least half of the old replicas, so that a delayed
 *    message cannot resurrect a collected key. Requests for the tokens wait until this is done.
 * 3. **Stream** accepted proposals and records from all old replicas. Adopt their GC thresholds
 *    last, because a threshold asserts that nothing below it is missing. If the operator has
 *    declared some replicas lost, at least half must remain. Data that only the lost replicas hold
 *    was written at ONE, and repair recovers it if they return before the GC threshold passes it.
 *
 * After step 2 the node serves reads and writes like any replica. It may report keys as absent,
 * which is safe because every joint quorum includes a majority of the old replicas. A source
 * refuses to stream until it knows that the token is joint. Every write completed before that is
 * therefore in at least one stream, and every later write is also sent to this node.
 *
 * When a token's preference list shrinks, each replica that stays runs step 3 alone, keeping its
 * data. It does not persist that it has finished, and streams the token again after a restart.
 */
export class Bootstrap {
  readonly #context: BootstrapContext;
  readonly #task: BackgroundTask;
  /** Tokens that have not completed step 2, and whose requests must wait. */
  #blocked = noTokens;
  /** The requests that wait for blocked tokens, oldest first. */
  readonly #waiters: { readonly sinceMs: number; resolve(shouldRetry: boolean): void }[] = [];
  /** By token, the epoch (`changedAt`) of the replica lists under which this node last streamed it. */
  readonly #streamedAt = new Map<Token, number>();
  /** The sources that have been streamed under one ring, so that a retry skips them. */
  #streams: { readonly ring: Ring; readonly finished: Map<string, FinishedStream> } | undefined;
  #hasRingChanged = false;
  #dependencies: (LateDependencies & { readonly handoff: RangeHandoff }) | undefined;

  constructor(context: BootstrapContext) {
    this.#context = context;
    this.#task = new BackgroundTask(context, {
      name: 'bootstrap or handoff',
      step: () => this.#step(),
      delayMs: () => this.#delayMs(),
    });
    context.ring.onChange(() => this.#onRingChange());
    this.#onRingChange();
  }

  start(dependencies: LateDependencies): void {
    const handoff = new RangeHandoff({ ...this.#context, ...dependencies, pause: this.#task });
    this.#dependencies = { ...dependencies, handoff };
    this.#task.start();
  }

  /**
   * Waits for the current step; bootstrap resumes after a restart. This releases the blocked
   * requests, so the replica must already be rejecting all requests.
   */
  async stop(): Promise<void> {
    await this.#task.stop();
    this.#blocked = noTokens;
    this.#unblock();
  }

  /** Whether requests for any token are blocked. */
  get hasBlockedTokens(): boolean {
    return this.#blocked !== noTokens;
  }

  /**
   * Waits for blocked tokens. They can stay blocked for as long as a peer is down, so the wait is
   * bounded to keep requests from filling the memory.
   *
   * @returns whether to retry the request instead of refusing it; `undefined` if no token is blocked.
   */
  opening(tokens: readonly Token[]): Promise<boolean> | undefined {
    const { clock, ring } = this.#context;
    if (!tokens.some((token) => this.#blocked.has(token))) return undefined;
    if (ring.isUncertain) return Promise.resolve(false);
    // The current step may be a stream that takes hours.
    this.#expireWaiters();
    return new Promise((resolve) => this.#waiters.push({ sinceMs: clock.monotonicMs(), resolve }));
  }

  #unblock(): void {
    for (const { resolve } of this.#waiters.splice(0)) resolve(true);
  }

  /** Ends the wait of requests whose deadline has certainly passed. */
  #expireWaiters(): void {
    const cutoffMs = this.#context.clock.monotonicMs() - requestLifeMsMax;
    const firstLive = this.#waiters.findIndex(({ sinceMs }) => sinceMs >= cutoffMs);
    const count = firstLive === -1 ? this.#waiters.length : firstLive;
    for (const { resolve } of this.#waiters.splice(0, count)) resolve(false);
  }

  /** Whether this node has all writes to a token from before it became a replica. */
  isBootstrapped(token: Token): boolean {
    const { node, ring, bootstrapStates } = this.#context;
    const bootstrapState = bootstrapStates.of(token);
    return (
      bootstrapState?.isBootstrapped === true &&
      bootstrapState.enteredAt === enteredAt(ring.current, node, token)
    );
  }

  /** Whether this node has no records of any token. */
  get isEmpty(): boolean {
    return this.#context.bootstrapStates.tokens.length === 0;
  }

  /** The tokens that this node replicates and does not have to stream. */
  bootstrappedTokens(): TokenSet {
    const { node, ring } = this.#context;
    return ring.current.tokensHeld(node).without(TokenSet.of(this.#incompleteTokens()));
  }

  /** Blocks new tokens synchronously with the ring change, before a request can reach them. */
  #onRingChange(): void {
    const { node, ring, bootstrapStates } = this.#context;
    const held = ring.current.tokensHeld(node).tokens();
    const isNew = (token: Token) =>
      bootstrapStates.of(token)?.enteredAt !== enteredAt(ring.current, node, token);
    const blocked = TokenSet.of(held.filter(isNew));
    this.#unblock();
    this.#blocked = blocked.isEmpty ? noTokens : blocked;
    this.#hasRingChanged = true;
    this.#task.reschedule();
  }

  #delayMs(): number | undefined {
    const handoff = this.#dependencies?.handoff;
    if (handoff === undefined) return undefined;
    if (this.#incompleteTokens().length === 0 && !handoff.isPending) return undefined;
    return this.#hasRingChanged ? 0 : retryEveryMs;
  }

  /** Bootstrap and handoff run sequentially, so that handoff cannot delete freshly streamed data. */
  async #step(): Promise<void> {
    const dependencies = this.#dependencies;
    assert(dependencies !== undefined, 'bootstrap runs only after its start');
    this.#hasRingChanged = false;
    this.#expireWaiters();
    // An obsolete ring may name former replicas, which have missed deletes.
    if (this.#context.ring.isUncertain) return;
    if (this.#blocked !== noTokens) await this.#prepare(dependencies, this.#blocked);
    await this.#copy(dependencies, this.#incompleteTokens());
    await dependencies.handoff.delete();
  }

  #incompleteTokens(): readonly Token[] {
    const { node, ring } = this.#context;
    const held = ring.current.tokensHeld(node).tokens();
    return held.filter((token) => {
      const place = ring.current.placeOf(token);
      const mustStream = copiersOf(place).includes(node) && place.replicas.includes(node);
      return (
        !this.isBootstrapped(token) ||
        (mustStream && this.#streamedAt.get(token) !== place.changedAt)
      );
    });
  }

  /** Steps 1 and 2. The tokens stay blocked for a retry if too few replicas respond or the ring changes. */
  async #prepare(dependencies: LateDependencies, tokens: TokenSet): Promise<void> {
    const { gcThresholds, node, bootstrapStates } = this.#context;
    const ring = this.#context.ring.current;
    const list = tokens.tokens();
    assert(
      !list.some((token) => this.isBootstrapped(token)),
      'bootstrap never clears a complete token',
    );
    await this.#clear(TokenSet.of(list.filter((token) => bootstrapStates.of(token) !== undefined)));
    if (this.#task.isStopped) return;
    const closed = await this.#readClosedTimestamps(dependencies, list);
    if (closed === undefined || this.#context.ring.current !== ring) return;
    await gcThresholds.begin(list, (token) => closed.of(token));
    await bootstrapStates.set(list, (token) => {
      return { enteredAt: enteredAt(ring, node, token), isBootstrapped: false };
    });
    if (this.#context.ring.current !== ring) return;
    this.#blocked = noTokens;
    this.#unblock();
  }

  /** Deletes all local data of some tokens. */
  async #clear(tokens: TokenSet): Promise<void> {
    if (tokens.isEmpty) return;
    reached('ring: bootstrap clears stale data');
    const { storage } = this.#context;
    const { partitioner } = this.#context.ring.current;
    const isCleared = (key: Uint8Array) => tokens.has(partitioner.tokenOf(key));
    await abandonCorruptKeys(storage, isCleared);
    // Minimal throttling, because requests for these tokens are waiting.
    for await (const { keys } of keySlices({ ...this.#context, pause: this.#task }, 1)) {
      await removeKeys(storage, keys.filter(isCleared));
    }
    await removeProposals(storage, isCleared);
  }

  /** The highest closed timestamps among the old replicas, if at least half of them respond. */
  async #readClosedTimestamps(
    { replicas }: LateDependencies,
    tokens: readonly Token[],
  ): Promise<GcThresholds | undefined> {
    const ring = this.#context.ring.current;
    const sources = this.#sources(tokens);
    const request = { operation: 'read-closed-timestamps', epoch: ring.epoch } as const;
    const responders = new Set<string>();
    let closed = noThresholds;
    let pending = sources.size;
    const isKnown = () => tokens.every((token) => this.#intersectsQuorums(token, responders));
    // Resolve as early as possible, so that an unresponsive replica does not delay blocked
    // requests.
    await new Promise<void>((resolve) => {
      if (pending === 0) resolve();
      for (const source of sources.keys()) {
        void askReplica({ ...this.#context, replicas }, source, request).then((reply) => {
          pending--;
          if (reply.outcome === 'thresholds') {
            responders.add(source);
            closed = closed.latest(GcThresholds.fromBytes(reply.thresholds));
          }
          if (pending === 0 || isKnown()) resolve();
        });
      }
    });
    return isKnown() ? closed : undefined;
  }

  /**
   * Whether `nodes` includes a member of every majority of a token's old replicas, or all except this
   * node. This node counts too if it has the token's data. Waiting for a majority of an even number
   * could deadlock, because a replica that is rebuilding may be waiting for this node.
   */
  #intersectsQuorums(token: Token, nodes: ReadonlySet<string>): boolean {
    const { node, ring } = this.#context;
    const { replicas } = ring.current.placeOf(token);
    const others = replicas.filter((other) => other !== node);
    const count = others.filter((other) => nodes.has(other)).length;
    const required = intersectingCount(replicas.length) - (this.isBootstrapped(token) ? 1 : 0);
    return count >= Math.min(others.length, required);
  }

  /** The old replicas, each with the tokens that can be copied from it. */
  #sources(tokens: readonly Token[]): ReadonlyMap<string, readonly Token[]> {
    const { node, ring } = this.#context;
    const sources = new Map<string, Token[]>();
    for (const token of tokens) {
      for (const source of ring.current.placeOf(token).replicas) {
        if (source === node) continue;
        const shared = sources.get(source);
        if (shared === undefined) sources.set(source, [token]);
        else shared.push(token);
      }
    }
    return sources;
  }

  /**
   * Step 3. Completes no token until every source that is not declared lost (`without`) has been streamed;
   * the background task retries. A token whose replicas changed during the streams stays incomplete.
   */
  async #copy(dependencies: LateDependencies, tokens: readonly Token[]): Promise<void> {
    const { gcThresholds, backlog, logger, node, outcomes, promises, bootstrapStates } =
      this.#context;
    const ring = this.#context.ring.current;
    if (this.#blocked !== noTokens || tokens.length === 0) return;
    const without = ring.change?.without ?? [];
    if (this.#streams?.ring !== ring) this.#streams = { ring, finished: new Map() };
    const { finished } = this.#streams;
    const sources = [...this.#sources(tokens)].filter(([source]) => !without.includes(source));
    for (const [source, shared] of sources) {
      if (finished.has(source)) continue;
      const stream = await this.#copyFrom(dependencies, source, TokenSet.of(shared), ring.epoch);
      if (stream !== undefined) finished.set(source, stream);
      if (this.#task.isStopped) return;
    }
    if (sources.some(([source]) => !finished.has(source))) return;
    const copied = new Set(finished.keys());
    if (!tokens.every((token) => this.#intersectsQuorums(token, copied))) return;
    const streams = [...finished.values()];
    const promised = streams.map((stream) => stream.promised).reduce(laterClock, 0n);
    const highest = streams.reduce((all, { thresholds }) => all.latest(thresholds), noThresholds);
    const now = this.#context.ring.current;
    const isSame = (token: Token) =>
      now.placeOf(token).changedAt === ring.placeOf(token).changedAt && now.holds(node, token);
    // Inherit the sources' Paxos promises, and treat the outcomes of earlier ballots as unknown.
    outcomes.forget(promised);
    await promises.raiseAll(promised);
    const done = tokens.filter(isSame);
    if (done.some((token) => this.isBootstrapped(token)))
      reached('ring: remaining replica streams');
    const hasLostSource = (token: Token) =>
      ring.placeOf(token).replicas.some((source) => without.includes(source));
    await backlog.dirty.mark(node, TokenSet.of(done.filter(hasLostSource)));
    await gcThresholds.raise(done, (token) => highest.of(token));
    await bootstrapStates.set(done, (token) => {
      return { enteredAt: enteredAt(ring, node, token), isBootstrapped: true };
    });
    for (const token of done) this.#streamedAt.set(token, ring.placeOf(token).changedAt);
    logger.info('bootstrap of tokens complete', { tokens: done.length });
  }

  /** Streams some tokens from one old replica; `undefined` on failure. */
  async #copyFrom(
    { streamer, replicas }: LateDependencies,
    source: string,
    tokens: TokenSet,
    epoch: number,
  ): Promise<FinishedStream | undefined> {
    // Copy proposals before records, or a proposal applied between the two steps would be missed.
    const promised = await streamer.copyProposals(source, tokens, epoch);
    if (promised === undefined || !(await streamer.copyFrom(source, tokens, { epoch })))
      return undefined;
    const context = { ...this.#context, replicas };
    const reply = await askReplica(context, source, { operation: 'read-gc-thresholds' });
    if (reply.outcome !== 'thresholds') return undefined;
    return { promised, thresholds: GcThresholds.fromBytes(reply.thresholds) };
  }
}
