/**
 * Stores hints: writes that a replica missed. A hint carries the original record and version, so
 * replay is idempotent and order-independent. Only the newest hint per target and key is retained.
 * Hints are rows of the `hints` table, indexed in memory in insertion order.
 *
 * The fallback for a hint is a dirty token: a durable mark that makes the target stream the key's whole ring
 * token from the other replicas.
 *
 * Invariant: a missed write is always covered by a hint or a dirty token. A hint that is dropped
 * because of a limit, its age, corruption, a disk error or an overloaded disk marks its token dirty, and
 * its row is deleted only after that mark is durable. A crash before a new hint is flushed is covered by
 * {@link DirtyTokens.markUncleanStop}.
 */

import { createHash } from 'node:crypto';
import { bytesToMapKey } from '../../base/bytes.ts';
import { queuedWriteOverheadBytes } from '../../base/limits.ts';
import { allTokens, noTokens, TokenSet } from '../../model/token-set.ts';
import { compareVersions, type Version } from '../../model/version.ts';
import { madeAt, recordBytes, type VersionedValue } from '../../model/versioned-value.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { decodeHint, encodeHint, type HintRow, hintRowKey } from '../storage/records/hint-row.ts';
import type { DiskQueue } from '../storage/tables/disk-queue.ts';
import { scanTable, type TableChange, type Tables } from '../storage/tables/tables.ts';
import type { DirtyTokens } from './dirty-tokens.ts';

export interface HintStoreContext extends NodeContext {
  readonly tables: Tables;
  readonly diskQueue: Pick<DiskQueue, 'admitsHints' | 'isFull' | 'wait'>;
  readonly limits: HintLimits;
}

/** Limits for each target. */
export interface HintLimits {
  readonly hintsPerTargetMax: number;
  readonly hintBytesPerTargetMax: number;
  readonly hintAgeMsMax: number;
}

export const defaultHintLimits: HintLimits = {
  hintsPerTargetMax: 100_000,
  hintBytesPerTargetMax: 256 * 1024 * 1024,
  hintAgeMsMax: 3 * 60 * 60 * 1_000,
};

export interface Hint {
  readonly key: Uint8Array;
  readonly record: VersionedValue;
}

export interface HintSummary {
  readonly count: number;
  readonly bytes: number;
  /** Age of the oldest hint; `undefined` if there are none. */
  readonly oldestAgeMs: number | undefined;
  /** Number of hints dropped since the node started. */
  readonly dropped: number;
}

const deleteBatchRows = 1_000;
/** With more hints than this for one target, `isClear` returns false instead of scanning. */
const scannedHintsMax = 10_000;
const digestBytes = 64;

export class HintStore {
  readonly #context: HintStoreContext;
  readonly #dirty: Pick<DirtyTokens, 'mark'>;
  readonly #targets = new Map<string, TargetHints>();
  readonly #pending = new Set<Promise<void>>();
  #nextSequence = 1;

  /** Loads the stored hints and marks the tokens of undeliverable ones dirty. */
  constructor(context: HintStoreContext, dirty: Pick<DirtyTokens, 'mark'>) {
    this.#context = context;
    this.#dirty = dirty;
    this.#load();
  }

  /**
   * Stores a hint or, if that is impossible, marks its token dirty. Never throws.
   *
   * @param mayWait `false` if the hint must be durable no later than a deletion that follows.
   */
  keep(target: string, key: Uint8Array, record: VersionedValue, mayWait = true): void {
    const { hintsPerTargetMax, hintBytesPerTargetMax } = this.#context.limits;
    const index = this.#indexOf(target);
    const mapKey = indexKeyOf(key);
    const current = index.hints.get(mapKey);
    if (compareVersions(current?.version, record.version) >= 0) return;
    const token = this.#context.ring.current.partitioner.tokenOf(key);
    const bytes = recordBytes(key, record);
    const addedBytes = bytes - (current?.bytes ?? 0);
    const isFull = current === undefined && index.hints.size >= hintsPerTargetMax;
    if (
      isFull ||
      this.#context.tables.reserve?.isRaised ||
      !this.#context.diskQueue.admitsHints ||
      index.bytes + addedBytes > hintBytesPerTargetMax
    ) {
      this.#drop(target, [mapKey], [token]);
      return;
    }
    index.bytes += addedBytes;
    const hint: IndexedHint = {
      sequence: current?.sequence ?? this.#nextSequence++,
      storedAtMs: current?.storedAtMs ?? this.#context.clock.realtimeMs(),
      version: record.version,
      madeAtClock: madeAt(record),
      token,
      bytes,
      unflushed: undefined,
    };
    const rowKey = hintRowKey(target, hint.sequence);
    hint.unflushed = encodeHint(rowKey, key, hint.storedAtMs, record);
    index.hints.set(mapKey, hint);
    const flush = () => this.#flush(target, mapKey, hint, rowKey);
    const mustWait = mayWait && this.#context.diskQueue.isFull;
    this.#track(mustWait ? this.#flushInTurn(target, mapKey, hint, flush) : flush());
  }

  /** Iterates over a target's hints, oldest first, including those added during iteration. */
  *hintsFor(target: string): IterableIterator<Hint> {
    const { hints } = this.#indexOf(target);
    for (const [mapKey, hint] of hints) {
      const found = this.#read(target, hint);
      if (found !== undefined) yield found;
      else {
        this.#context.logger.error('dropped a corrupt hint', { target });
        this.#drop(target, [mapKey]);
      }
    }
  }

  /** Deletes a delivered hint, unless a newer version has replaced it. */
  removeHint(target: string, key: Uint8Array, version: Version): void {
    const mapKey = indexKeyOf(key);
    if (!this.#hasVersion(target, mapKey, version)) return;
    // If a full disk prevents the delete, the hint is redelivered after a restart.
    this.#track(this.#removeRows(target, this.#removeFromIndex(target, mapKey)));
  }

  /** Drops an undeliverable hint, unless a newer version has replaced it. */
  abandonHint(target: string, key: Uint8Array, version: Version): void {
    const mapKey = indexKeyOf(key);
    if (this.#hasVersion(target, mapKey, version)) this.#drop(target, [mapKey]);
  }

  /** Drops all of a target's hints and returns their number. */
  dropHints(target: string): number {
    const dropped = [...this.#indexOf(target).hints.keys()];
    this.#drop(target, dropped);
    return dropped.length;
  }

  /** Drops a target's hints that exceed the age limit. */
  expireHints(target: string): void {
    const expired: string[] = [];
    for (const [mapKey, hint] of this.#indexOf(target).hints) {
      // A replaced hint keeps its position and timestamp, so all later hints are younger.
      if (this.#ageMs(hint) < this.#context.limits.hintAgeMsMax) break;
      expired.push(mapKey);
    }
    this.#drop(target, expired);
  }

  /** Whether the disk can take the deletions that follow a delivery. */
  get mayDeliver(): boolean {
    return this.#context.diskQueue.admitsHints;
  }

  hintCount(target: string): number {
    return this.#targets.get(target)?.hints.size ?? 0;
  }

  hintSummary(target: string): HintSummary {
    const { hints, bytes, dropped } = this.#indexOf(target);
    const [oldest] = hints.values();
    return { count: hints.size, bytes, oldestAgeMs: oldest && this.#ageMs(oldest), dropped };
  }

  /** When the target's oldest hint was stored, in Unix milliseconds. */
  oldestHintMs(target: string): number | undefined {
    const [oldest] = this.#indexOf(target).hints.values();
    return oldest?.storedAtMs;
  }

  /** Whether the tokens certainly have no hint older than `clock`. */
  isClear(target: string, tokens: TokenSet, clock: bigint): boolean {
    const { hints } = this.#indexOf(target);
    if (hints.size > scannedHintsMax) return false;
    for (const hint of hints.values()) {
      if (hint.madeAtClock < clock && tokens.has(hint.token)) return false;
    }
    return true;
  }

  /** Waits until all hint writes started so far have succeeded or failed. */
  async settled(): Promise<void> {
    await Promise.all(this.#pending);
  }

  #ageMs(hint: IndexedHint): number {
    return Math.max(0, this.#context.clock.realtimeMs() - hint.storedAtMs);
  }

  /** Waits in the disk queue, so that hints do not overtake the writes that clients wait for. */
  #flushInTurn(
    target: string,
    mapKey: string,
    hint: IndexedHint,
    flush: () => Promise<void>,
  ): Promise<void> {
    return new Promise((resolve) => {
      const end = (mayWrite: boolean) => {
        // Meanwhile the hint may have been delivered, dropped or replaced.
        if (this.#indexOf(target).hints.get(mapKey) !== hint) resolve();
        else resolve(mayWrite ? flush() : this.#drop(target, [mapKey]));
      };
      this.#context.diskQueue.wait({
        bytes: queuedWriteOverheadBytes + hint.bytes,
        deadlineMs: Infinity,
        start: () => end(!this.#context.tables.reserve?.isRaised),
        drop: () => end(false),
      });
    });
  }

  async #flush(
    target: string,
    mapKey: string,
    hint: IndexedHint,
    rowKey: Uint8Array,
  ): Promise<void> {
    try {
      await this.#context.tables.write([{ table: 'hints', key: rowKey, value: hint.unflushed }]);
      hint.unflushed = undefined;
    } catch {
      // If a newer version has replaced the hint, its own flush stores it or marks the token.
      if (this.#indexOf(target).hints.get(mapKey) === hint) this.#drop(target, [mapKey]);
    }
  }

  /** Reads a hint from its row; `undefined` if the row is corrupt. */
  #read(target: string, { sequence, version, unflushed }: IndexedHint): Hint | undefined {
    const rowKey = hintRowKey(target, sequence);
    const value = unflushed ?? this.#context.tables.get('hints', rowKey);
    const row = value && decodeHint(rowKey, value);
    if (row?.record === undefined) return undefined;
    const { key, record } = row;
    return compareVersions(record.version, version) === 0 ? { key, record } : undefined;
  }

  #hasVersion(target: string, mapKey: string, version: Version): boolean {
    return compareVersions(this.#indexOf(target).hints.get(mapKey)?.version, version) === 0;
  }

  /** Removes a hint from the index. @returns its row's sequence number, if it had a row. */
  #removeFromIndex(target: string, mapKey: string): readonly number[] {
    const index = this.#indexOf(target);
    const hint = index.hints.get(mapKey);
    if (hint === undefined) return [];
    index.hints.delete(mapKey);
    index.bytes -= hint.bytes;
    return [hint.sequence];
  }

  /** Marks the keys' tokens dirty and, once that is durable, deletes their hint rows. */
  #drop(
    target: string,
    mapKeys: readonly string[],
    tokens: readonly number[] = mapKeys.flatMap(
      (key) => this.#indexOf(target).hints.get(key)?.token ?? [],
    ),
  ): void {
    if (mapKeys.length === 0) return;
    this.#indexOf(target).dropped += mapKeys.length;
    const rows = mapKeys.flatMap((mapKey) => this.#removeFromIndex(target, mapKey));
    const marked = this.#dirty.mark(target, TokenSet.of(tokens));
    this.#track(marked.then(() => this.#removeRows(target, rows)));
  }

  async #removeRows(target: string, sequences: readonly number[]): Promise<void> {
    for (let from = 0; from < sequences.length; from += deleteBatchRows) {
      const some = sequences.slice(from, from + deleteBatchRows);
      const rowKeys = some.map((sequence) => hintRowKey(target, sequence));
      await this.#context.tables.write(rowKeys.map(removalOf));
    }
  }

  /**
   * Tracks work for {@link settled}. A failure only leaves rows behind; storage reports the cause.
   */
  #track(work: Promise<void>): void {
    const tracked = work
      .catch(() => undefined)
      .finally(() => {
        this.#pending.delete(tracked);
      });
    this.#pending.add(tracked);
  }

  #load(): void {
    const { logger, tables } = this.#context;
    const ring = this.#context.ring.current;
    const missed = new Map<string, TokenSet>();
    const removed: Uint8Array[] = [];
    let lost = 0;
    scanTable(tables, 'hints', new Uint8Array(), ({ key: rowKey, value }) => {
      const row = decodeHint(rowKey, value);
      const isInRing = row !== undefined && ring.nodes.includes(row.target);
      if (isInRing && row.record !== undefined) {
        removed.push(...this.#indexRow(row, row.record));
        return true;
      }
      lost++;
      removed.push(rowKey);
      // An unreadable row could be for any token and any node. A hint for a node that has left the
      // ring is owed to the token's current replicas.
      const tokens = row ? TokenSet.of([ring.partitioner.tokenOf(row.key)]) : allTokens;
      for (const target of isInRing ? [row.target] : ring.nodes) {
        this.#indexOf(target).dropped++;
        missed.set(target, tokens.union(missed.get(target) ?? noTokens));
      }
      return true;
    });
    if (lost > 0) logger.warn('dropped undeliverable hints', { hints: lost });
    if (removed.length === 0) return;
    const marks = [...missed].map(([target, tokens]) =>
      this.#dirty.mark(target, tokens.common(ring.tokensHeld(target))),
    );
    this.#track(Promise.all(marks).then(() => tables.write(removed.map(removalOf))));
  }

  /**
   * Indexes a row found at startup. A delete that failed on a full disk may have left two rows for
   * one key.
   *
   * @returns the keys of superseded rows.
   */
  #indexRow(row: HintRow, record: VersionedValue): readonly Uint8Array[] {
    const { version } = record;
    const { target, sequence, key, storedAtMs } = row;
    this.#nextSequence = Math.max(this.#nextSequence, sequence + 1);
    const mapKey = indexKeyOf(key);
    const index = this.#indexOf(target);
    const other = index.hints.get(mapKey);
    if (compareVersions(other?.version, version) >= 0) return [hintRowKey(target, sequence)];
    const bytes = recordBytes(key, record);
    index.bytes += bytes - (other?.bytes ?? 0);
    const madeAtClock = madeAt(record);
    index.hints.set(mapKey, {
      sequence,
      storedAtMs,
      version,
      madeAtClock,
      token: this.#context.ring.current.partitioner.tokenOf(key),
      bytes,
      unflushed: undefined,
    });
    return other === undefined ? [] : [hintRowKey(target, other.sequence)];
  }

  #indexOf(target: string): TargetHints {
    const known = this.#targets.get(target);
    if (known !== undefined) return known;
    const fresh = { hints: new Map<string, IndexedHint>(), bytes: 0, dropped: 0 };
    this.#targets.set(target, fresh);
    return fresh;
  }
}

/**
 * Identifies a key in the index. A long key is replaced by its digest, because 100,000 keys of the
 * maximum length would take over 100 MB of heap per target. The lengths of the two forms differ.
 */
function indexKeyOf(key: Uint8Array): string {
  return bytesToMapKey(key.length < digestBytes ? key : createHash('sha512').update(key).digest());
}

function removalOf(rowKey: Uint8Array): TableChange {
  return { table: 'hints', key: rowKey, value: undefined };
}

interface TargetHints {
  /** By {@link indexKeyOf}, in insertion order. */
  readonly hints: Map<string, IndexedHint>;
  bytes: number;
  dropped: number;
}

interface IndexedHint {
  /** Identifies the hint's row. */
  readonly sequence: number;
  /** Wall-clock time, because it must survive a restart. */
  readonly storedAtMs: number;
  readonly version: Version;
  /** Hybrid clock at which the record was written. */
  readonly madeAtClock: bigint;
  readonly token: number;
  readonly bytes: number;
  /** The value of the row until it is durable. Unlike the record, it retains no request. */
  unflushed: Uint8Array | undefined;
}
