import { bytesToMapKey } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { KeyRange } from '../../model/key-range.ts';
import type { PackedRecord } from '../../model/packed-records.ts';
import { sleep } from '../../runtime/clock.ts';
import type { ComparedKey } from '../coordinator/list/list-core.ts';
import type { Comparison, Page } from '../coordinator/list/page-reader.ts';
import { hadExpired } from '../coordinator/plan/expiry.ts';
import type { FeedPartContext } from './feed-context.ts';
import { pendingKeysMax } from './feed-core.ts';

/** The dependencies of a {@link FeedSync}. */
export interface SyncContext extends FeedPartContext {
  /** The replicas that the feed follows, and whether each is synchronized. */
  readonly followed: () => readonly string[];
  readonly isSynchronized: (node: string) => boolean;
  /** Charges the keys of the rest of the range to the quota in advance, which may end the feed. */
  readonly expectKeys: (range: KeyRange) => Promise<void>;
}

/** How long a synchronization waits for the other replicas, to save a second one. */
const gatherMs = 20;
/** A page with fewer live keys ends because of tombstones, and says nothing about the size. */
const largePageKeys = 100;

/**
 * Synchronizes a feed with replicas whose change logs it starts to follow: at first, and after a
 * gap. It compares the whole range between those replicas, a majority and the feed's known keys, and
 * reads the keys that differ. Replicas that are waiting at the same time share one pass.
 *
 * Only one page is in memory at a time, and tombstones on which the replicas agree are not sent.
 */
export class FeedSync {
  readonly #context: SyncContext;
  readonly #waiting = new Map<string, (isSynchronized: boolean) => void>();
  /** The replicas on which the running pass has found corrupt records. */
  readonly corrupt = new Set<string>();
  #isRunning = false;
  #error: QuorateError | undefined;

  constructor(context: SyncContext) {
    this.#context = context;
  }

  /** Why the latest pass failed, if it did. */
  get error(): QuorateError | undefined {
    return this.#error;
  }

  /**
   * Includes a replica in the next pass.
   *
   * @returns whether the feed has heard of every version that the replica held at the call; `false` if
   * the pass failed, the replica dropped out of it, or a later call replaced this one.
   */
  run(node: string): Promise<boolean> {
    return new Promise((resolve) => {
      this.#waiting.get(node)?.(false);
      this.#waiting.set(node, resolve);
      this.#context.onProgress();
      if (!this.#isRunning) void this.#runAll();
    });
  }

  async #runAll(): Promise<void> {
    this.#isRunning = true;
    while (this.#waiting.size > 0) {
      await this.#gather();
      const batch = new Map(this.#waiting);
      this.#waiting.clear();
      const compared = await this.#pass([...batch.keys()]);
      this.corrupt.clear();
      for (const [node, resolve] of batch) resolve(compared.includes(node));
    }
    this.#isRunning = false;
  }

  async #gather(): Promise<void> {
    const { clock, followed, hasMajorities, isSynchronized, onProgress, replicas, until } =
      this.#context;
    const isIncluded = (node: string) => this.#waiting.has(node) || isSynchronized(node);
    await until(() => hasMajorities(isIncluded));
    let isLate = false;
    void sleep(clock, gatherMs).then(() => {
      isLate = true;
      onProgress();
    });
    const isMissing = (node: string) => !isIncluded(node) && replicas.servesReads(node);
    await until(() => isLate || !followed().some(isMissing));
  }

  /** @returns the nodes that took part in the whole pass. */
  async #pass(nodes: readonly string[]): Promise<readonly string[]> {
    const { clock, coordinator, core, hasEnded, onProgress, range, until } = this.#context;
    const reader = coordinator.compare(nodes);
    const isFirst = !core.hasSynced;
    let isCounted = core.generation > 0;
    core.beginSync(clock.monotonicMs());
    for (let remaining: KeyRange | undefined = range; remaining !== undefined;) {
      const page = await this.#readPage(reader, remaining);
      if (page === undefined || reader.compared.length === 0) return [];
      ({ remaining } = page);
      // A count reveals much sooner than this pass whether a large range fits in memory.
      if (isCounted || remaining === undefined || page.records.length < largePageKeys) continue;
      isCounted = true;
      await this.#context.expectKeys(remaining);
    }
    // A key that the feed knows as live but the pass has not found may have been deleted in the gap.
    for (const mapKey of isFirst ? [] : core.unconfirmed()) {
      core.want('sync', mapKey, clock.monotonicMs());
      if (core.wantsOf('sync') >= pendingKeysMax) await this.#untilRoom();
      if (hasEnded()) return [];
    }
    onProgress();
    await until(() => core.wantsOf('sync') === 0);
    return reader.compared;
  }

  /** Reconciles the first page of a range. @returns `undefined` if the pass cannot continue. */
  async #readPage(reader: Comparison, range: KeyRange): Promise<Page | undefined> {
    const { clock, enforceLimits, expiries, hasEnded, hasMajorities, isSynchronized, resyncs } =
      this.#context;
    if (hasEnded()) return undefined;
    const askedAtMs = clock.monotonicMs();
    const read = () => reader.read(range);
    const page = await (hasMajorities(isSynchronized) ? resyncs.run(read) : read());
    this.#error = page instanceof QuorateError ? page : undefined;
    if (page instanceof QuorateError || hasEnded()) return undefined;
    for (const record of page.records) this.#onAgreed(record, askedAtMs);
    for (const key of page.differing) this.#onDiffering(key, reader.compared);
    expiries.trim();
    enforceLimits();
    await this.#untilRoom();
    return page;
  }

  /**
   * Handles a record on which the replicas agree. If it is live and the feed does not know its version, the
   * key is read so that watchers get an event. Before the first watcher joins, a new key is only recorded.
   */
  #onAgreed(packed: PackedRecord, askedAtMs: number): void {
    const { clock, core, expiries } = this.#context;
    const { mapKey, version, expireTimeMs } = packed;
    if (core.confirm(mapKey, version)) return;
    const record = expireTimeMs === undefined ? undefined : packed.record;
    const isExpired =
      record && (record.value?.isDropped ?? hadExpired(this.#context, record, askedAtMs));
    // If the feed knows an expired key as live, it stays unconfirmed and is read at the end.
    if (isExpired) expiries.addPast(mapKey, expireTimeMs ?? 0);
    else if (!core.adopt(mapKey, version)) core.want('sync', mapKey, clock.monotonicMs());
    else if (expireTimeMs !== undefined) expiries.set(mapKey, expireTimeMs, true);
  }

  #onDiffering({ key, versions, corrupt }: ComparedKey, compared: readonly string[]): void {
    const { clock, core } = this.#context;
    const mapKey = bytesToMapKey(key);
    for (const node of corrupt) this.corrupt.add(node);
    for (const [node, version] of versions) {
      // Generation -1: such a report never replaces a QUORUM read.
      const report = { node, version, generation: -1 };
      if (compared.includes(node)) core.hear(mapKey, report, clock.monotonicMs());
    }
    core.want('sync', mapKey, clock.monotonicMs());
  }

  #untilRoom(): Promise<void> {
    const { core, onProgress, until } = this.#context;
    onProgress();
    return until(() => core.wantsOf('sync') < pendingKeysMax / 2);
  }
}
