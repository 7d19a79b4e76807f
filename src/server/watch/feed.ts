import { bytesToMapKey, mapKeyToBytes } from '../../base/bytes.ts';
import type { KeyRange } from '../../model/key-range.ts';
import type { PackedRecord } from '../../model/packed-records.ts';
import { tokensIn } from '../../model/partitioner.ts';
import type { KeyedResult } from '../../model/range-request.ts';
import { TokenSet } from '../../model/token-set.ts';
import { compareVersions } from '../../model/version.ts';
import type { Timer } from '../../runtime/clock.ts';
import { type Deadline, Deadlines } from '../../runtime/deadlines.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import { hadExpired } from '../coordinator/plan/expiry.ts';
import { quorumsOf } from '../coordinator/plan/replica-plan.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { ClockMonitor } from '../protocol/clock-monitor.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import { isMet, type Quorum } from '../protocol/quorum-tally.ts';
import { FeedCore, type Generations, type Reading, type Settled } from './feed-core.ts';
import { RecentExpiries } from './recent-expiries.ts';
import { ReplicaFollower } from './replica-follower.ts';
import type { WatchPosition } from './watch-position.ts';

/** The dependencies of a {@link Feed}. */
export interface FeedContext extends NodeContext {
  readonly clockMonitor: ClockMonitor;
  readonly replicas: ReplicaDirectory;
  readonly coordinator: Pick<Coordinator, 'get' | 'list'>;
  /** Receives each change with the generations of the watchers to notify. */
  readonly onChange: (change: KeyedResult, audience: Generations) => void;
}

const readMsMax = 2_000;
const concurrentReadsMax = 64;
/**
 * How long to wait for a majority to report a version before reading at QUORUM. An acknowledged
 * write never needs that read, which would only add load to slow nodes.
 */
const agreeMs = 100;
/** The same wait during the initial listing, which replicas complete at different speeds. */
const listMs = 200;
const dispatchIntervalMs = 10;
const expiryStepMs = 10;
/** Upper bound on the delay of an expiry event, by any node's clock. */
const expiryDelayMsMax = 5_000;
/** Timers cannot wait for years. */
const expiryWaitMsMax = 60 * 60 * 1_000;
/** The requester recorded for reads that an expiry triggers. */
const expiry = 'expiry';

/**
 * The change feed of one key range. A ReplicaFollower polls each replica, and the feed reads the
 * reported keys as FeedCore directs.
 *
 * The feed's position combines those of all followers. Every write before it has been emitted, or
 * was overwritten by a write that has.
 */
export class Feed {
  readonly #context: FeedContext;
  readonly #range: KeyRange;
  readonly #core: FeedCore;
  /** The tokens that the range covers. */
  readonly #tokens: TokenSet;
  readonly #followers = new Map<string, ReplicaFollower>();
  /** The distinct quorums of those tokens. */
  #quorums: readonly Quorum[] = [];
  readonly #expiries = new Map<string, Deadline<string>>();
  readonly #deadlines: Deadlines<string>;
  readonly #expired = new RecentExpiries();
  readonly #running = new Set<Promise<void>>();
  #reads = 0;
  /** Whether the last read has failed. */
  #hasFailed = false;
  /** Whether an immediate dispatch is scheduled. */
  #isDispatchDue = false;
  #dispatchTimer: Timer | undefined;
  #waiting: { readonly condition: () => boolean; readonly resolve: () => void }[] = [];
  #isEnded = false;

  constructor(context: FeedContext, range: KeyRange) {
    const { clock, ring } = context;
    const { partitioner } = ring.current;
    this.#context = context;
    this.#range = range;
    this.#tokens = TokenSet.of(tokensIn(partitioner, range));
    this.#core = new FeedCore((mapKey) =>
      quorumsOf(ring.current, partitioner.tokenOf(mapKeyToBytes(mapKey)), 'QUORUM'),
    );
    this.#deadlines = new Deadlines(clock, expiryStepMs, (mapKey) => {
      this.#core.want(expiry, mapKey, clock.monotonicMs());
      this.#scheduleDispatch();
    });
    this.followRing();
  }

  /** Follows the replicas of the current ring, and no others. */
  followRing(): void {
    const ring = this.#context.ring.current;
    const quorums = this.#tokens.tokens().flatMap((token) => quorumsOf(ring, token, 'QUORUM'));
    this.#quorums = [...new Map(quorums.map((quorum) => [quorum.nodes.join(), quorum])).values()];
    const nodes = new Set(this.#quorums.flatMap((quorum) => quorum.nodes));
    for (const node of this.#followers.keys()) if (!nodes.has(node)) this.#followers.delete(node);
    for (const node of nodes) if (!this.#followers.has(node)) this.#follow(node);
    this.#onProgress();
  }

  #follow(node: string): void {
    const follower: ReplicaFollower = new ReplicaFollower(
      {
        ...this.#context,
        range: this.#range,
        tokens: this.#tokens,
        core: this.#core,
        until: (condition) => this.until(condition),
        hasEnded: () => this.#isEnded || this.#followers.get(node) !== follower,
        onProgress: () => this.#onProgress(),
      },
      node,
    );
    this.#followers.set(node, follower);
    const running = follower.run().finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  /**
   * The position up to which all changes are settled. Omits replicas that are not yet synchronized.
   */
  get position(): WatchPosition {
    const timeMs = Math.max(0, this.#context.clock.realtimeMs() - expiryDelayMsMax);
    const places = [...this.#followers.values()].flatMap(({ node, position }) =>
      position === undefined ? [] : [[node, position] as const],
    );
    return { places: new Map(places), timeMs };
  }

  /** The number of live keys tracked. */
  get keys(): number {
    return this.#core.keys;
  }

  /** The replicas whose corrupt records prevent the feed from starting. */
  get blockingReplicas(): readonly string[] {
    const isBlocked = (node: string) => this.#followers.get(node)?.isBlocked === true;
    if (this.isFollowing || this.hasMajorities((node) => !isBlocked(node))) return [];
    return [...this.#followers.keys()].filter(isBlocked);
  }

  /** Whether no key is pending. */
  get isIdle(): boolean {
    return this.#core.isIdle;
  }

  /** Whether keys are pending and reads are failing. */
  get isStalled(): boolean {
    return this.#hasFailed && !this.#core.isIdle;
  }

  /** Whether enough replicas are synchronized to observe every future change. */
  get isFollowing(): boolean {
    return this.hasMajorities((node) => this.#followers.get(node)?.position !== undefined);
  }

  /** Whether a majority of every key's replicas satisfies the condition. */
  hasMajorities(condition: (node: string) => boolean): boolean {
    return isMet(this.#quorums, condition);
  }

  /** Begins a generation of watchers. */
  join(): number {
    return this.#core.join();
  }

  /**
   * Rereads, for a resuming watcher, the keys that changed or expired since a position.
   *
   * @param watcher the watcher's generation.
   * @returns `false` if too little history remains to find all of them.
   */
  async catchUp(watcher: number, { places, timeMs }: WatchPosition): Promise<boolean> {
    const expired = this.#expired.since(timeMs);
    if (places.size === 0 || expired === undefined) return false;
    const nowMs = this.#context.clock.monotonicMs();
    for (const mapKey of expired) this.#core.want(watcher, mapKey, nowMs);
    const caughtUp = new Set<string>();
    let asked = 0;
    for (const follower of this.#followers.values()) {
      const since = places.get(follower.node);
      if (since === undefined) continue;
      asked++;
      const checks = [follower.catchUp(watcher, since), follower.retainsExpiriesSince(timeMs)];
      void Promise.all(checks).then((results) => {
        asked--;
        if (results.every(Boolean)) caughtUp.add(follower.node);
        this.#onProgress();
      });
    }
    const isCaughtUp = () => this.hasMajorities((node) => caughtUp.has(node));
    await this.until(() => asked === 0 || isCaughtUp());
    await this.settled(watcher);
    return isCaughtUp();
  }

  /**
   * Reconciles a page of a watcher's initial listing with the feed's state.
   *
   * @param watcher the watcher's generation, which started before the listing.
   * @returns the records to send to this watcher only.
   */
  reportListed(watcher: number, listed: readonly PackedRecord[]): readonly KeyedResult[] {
    const nowMs = this.#context.clock.monotonicMs();
    const changes = listed.map(({ key, record, expireTimeMs }) => ({ key, record, expireTimeMs }));
    const unchanged = changes.filter((change) => {
      const { version } = change.record;
      const mapKey = bytesToMapKey(change.key);
      const order = this.#core.compare(mapKey, version);
      // The key has changed since, and the watcher may have joined too late for that event.
      if (order < 0) this.#core.want(watcher, mapKey, nowMs);
      else if (order > 0) this.#settle({ mapKey, generation: watcher, version }, change, nowMs);
      return order === 0;
    });
    // Followers may be waiting for the keys just settled.
    this.#onProgress();
    return unchanged;
  }

  /** Resolves when the watcher has no pending keys. */
  settled(watcher: number): Promise<void> {
    this.#scheduleDispatch();
    return this.until(() => this.#core.isSettled(watcher));
  }

  /** Settles when a condition holds, or when the feed has ended. */
  until(condition: () => boolean): Promise<void> {
    if (this.#isEnded || condition()) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push({ condition, resolve }));
  }

  /** Stops the feed. Resolves when the followers' outstanding long polls have returned. */
  async end(): Promise<void> {
    this.#isEnded = true;
    for (const deadline of this.#expiries.values()) this.#deadlines.remove(deadline);
    this.#onProgress();
    await Promise.all(this.#running);
  }

  /** Wakes the waiters after a key was reported or settled. */
  #onProgress(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const one of waiting) {
      if (this.#isEnded || one.condition()) one.resolve();
      else this.#waiting.push(one);
    }
    this.#scheduleDispatch();
  }

  #scheduleDispatch(): void {
    if (this.#isDispatchDue || this.#isEnded || this.#core.isIdle) return;
    this.#isDispatchDue = true;
    this.#dispatchTimer?.cancel();
    this.#dispatchTimer = this.#context.clock.schedule(0, () => {
      this.#isDispatchDue = false;
      this.#dispatchReads();
    });
  }

  #dispatchReads(): void {
    if (this.#isEnded) return;
    const nowMs = this.#context.clock.monotonicMs();
    const waitMs = this.#core.generation === 0 ? listMs : agreeMs;
    for (const reading of this.#core.take(concurrentReadsMax - this.#reads, nowMs, waitMs)) {
      this.#reads++;
      void this.#read(reading).then(() => {
        this.#reads--;
        this.#onProgress();
      });
    }
    // Some keys are still waiting for a majority or a backoff.
    if (!this.#isDispatchDue && !this.#core.isIdle) {
      this.#dispatchTimer = this.#context.clock.schedule(dispatchIntervalMs, () =>
        this.#dispatchReads(),
      );
    }
  }

  async #read(reading: Reading): Promise<void> {
    const { mapKey } = reading;
    const key = mapKeyToBytes(mapKey);
    const change =
      this.#fromOutline(key, reading) ??
      (await this.#fetch(key, reading)) ??
      (await this.#readQuorum(key, reading));
    const nowMs = this.#context.clock.monotonicMs();
    this.#hasFailed = change === undefined;
    if (change === undefined) this.#core.retry(mapKey, nowMs);
    else this.#settle(reading, change, nowMs);
  }

  #settle(read: Settled, change: KeyedResult, nowMs: number): void {
    const { mapKey } = read;
    const { record, expireTimeMs } = change;
    const found = { version: record?.version, isPresent: record?.value !== undefined };
    const audience = this.#core.settle(read, found, nowMs);
    this.#expireLater(mapKey, found.isPresent ? expireTimeMs : undefined);
    if (!found.isPresent && expireTimeMs !== undefined) {
      this.#expired.note(mapKey, expireTimeMs, this.#context.clock.realtimeMs());
    }
    if (audience !== undefined) this.#context.onChange(change, audience);
  }

  /** Before the first watcher joins, values are not needed, so a listed record suffices. */
  #fromOutline(
    key: Uint8Array,
    { generation, isAgreed, outline }: Reading,
  ): KeyedResult | undefined {
    if (generation > 0 || !isAgreed || outline === undefined) return undefined;
    const { expireTimeMs, isDropped } = outline.value ?? {};
    const nowMs = this.#context.clock.monotonicMs();
    const isGone =
      isDropped ?? (expireTimeMs && hadExpired(this.#context, outline, nowMs)) === true;
    return { key, record: isGone ? { ...outline, value: undefined } : outline, expireTimeMs };
  }

  /** Reads an agreed version from one replica; `undefined` if a QUORUM read is needed. */
  async #fetch(key: Uint8Array, reading: Reading): Promise<KeyedResult | undefined> {
    const { node } = this.#context;
    const { holders, isAgreed, version } = reading;
    const holder = holders.includes(node) ? node : holders[0];
    if (!isAgreed || holder === undefined) return undefined;
    const request = { operation: 'read-value', key } as const;
    const reply = await askReplica(this.#context, holder, request, 'urgent', readMsMax);
    const record = reply.outcome === 'ok' ? reply.record : undefined;
    // Values with a TTL go through the coordinator, which evaluates expiry.
    const isPlain = record !== undefined && record.value?.expireTimeMs === undefined;
    const isSame = isPlain && compareVersions(record.version, version) === 0;
    return isSame ? { key, record, expireTimeMs: undefined } : undefined;
  }

  async #readQuorum(key: Uint8Array, reading: Reading): Promise<KeyedResult | undefined> {
    const [asked] = reading.holders;
    const request = {
      key,
      level: 'QUORUM',
      timeoutMs: readMsMax,
      isExplained: false,
      asked,
    } as const;
    try {
      const { record, expireTimeMs } = await this.#context.coordinator.get(request);
      return { key, record, expireTimeMs };
    } catch {
      // The read is retried until the feed ends.
      return undefined;
    }
  }

  #expireLater(mapKey: string, expireTimeMs: number | undefined): void {
    const { clock } = this.#context;
    this.#deadlines.remove(this.#expiries.get(mapKey));
    this.#expiries.delete(mapKey);
    if (expireTimeMs === undefined || this.#isEnded) return;
    const leftMs = Math.max(1, expireTimeMs - clock.realtimeMs());
    const atMs = clock.monotonicMs() + Math.min(leftMs, expiryWaitMsMax);
    this.#expiries.set(mapKey, this.#deadlines.add(mapKey, atMs));
  }
}
