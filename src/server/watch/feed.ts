import { mapKeyToBytes, ownedBytes } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { KeyRange } from '../../model/key-range.ts';
import type { PackedRecord } from '../../model/packed-records.ts';
import { tokensIn } from '../../model/partitioner.ts';
import type { KeyedResult } from '../../model/range-request.ts';
import { TokenSet } from '../../model/token-set.ts';
import { clockToMs, isThresholdVersion } from '../../model/version.ts';
import { madeAt, ownedRecord } from '../../model/versioned-value.ts';
import type { Timer } from '../../runtime/clock.ts';
import { expiryUnknown, trustedTimeMs } from '../coordinator/plan/expiry.ts';
import { quorumsOf } from '../coordinator/plan/replica-plan.ts';
import { isMet, type Quorum } from '../protocol/quorum-tally.ts';
import { estimateKeys, noKeys } from './estimate-keys.ts';
import { Expiries } from './expiries.ts';
import type { FeedContext, FeedPartContext } from './feed-context.ts';
import { type Audience, FeedCore, type Found, pendingKeysMax, type Reading } from './feed-core.ts';
import { FeedSync } from './feed-sync.ts';
import { KnownKeys } from './known-keys.ts';
import { MissedKeys, noMajority } from './missed-keys.ts';
import { readChange } from './read-change.ts';
import { ReplicaFollower } from './replica-follower.ts';
import { lostPosition, type WatchPosition } from './watch-position.ts';

const concurrentReadsMax = 64;
const dispatchIntervalMs = 10;
/** A catch-up reads keys in growing batches, each of which should fit in a watcher's buffer. */
const firstBatchKeys = 4;
const batchBytesMax = 4 * 1024 * 1024;

/**
 * The change feed of one key range. A ReplicaFollower polls each replica, and the feed reads the
 * reported keys as FeedCore directs.
 *
 * The feed's position combines those of all followers. Every write before it has been emitted, or
 * was overwritten by a write that has.
 *
 * A replica is **synchronized** once FeedSync has compared the range with it, which is needed at the
 * start and after each gap in its change log.
 *
 * A watcher awaits {@link following} and then calls {@link join}, which returns its **generation**.
 * That number identifies the watcher in the other methods. A watcher receives only the results of reads
 * that started after it joined, so a change that was already being read is read again for such
 * **newcomers**. The results of all reads, even those for a single watcher, go to `onChange`.
 */
export class Feed {
  readonly #context: FeedPartContext;
  readonly #onChange: (change: KeyedResult, audience: Audience) => void;
  readonly #known: KnownKeys;
  readonly #core: FeedCore;
  readonly #sync: FeedSync;
  readonly #followers = new Map<string, ReplicaFollower>();
  /** The distinct quorums of the range's tokens. */
  #quorums: readonly Quorum[] = [];
  #reads = 0;
  #largestValueBytes = 1;
  /** For each change that is being read again for newcomers, the position before it; oldest first. */
  readonly #heldPositions = new Map<string, WatchPosition>();
  /** The error of the latest read that failed. */
  #readError: QuorateError | undefined;
  /** Whether an immediate dispatch is scheduled. */
  #isDispatchDue = false;
  #dispatchTimer: Timer | undefined;
  /** A few per replica. Watchers wait elsewhere, because every event scans this list. */
  #waiting: { readonly condition: () => boolean; readonly resolve: () => void }[] = [];
  #following: Promise<void> | undefined;
  /** The watchers that are waiting for reads, by generation. */
  readonly #settling = new Map<number, () => void>();
  /** The size that the feed is expected to reach, until it is established. */
  #expected = noKeys;
  #isEnded = false;

  /** @param onChange receives each result with the watchers to notify. */
  constructor(
    context: FeedContext,
    range: KeyRange,
    onChange: (change: KeyedResult, audience: Audience) => void,
  ) {
    const { clock, ring } = context;
    const { partitioner } = ring.current;
    this.#onChange = onChange;
    this.#known = new KnownKeys(clock);
    this.#core = new FeedCore(
      (mapKey) => quorumsOf(ring.current, partitioner.tokenOf(mapKeyToBytes(mapKey)), 'QUORUM'),
      this.#known,
    );
    this.#context = {
      ...context,
      range,
      tokens: TokenSet.of(tokensIn(partitioner, range)),
      core: this.#core,
      expiries: new Expiries(
        clock,
        () => trustedTimeMs(context),
        () => this.#scheduleDispatch(),
      ),
      until: (condition) => this.#until(condition),
      onProgress: () => this.#onProgress(),
      hasEnded: () => this.#isEnded,
      hasMajorities: (condition, required) => this.#hasMajorities(condition, required),
    };
    this.#sync = new FeedSync({
      ...this.#context,
      followed: () => [...this.#followers.keys()],
      isSynchronized: (node) => this.#isSynchronized(node),
      expectKeys: (remaining) =>
        estimateKeys(context, remaining, (count) => {
          if (this.isEstablished) return false;
          this.#expected = count;
          context.enforceLimits();
          return !this.#isEnded;
        }),
    });
    this.followRing();
  }

  /** Follows the replicas of the current ring, and no others. */
  followRing(): void {
    const { ring, tokens } = this.#context;
    const quorums = tokens.tokens().flatMap((token) => quorumsOf(ring.current, token, 'QUORUM'));
    this.#quorums = [...new Map(quorums.map((quorum) => [quorum.nodes.join(), quorum])).values()];
    const nodes = new Set(this.#quorums.flatMap((quorum) => quorum.nodes));
    for (const node of this.#followers.keys()) {
      if (nodes.has(node)) continue;
      this.#followers.delete(node);
      this.#core.dropReports(node);
    }
    for (const node of nodes) if (!this.#followers.has(node)) this.#follow(node);
    this.#onProgress();
  }

  #follow(node: string): void {
    const follower: ReplicaFollower = new ReplicaFollower(
      {
        ...this.#context,
        hasEnded: () => this.#isEnded || this.#followers.get(node) !== follower,
        synchronize: () => this.#sync.run(node),
      },
      node,
    );
    this.#followers.set(node, follower);
    void follower.run();
  }

  /** The position up to which all changes have been emitted to every watcher. */
  get position(): WatchPosition {
    if (this.isRolledBack) return lostPosition;
    const [position = this.#settledPosition] = this.#heldPositions.values();
    return position;
  }

  /** Whether a key has returned to an earlier state. Events cannot express that; a restart can. */
  get isRolledBack(): boolean {
    return this.#core.isRolledBack || this.#context.expiries.isRolledBack;
  }

  /** Omits replicas that are not yet synchronized. */
  get #settledPosition(): WatchPosition {
    const places = [...this.#followers.values()].flatMap(({ node, position }) =>
      position === undefined ? [] : [[node, position] as const],
    );
    return { places: new Map(places), timeMs: this.#context.expiries.deliveredUntilMs };
  }

  /** The number of live keys tracked. */
  get keys(): number {
    return Math.max(this.#known.live.size, this.#expected.keys);
  }

  /** Whether the feed has yet to look at the replicas, and so will find every write made so far. */
  get isNew(): boolean {
    return !this.#core.hasSynced;
  }

  /** See KnownKeys.range. */
  get liveRange(): KeyRange | undefined {
    return this.#known.range;
  }

  /** An estimate of the heap in use. */
  get bytes(): number {
    return Math.max(this.#core.bytes + this.#context.expiries.bytes, this.#expected.bytes);
  }

  /** Whether no key is pending. */
  get isIdle(): boolean {
    return this.#core.isIdle;
  }

  /** Whether a watcher has ever joined, which shows that the range fitted in memory. */
  get isEstablished(): boolean {
    return this.#core.generation > 0;
  }

  /** Why the feed makes no progress; `undefined` if it does. */
  get problem(): string | undefined {
    if (!this.#hasMajorities((node) => this.#followers.get(node)?.isReachable === true))
      return noMajority;
    if (this.#context.expiries.isBlocked) return expiryUnknown(this.#context.node);
    if (this.#readError === undefined || !this.#core.isRetrying) {
      return this.#isFollowing ? undefined : this.#sync.error?.message;
    }
    const corrupt = [...this.#sync.corrupt].sort().join(' and ');
    if (corrupt === '') return this.#readError.message;
    return `corrupt records on ${corrupt} block this watch until they are repaired: see quorate status`;
  }

  /** Forgets old deletions and expiries. */
  age(): void {
    this.#known.age();
    this.#context.expiries.trim();
  }

  /** Resolves when enough replicas are synchronized to observe every future change, or the feed ends. */
  following(): Promise<void> {
    if (this.#isFollowing) return Promise.resolve();
    this.#following ??= this.#until(() => this.#isFollowing).then(() => {
      this.#following = undefined;
    });
    return this.#following;
  }

  /** Begins a generation of watchers. */
  join(): number {
    this.#expected = noKeys;
    return this.#core.join();
  }

  /**
   * Rereads, for a resuming watcher, the keys that changed or expired since a position.
   *
   * @param watcher the watcher's generation.
   * @param isActive whether the watcher is still open and in that generation.
   * @param drained resolves when the watcher can take more events.
   * @returns `false` if not all of those keys can be found.
   * @throws QuorateError as MissedKeys.find
   */
  async catchUp(
    watcher: number,
    position: WatchPosition,
    isActive: () => boolean,
    drained: () => Promise<void>,
  ): Promise<boolean> {
    const { clock, resumes } = this.#context;
    const missed = new MissedKeys(this.#context, position);
    try {
      const find = async () => isActive() && missed.find([...this.#followers.values()]);
      if (!(await resumes.run(find))) return false;
      let batchKeys = firstBatchKeys;
      for (const mapKey of missed.keys) {
        this.#core.want(watcher, mapKey, clock.monotonicMs());
        if (this.#core.wantsOf(watcher) < batchKeys) continue;
        await this.settled(watcher);
        await drained();
        if (!isActive()) break;
        const fitting = batchBytesMax / this.#largestValueBytes;
        batchKeys = Math.min(2 * batchKeys, concurrentReadsMax, fitting);
      }
      await this.settled(watcher);
      return true;
    } finally {
      missed.release();
    }
  }

  /**
   * Reconciles a page of a watcher's initial listing with the feed's state.
   *
   * @param watcher the watcher's generation, which started before the listing.
   * @returns the records to send to this watcher. The feed reads the others again.
   */
  checkListed(watcher: number, listed: readonly PackedRecord[]): readonly KeyedResult[] {
    const nowMs = this.#context.clock.monotonicMs();
    return listed.filter((one) => this.#core.checkListed(watcher, one.mapKey, one.version, nowMs));
  }

  /** Emits the state of some keys to a watcher, even if it has been emitted before. */
  async reread(watcher: number, mapKeys: readonly string[]): Promise<void> {
    const nowMs = this.#context.clock.monotonicMs();
    this.#core.rereaders.add(watcher);
    for (const mapKey of mapKeys) this.#core.want(watcher, mapKey, nowMs);
    await this.settled(watcher);
    this.#core.rereaders.delete(watcher);
  }

  /**
   * Resolves when all reads for the watcher have completed, or the feed has ended. Failed reads are
   * retried until then. Only one caller per watcher may wait at a time.
   */
  settled(watcher: number): Promise<void> {
    if (this.#isEnded || this.#core.wantsOf(watcher) === 0) return Promise.resolve();
    this.#scheduleDispatch();
    return new Promise((resolve) => this.#settling.set(watcher, resolve));
  }

  end(): void {
    this.#isEnded = true;
    this.#context.expiries.stop();
    for (const resolve of this.#settling.values()) resolve();
    this.#onProgress();
  }

  get #isFollowing(): boolean {
    return this.#hasMajorities((node) => this.#isSynchronized(node));
  }

  #isSynchronized(node: string): boolean {
    return this.#followers.get(node)?.position !== undefined;
  }

  #hasMajorities(condition: (node: string) => boolean, required?: number): boolean {
    if (required === undefined) return isMet(this.#quorums, condition);
    return this.#quorums.every(({ nodes }) => nodes.filter(condition).length >= required);
  }

  #until(condition: () => boolean): Promise<void> {
    if (this.#isEnded || condition()) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push({ condition, resolve }));
  }

  /** Wakes the waiters after a key was reported or settled. */
  #onProgress(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const one of waiting) {
      if (this.#isEnded || one.condition()) one.resolve();
      else this.#waiting.push(one);
    }
    if (!this.#core.isIdle) this.#scheduleDispatch();
  }

  #scheduleDispatch(): void {
    if (this.#isDispatchDue || this.#isEnded) return;
    this.#isDispatchDue = true;
    this.#dispatchTimer?.cancel();
    this.#dispatchTimer = this.#context.clock.schedule(0, () => {
      this.#isDispatchDue = false;
      this.#dispatchReads();
    });
  }

  #dispatchReads(): void {
    if (this.#isEnded) return;
    const { clock, expiries } = this.#context;
    const nowMs = clock.monotonicMs();
    for (const mapKey of expiries.takeDue(pendingKeysMax - this.#core.wantsOf('expiry'))) {
      this.#core.want('expiry', mapKey, nowMs);
    }
    for (const reading of this.#core.take(concurrentReadsMax - this.#reads, nowMs)) {
      void this.#read(reading);
    }
    // Some keys are still waiting for a majority or a backoff.
    if (!this.#isDispatchDue && !this.#core.isIdle) {
      this.#dispatchTimer = clock.schedule(dispatchIntervalMs, () => this.#dispatchReads());
    }
  }

  async #read(reading: Reading): Promise<void> {
    this.#reads++;
    const result = await readChange(this.#context, reading);
    this.#reads--;
    if (this.#isEnded) return;
    const nowMs = this.#context.clock.monotonicMs();
    if (result instanceof QuorateError) {
      this.#readError = result;
      this.#core.retry(reading, nowMs);
    } else this.#settle(reading, result, nowMs);
    this.#onProgress();
  }

  #settle(reading: Reading, change: KeyedResult, nowMs: number): void {
    const found = foundIn(change);
    const valueBytes = change.record?.value?.bytes.length ?? 0;
    this.#largestValueBytes = Math.max(this.#largestValueBytes, valueBytes);
    const before = reading.generation < this.#core.generation ? this.#settledPosition : undefined;
    const audience = this.#core.settle(reading, found, nowMs);
    this.#heldPositions.delete(reading.mapKey);
    if (before !== undefined && this.#core.isWanted('newcomers', reading.mapKey)) {
      this.#heldPositions.set(reading.mapKey, before);
    }
    this.#context.expiries.set(reading.mapKey, change.expireTimeMs, found.isPresent);
    this.#onChange(ownedChange(change), audience);
    for (const by of reading.wantedBy) {
      if (typeof by !== 'number' || this.#core.wantsOf(by) > 0) continue;
      this.#settling.get(by)?.();
      this.#settling.delete(by);
    }
  }
}

/** A slow watcher may keep a change indefinitely. All watchers share this copy. */
function ownedChange({ key, record, expireTimeMs }: KeyedResult): KeyedResult {
  return { key: ownedBytes(key), record: record && ownedRecord(record), expireTimeMs };
}

function foundIn({ record, expireTimeMs }: KeyedResult): Found {
  const isPresent = record?.value !== undefined;
  const isDeletion = record !== undefined && !isPresent && !isThresholdVersion(record.version);
  // A value may be written with an expiry time in the past.
  const absentSinceMs = isDeletion ? Math.max(expireTimeMs ?? 0, clockToMs(madeAt(record))) : 0;
  return { version: record?.version, isPresent, absentSinceMs };
}
