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
import { hadExpired, leaseExtensionMs } from '../coordinator/plan/expiry.ts';
import { quorumsOf } from '../coordinator/plan/replica-plan.ts';
import type { ClockMonitor } from '../protocol/clock-monitor.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import { isMet, type Quorum } from '../protocol/quorum-tally.ts';
import type { ReplicaReply } from '../protocol/replica-messages.ts';
import { FeedCore, type Generations, type Reading, type Settled } from './feed-core.ts';
import { RecentExpiries } from './recent-expiries.ts';
import { ReplicaFollower } from './replica-follower.ts';
import type { WatchPosition } from './watch-position.ts';

/**
 * What changes in a range of keys. Each replica has a follower; what they name is read as FeedCore decides.
 * The position of the feed is that of all followers: whatever was stored before it has been told, or was
 * replaced by something that has.
 */
export interface FeedContext extends NodeContext {
  readonly clockMonitor: ClockMonitor;
  readonly replicas: ReplicaDirectory;
  readonly coordinator: Pick<Coordinator, 'get' | 'list'>;
  /** Told of each change that was read, and whom it is news for. */
  readonly onChange: (change: KeyedResult, audience: Generations) => void;
}

const readMsMax = 2_000;
const readsAtOnce = 64;
/**
 * How long a majority has to name the same version before the key is read at QUORUM. A write that was acknowledged
 * never needs it, however slow the nodes are at the moment, and such a read would make them slower.
 */
const agreeMs = 100;
/** The same while all replicas list what they hold, some faster than others. */
const listMs = 200;
const lookEveryMs = 10;
const expiryStepMs = 10;
/** By then an expiry has been told, by the clocks of all nodes. */
const expiryToldMsMax = 5_000;
/** Timers cannot wait for years. */
const expiryWaitMsMax = 60 * 60 * 1_000;
/** Who asks for a key when its value has expired. */
const expiry = 'expiry';

export class Feed {
  readonly #context: FeedContext;
  readonly #range: KeyRange;
  readonly #core: FeedCore;
  /** Those that keys in the range can have. */
  readonly #tokens: TokenSet;
  readonly #followers = new Map<string, ReplicaFollower>();
  /** The majorities of all these tokens, each once. */
  #quorums: readonly Quorum[] = [];
  readonly #expiries = new Map<string, Deadline<string>>();
  readonly #deadlines: Deadlines<string>;
  readonly #expired = new RecentExpiries();
  readonly #running = new Set<Promise<void>>();
  #reads = 0;
  /** Whether the last read has failed. */
  #hasFailed = false;
  /** Whether the next look is due at once. */
  #isLooking = false;
  #nextLook: Timer | undefined;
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
      this.#lookSoon();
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
    this.#onNews();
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
        onNews: () => this.#onNews(),
      },
      node,
    );
    this.#followers.set(node, follower);
    const running = follower.run().finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  /** Up to where all is settled; without the replicas that are not followed yet. */
  get position(): WatchPosition {
    const timeMs = Math.max(0, this.#context.clock.realtimeMs() - expiryToldMsMax);
    const places = [...this.#followers.values()].flatMap(({ node, position }) =>
      position === undefined ? [] : [[node, position] as const],
    );
    return { places: new Map(places), timeMs };
  }

  /** How many keys it remembers. */
  get keys(): number {
    return this.#core.keys;
  }

  /** The replicas without which it cannot begin, because records of theirs are damaged. */
  get heldUpBy(): readonly string[] {
    const isBlocked = (node: string) => this.#followers.get(node)?.isBlocked === true;
    if (this.isFollowing || this.hasMajorities((node) => !isBlocked(node))) return [];
    return [...this.#followers.keys()].filter(isBlocked);
  }

  /** Whether all that was named is settled. */
  get isIdle(): boolean {
    return this.#core.isIdle;
  }

  /** Whether there is something to read, and nothing can be. */
  get isStalled(): boolean {
    return this.#hasFailed && !this.#core.isIdle;
  }

  /** Whether every change from now on will be heard of. */
  get isFollowing(): boolean {
    return this.hasMajorities((node) => this.#followers.get(node)?.position !== undefined);
  }

  /** Whether of each key's replicas a majority fulfils a condition. */
  hasMajorities(condition: (node: string) => boolean): boolean {
    return isMet(this.#quorums, condition);
  }

  /** Begins a generation of watchers. */
  join(): number {
    return this.#core.join();
  }

  /**
   * Reads again for a watcher what was stored since a position.
   *
   * @param watcher its generation.
   * @returns whether that is all: not if replicas have forgotten too much.
   */
  async catchUp(watcher: number, { places, timeMs }: WatchPosition): Promise<boolean> {
    const expired = this.#expired.since(timeMs);
    if (places.size === 0 || expired === undefined) return false;
    const nowMs = this.#context.clock.monotonicMs();
    for (const mapKey of expired) this.#core.want(watcher, mapKey, nowMs);
    const told = new Set<string>();
    let asked = 0;
    for (const follower of this.#followers.values()) {
      const since = places.get(follower.node);
      if (since === undefined) continue;
      asked++;
      const checks = [follower.catchUp(watcher, since), follower.retainsExpiriesSince(timeMs)];
      void Promise.all(checks).then((results) => {
        asked--;
        if (results.every(Boolean)) told.add(follower.node);
        this.#onNews();
      });
    }
    const isTold = () => this.hasMajorities((node) => told.has(node));
    await this.until(() => asked === 0 || isTold());
    await this.settled(watcher);
    return isTold();
  }

  /**
   * Compares what was listed for a watcher with what everybody has been told.
   *
   * @param watcher its generation; the list began after that.
   * @returns what is news for this watcher alone.
   */
  hearListed(watcher: number, listed: readonly PackedRecord[]): readonly KeyedResult[] {
    const nowMs = this.#context.clock.monotonicMs();
    const changes = listed.map(({ key, record, expireTimeMs }) => ({ key, record, expireTimeMs }));
    const news = changes.filter((change) => {
      const { version } = change.record;
      const mapKey = bytesToMapKey(change.key);
      const order = this.#core.compare(mapKey, version);
      // It has changed since, and the watcher may have joined too late to be told.
      if (order < 0) this.#core.want(watcher, mapKey, nowMs);
      else if (order > 0) this.#settle({ mapKey, generation: watcher, version }, change, nowMs);
      return order === 0;
    });
    // Followers may wait for what is settled now.
    this.#onNews();
    return news;
  }

  /** Settles when all has been read that was wanted for a watcher. */
  settled(watcher: number): Promise<void> {
    this.#lookSoon();
    return this.until(() => this.#core.isSettled(watcher));
  }

  /** Settles when a condition holds, or when the feed has ended. */
  until(condition: () => boolean): Promise<void> {
    if (this.#isEnded || condition()) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push({ condition, resolve }));
  }

  /** Settles when nothing is under way; the replicas still hold the last questions. */
  async end(): Promise<void> {
    this.#isEnded = true;
    for (const deadline of this.#expiries.values()) this.#deadlines.remove(deadline);
    this.#onNews();
    await Promise.all(this.#running);
  }

  /** Something was named or settled. */
  #onNews(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const one of waiting) {
      if (this.#isEnded || one.condition()) one.resolve();
      else this.#waiting.push(one);
    }
    this.#lookSoon();
  }

  #lookSoon(): void {
    if (this.#isLooking || this.#isEnded || this.#core.isIdle) return;
    this.#isLooking = true;
    this.#nextLook?.cancel();
    this.#nextLook = this.#context.clock.schedule(0, () => {
      this.#isLooking = false;
      this.#look();
    });
  }

  #look(): void {
    if (this.#isEnded) return;
    const nowMs = this.#context.clock.monotonicMs();
    const waitMs = this.#core.generation === 0 ? listMs : agreeMs;
    for (const reading of this.#core.take(readsAtOnce - this.#reads, nowMs, waitMs)) {
      this.#reads++;
      void this.#read(reading).then(() => {
        this.#reads--;
        this.#onNews();
      });
    }
    // Some of it can only be read after a while.
    if (!this.#isLooking && !this.#core.isIdle) {
      this.#nextLook = this.#context.clock.schedule(lookEveryMs, () => this.#look());
    }
  }

  async #read(reading: Reading): Promise<void> {
    const { mapKey } = reading;
    const key = mapKeyToBytes(mapKey);
    const change =
      this.#judge(key, reading) ??
      (await this.#fetch(key, reading)) ??
      (await this.#readQuorum(key, reading));
    const nowMs = this.#context.clock.monotonicMs();
    this.#hasFailed = change === undefined;
    if (change === undefined) this.#core.retry(mapKey, nowMs);
    else this.#settle(reading, change, nowMs);
  }

  #settle(read: Settled, change: KeyedResult, nowMs: number): void {
    const { mapKey } = read;
    const { record, expireTimeMs: storedMs } = change;
    const expireTimeMs = storedMs && storedMs + leaseExtensionMs(this.#context, record, storedMs);
    const found = { version: record?.version, isPresent: record?.value !== undefined };
    const audience = this.#core.settle(read, found, nowMs);
    this.#expireLater(mapKey, found.isPresent ? expireTimeMs : undefined);
    if (!found.isPresent && expireTimeMs !== undefined) {
      this.#expired.note(mapKey, expireTimeMs, this.#context.clock.realtimeMs());
    }
    if (audience !== undefined) this.#context.onChange(change, audience);
  }

  /** As long as nobody watches, no value is needed. */
  #judge(key: Uint8Array, { generation, isAgreed, outline }: Reading): KeyedResult | undefined {
    if (generation > 0 || !isAgreed || outline === undefined) return undefined;
    const { expireTimeMs, isDropped } = outline.value ?? {};
    const nowMs = this.#context.clock.monotonicMs();
    const isGone =
      isDropped ?? (expireTimeMs && hadExpired(this.#context, outline, nowMs)) === true;
    return { key, record: isGone ? { ...outline, value: undefined } : outline, expireTimeMs };
  }

  /** The value of a version that a majority has; `undefined` if it takes more than one question. */
  async #fetch(key: Uint8Array, reading: Reading): Promise<KeyedResult | undefined> {
    const { clock, node, replicas } = this.#context;
    const { holders, isAgreed, version } = reading;
    const holder = holders.includes(node) ? node : holders[0];
    if (!isAgreed || holder === undefined) return undefined;
    const reply = await new Promise<ReplicaReply>((resolve) => {
      const request = { operation: 'read-value', key } as const;
      replicas.clientOf(holder).send(request, clock.monotonicMs() + readMsMax, resolve);
    });
    const record = reply.outcome === 'ok' ? reply.record : undefined;
    // Whether a value has expired is judged elsewhere.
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
      // It is tried again for as long as anybody watches.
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
