import { rethrowIfBug } from '../../base/assert.ts';
import { bytesToMapKey } from '../../base/bytes.ts';
import { requestLifeMsMax } from '../../base/limits.ts';
import { TokenSet } from '../../model/token-set.ts';
import { compareVersions, formatVersion, type Version } from '../../model/version.ts';
import { recordBytes } from '../../model/versioned-value.ts';
import { BackgroundTask } from '../process/background-task.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { DirtyTokenSink } from '../protocol/ports.ts';
import type { Doubt } from '../storage/records/proposals.ts';
import type { ProposalStore, RecordStore } from '../storage/records/storage.ts';
import { visibleVersion } from '../storage/records/visible-version.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';

/** Dependencies of {@link PaxosRepair}. */
export interface PaxosRepairContext extends NodeContext {
  readonly storage: ProposalStore & RecordStore;
  readonly gcThresholds: GcThresholdStore;
  readonly backlog: { readonly dirty: DirtyTokenSink };
  /** Notifies watches. */
  readonly changes: { note(key: Uint8Array, version: Version): void };
  /**
   * Completes any unfinished Paxos round for a key, by running a conditional write whose condition cannot
   * hold. Rejects if that write fails, as without a quorum. @returns the resulting version.
   */
  readonly finish: (key: Uint8Array) => Promise<Version | undefined>;
}

const scanIntervalMs = 10_000;
const inDoubtIntervalMs = 100;
const pageSize = 256;
/** Each repair may fetch a 1 MiB value from every replica. */
const concurrency = 8;
/** Small creates replace no value, and an interrupted import leaves thousands of them. */
const createConcurrency = 256;
const smallBytesMax = 16 * 1024;

/**
 * Completes conditional writes whose coordinator failed between the accept and commit phases. The
 * key's next conditional write would do the same, but there may never be one, and the proposal
 * occupies space.
 *
 * A proposal is left to its coordinator for the maximum request lifetime. After that, any node that
 * holds it commits it if it may have been chosen.
 *
 * Proposals found at startup or copied from a peer are in doubt and are resolved immediately. A replica
 * serves a committed record from memory while its disk still holds only the proposal, so readers may already
 * have seen such a proposal. The replica serves no reads of its key until it is resolved and, if it
 * may have been chosen, until the replica stores that record or all earlier reads have ended. If the
 * proposal's own commit arrives first, that normally ends the doubt instead.
 */
export class PaxosRepair {
  readonly #context: PaxosRepairContext;
  /** When each proposal was first seen, by version and key. */
  #seen = new Map<string, number>();
  /** When the first Paxos round for each doubt completed. */
  readonly #resolvedAtMs = new WeakMap<Doubt, number>();
  readonly #task: BackgroundTask;
  #isWaitingForScan = false;

  constructor(context: PaxosRepairContext) {
    this.#context = context;
    this.#task = new BackgroundTask(context, {
      name: 'Paxos repair',
      step: () => this.#repairDue(),
      delayMs: () => this.#delayMs(),
    });
    context.storage.proposals.onDoubt(() => {
      if (this.#isWaitingForScan) this.#task.reschedule();
    });
  }

  start(): void {
    this.#task.start();
  }

  /** Waits for the current batch. */
  stop(): Promise<void> {
    return this.#task.stop();
  }

  #delayMs(): number {
    const { random, storage } = this.#context;
    this.#isWaitingForScan = storage.proposals.doubtedCount === 0;
    // Jitter keeps the nodes from preempting each other's ballots.
    return (
      (this.#isWaitingForScan ? scanIntervalMs : inDoubtIntervalMs) * (0.5 + random.fraction())
    );
  }

  async #repairDue(): Promise<void> {
    const { logger, storage } = this.#context;
    const doubted = storage.proposals.doubtedKeys();
    const due = doubted.length > 0 ? doubted : this.#findAbandoned();
    const creates =
      due.length > createConcurrency ? due.filter((key) => this.#isSmallCreate(key)) : [];
    const isCreate = new Set(creates);
    const others = due.filter((key) => !isCreate.has(key));
    const finished =
      (await this.#finishAll(others, concurrency)) +
      (await this.#finishAll(this.#rotated(creates), createConcurrency));
    if (finished === 0) return;
    logger.info('unfinished conditional writes resolved', {
      writes: finished,
    });
  }

  /** @returns how many keys were resolved. */
  async #finishAll(keys: readonly Uint8Array[], batchSizeMax: number): Promise<number> {
    let finished = 0;
    for (let from = 0, batchSize = concurrency; from < keys.length && !this.#task.isStopped;) {
      const batch = keys.slice(from, from + batchSize);
      const areDone = await Promise.all(batch.map((key) => this.#finish(key)));
      const done = areDone.filter(Boolean).length;
      finished += done;
      from += batch.length;
      // A batch that the disks cannot take in time would fail as a whole, and again on every retry.
      batchSize = Math.min(batchSizeMax, Math.max(concurrency, 2 * done));
    }
    return finished;
  }

  #isSmallCreate(key: Uint8Array): boolean {
    try {
      const record = this.#context.storage.proposalOf(key)?.record;
      if (record?.origin?.keyAbsentSince === undefined) return false;
      const { keyAbsentSince, madeAt } = record.origin;
      return keyAbsentSince <= madeAt && recordBytes(key, record) <= smallBytesMax;
    } catch (error: unknown) {
      rethrowIfBug(error);
      // CorruptionRepair handles corrupt proposals.
      return false;
    }
  }

  /** Each node starts at a different key, so that the nodes rarely preempt each other. */
  #rotated(keys: readonly Uint8Array[]): readonly Uint8Array[] {
    const { nodes } = this.#context.ring.current;
    const start = Math.floor((keys.length * nodes.indexOf(this.#context.node)) / nodes.length);
    return [...keys.slice(start), ...keys.slice(0, start)];
  }

  /** The keys of proposals that have outlived their requests. */
  #findAbandoned(): readonly Uint8Array[] {
    const { clock, storage } = this.#context;
    const seen = new Map<string, number>();
    const abandoned: Uint8Array[] = [];
    for (let start: Uint8Array | undefined = new Uint8Array(); start !== undefined;) {
      const { found, next } = storage.proposals.list(start, pageSize);
      for (const { key, record } of found) {
        const name = `${formatVersion(record.version)} ${bytesToMapKey(key)}`;
        const sinceMs = this.#seen.get(name) ?? clock.monotonicMs();
        seen.set(name, sinceMs);
        if (clock.monotonicMs() - sinceMs >= requestLifeMsMax) abandoned.push(key);
      }
      start = next;
    }
    this.#seen = seen;
    return abandoned;
  }

  async #finish(key: Uint8Array): Promise<boolean> {
    const { changes, finish, gcThresholds, backlog, node, ring, storage } = this.#context;
    const token = ring.current.partitioner.tokenOf(key);
    const doubt = storage.proposals.doubtOf(key);
    try {
      const newest = await finish(key);
      const held = visibleVersion(storage, key, gcThresholds.gcThresholdOf(token));
      // If this replica acknowledged the write before it crashed, no coordinator has a hint for it. A dirty
      // mark makes this node stream the token from the other replicas instead.
      const isBehind =
        ring.current.holds(node, token) &&
        storage.proposals.isDoubted(key) &&
        compareVersions(held, newest) < 0;
      if (isBehind) await backlog.dirty.mark(node, TokenSet.of([token]));
      const current = storage.proposals.doubtOf(key);
      // The round proves nothing about a newer proposal that was copied after it began.
      if (current !== undefined && current !== doubt) return false;
      if (current !== undefined && isBehind && this.#mayMisleadRead(current, held)) return false;
      storage.proposals.trust(key);
      // The record was withheld from watches while it was in doubt.
      const stored = storage.versionOf(key);
      if (stored !== undefined) changes.note(key, stored);
      const proposal = storage.proposalOf(key);
      // The proposal is either applied or superseded, and can no longer take effect.
      if (proposal !== undefined && compareVersions(held, proposal.record.version) >= 0) {
        await storage.dropProposal(key, proposal);
      }
      return true;
    } catch (error: unknown) {
      rethrowIfBug(error);
      // The next step retries. Corruption and disk failures are reported elsewhere.
      return false;
    }
  }

  /**
   * Call after a completed round. A majority holds the outcome now, but a read in progress may have older
   * replies from that majority, and relies on this replica for a write that it has acknowledged. A full
   * disk may never store that write, and a doubt blocks GC, so the wait ends with the last such read.
   */
  #mayMisleadRead(doubt: Doubt, held: Version | undefined): boolean {
    if (doubt.version !== undefined && compareVersions(held, doubt.version) >= 0) return false;
    const nowMs = this.#context.clock.monotonicMs();
    const resolvedAtMs = this.#resolvedAtMs.get(doubt) ?? nowMs;
    this.#resolvedAtMs.set(doubt, resolvedAtMs);
    return nowMs - resolvedAtMs < requestLifeMsMax;
  }
}
