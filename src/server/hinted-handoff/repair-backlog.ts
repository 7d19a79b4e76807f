import { bytesToMapKey, mapKeyToBytes } from '../../base/bytes.ts';
import { allTokens, noTokens, TokenSet } from '../../model/token-set.ts';
import { clockToMs, compareVersions, type Version } from '../../model/version.ts';
import { madeAt, recordBytes, type VersionedValue } from '../../model/versioned-value.ts';
import type { ReplicaBacklog } from '../protocol/heartbeat-stats.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { decodeHint, encodeHint, type HintRow, hintRowKey } from '../storage/records/hint-row.ts';
import type { DurableState } from '../storage/state/durable-state.ts';
import type { NodeState } from '../storage/state/node-state.ts';
import { StoredTimestamps } from '../storage/state/stored-timestamps.ts';
import type { TableChange, Tables } from '../storage/tables/tables.ts';

/**
 * What replicas may lack, as far as this node knows: their debts. Its own may be among them.
 *
 * - A **hint** is one write that a target missed: the original record under its original version, so
 *   it can be replayed twice and in any order. Only the newest of each (target, key) is kept. Hints
 *   are rows of the table `hints`; memory holds an index of them in the order they were kept.
 * - A **dirty token** is one of which the target may lack any write. Only a copy from all its other
 *   replicas, begun after the mark, makes up for that. Marks are in the state file, which takes them
 *   even while the disk is full.
 *
 * Nothing is lost without a trace: a hint that cannot be kept, for a limit, its age, its damage or
 * the disk, makes its token dirty, and its row goes only after that mark is durable. Until a new hint
 * is flushed, the marks that follow an unclean stop stand in for it.
 *
 * What the own replica has lost for certain is noted where its records are: see Storage.damagedKeys,
 * and Rebuild for a lost disk.
 */
export interface RepairBacklogContext extends NodeContext {
  readonly state: Pick<DurableState<NodeState>, 'latest' | 'update'>;
  readonly tables: Tables;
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
  /** How long the oldest hint has waited; `undefined` if none waits. */
  readonly oldestAgeMs: number | undefined;
  /** How many hints were given up since the node started. */
  readonly dropped: number;
}

type MarkListener = (target: string, tokens: TokenSet) => void;

/** How many rows are removed with one write. */
const removedAtOnce = 1_000;
/** How many hints for one target are looked through at once. */
const lookedThroughMax = 10_000;

export class RepairBacklog {
  readonly #context: RepairBacklogContext;
  readonly #targets = new Map<string, TargetHints>();
  readonly #listeners: MarkListener[] = [];
  readonly #underWay = new Set<Promise<void>>();
  /** Since when each target has dirty tokens. */
  readonly #dirtySince: StoredTimestamps;
  #nextSequence = 1;

  /** Finds the hints of the last run, and marks the tokens of those that cannot be delivered. */
  constructor(context: RepairBacklogContext) {
    this.#context = context;
    this.#dirtySince = new StoredTimestamps(context.tables, 'dirty-since');
    this.#load();
  }

  /** The dirty tokens of a target. */
  dirtyTokens(target: string): TokenSet {
    return this.#context.state.latest.dirty.get(target) ?? noTokens;
  }

  /** Marks tokens as dirty, at once for this process; settles when the marks are durable. */
  mark(target: string, tokens: TokenSet): Promise<void> {
    if (tokens.isEmpty) return Promise.resolve();
    const marked = this.#change(target, (dirty) => dirty.union(tokens));
    for (const listener of this.#listeners) listener(target, tokens);
    return marked;
  }

  /** Takes marks away: after a copy, or where the target no longer holds the tokens. */
  unmark(target: string, tokens: TokenSet): void {
    // A mark that a restart brings back costs one more copy.
    this.#change(target, (dirty) => dirty.without(tokens)).catch(() => undefined);
  }

  /** Tells of every mark, even of tokens that are dirty already. */
  onMark(listener: MarkListener): void {
    this.#listeners.push(listener);
  }

  /**
   * Marks what the last run may have left undone, if it did not end in order. It may have died between
   * its answer to a client and the hint, so every replica of a token that was being written may lack
   * a write: this node too, since two others may have acknowledged what it never flushed.
   */
  async markUncleanStop(): Promise<void> {
    const { state } = this.#context;
    const ring = this.#context.ring.current;
    const { ceiling, isClean, writing } = state.latest;
    if (isClean) return;
    const endedMs = Math.min(clockToMs(ceiling), this.#context.clock.realtimeMs());
    const marks = ring.nodes.map((node) => {
      const tokens = ring.tokensHeld(node).common(writing);
      if (!tokens.isEmpty) this.#dirtySince.set(node, this.#dirtySince.of(node) ?? endedMs);
      return this.mark(node, tokens);
    });
    await Promise.all(marks);
    // Or the next run would mark them again.
    await state.update((found) => ({ ...found, writing: noTokens }));
  }

  /** Keeps a write for a target, or marks its token if that cannot be. Never throws. */
  keep(target: string, key: Uint8Array, record: VersionedValue): void {
    const { hintsPerTargetMax, hintBytesPerTargetMax } = this.#context.limits;
    const kept = this.#of(target);
    const mapKey = bytesToMapKey(key);
    const current = kept.hints.get(mapKey);
    if (compareVersions(current?.version, record.version) >= 0) return;
    const bytes = recordBytes(key, record);
    const addedBytes = bytes - (current?.bytes ?? 0);
    const isFull = current === undefined && kept.hints.size >= hintsPerTargetMax;
    if (
      isFull ||
      this.#context.tables.reserve?.isRaised ||
      kept.bytes + addedBytes > hintBytesPerTargetMax
    ) {
      this.#giveUp(target, [mapKey]);
      return;
    }
    kept.bytes += addedBytes;
    const hint: KeptHint = {
      sequence: current?.sequence ?? this.#nextSequence++,
      keptAtMs: current?.keptAtMs ?? this.#context.clock.realtimeMs(),
      version: record.version,
      madeAtClock: madeAt(record),
      bytes,
      unflushed: record,
    };
    kept.hints.set(mapKey, hint);
    this.#own(this.#flush(target, mapKey, hint, record));
  }

  /** The hints for a target, the oldest first. Those that are kept meanwhile come at its end. */
  *hintsFor(target: string): IterableIterator<Hint> {
    const { hints } = this.#of(target);
    for (const [mapKey, hint] of hints) {
      const key = mapKeyToBytes(mapKey);
      const record = hint.unflushed ?? this.#read(target, hint);
      if (record !== undefined) yield { key, record };
      else {
        this.#context.logger.error('a damaged hint is given up', { target });
        this.#giveUp(target, [mapKey]);
      }
    }
  }

  /** Forgets a delivered hint, unless a newer version has taken its place. */
  removeHint(target: string, key: Uint8Array, version: Version): void {
    const mapKey = bytesToMapKey(key);
    if (!this.#isKept(target, mapKey, version)) return;
    // A row that stays because the disk is full is delivered once more after a restart.
    this.#own(this.#removeRows(target, this.#take(target, mapKey)));
  }

  /** Gives up a hint that can never be delivered, unless a newer version has taken its place. */
  abandonHint(target: string, key: Uint8Array, version: Version): void {
    const mapKey = bytesToMapKey(key);
    if (this.#isKept(target, mapKey, version)) this.#giveUp(target, [mapKey]);
  }

  /** Gives up all hints for a target. @returns how many. */
  dropHints(target: string): number {
    const dropped = [...this.#of(target).hints.keys()];
    this.#giveUp(target, dropped);
    return dropped.length;
  }

  /** Gives up the hints for a target that are older than the limit. */
  expireHints(target: string): void {
    const expired: string[] = [];
    for (const [mapKey, hint] of this.#of(target).hints) {
      // Hints keep the place and time of the first version they held, so the rest is younger.
      if (this.#ageMs(hint) < this.#context.limits.hintAgeMsMax) break;
      expired.push(mapKey);
    }
    this.#giveUp(target, expired);
  }

  /** How many hints wait for a target. */
  hintCount(target: string): number {
    return this.#targets.get(target)?.hints.size ?? 0;
  }

  /** What is kept for a target, without the hints themselves. */
  hintSummary(target: string): HintSummary {
    const { hints, bytes, dropped } = this.#of(target);
    const [oldest] = hints.values();
    return { count: hints.size, bytes, oldestAgeMs: oldest && this.#ageMs(oldest), dropped };
  }

  /** What a target may lack; `undefined` if that is nothing, as far as this node knows. */
  backlogOf(target: string): ReplicaBacklog | undefined {
    const [oldest] = this.#of(target).hints.values();
    const dirtyTokens = this.dirtyTokens(target).tokens().length;
    if (oldest === undefined && dirtyTokens === 0) return undefined;
    const nowMs = this.#context.clock.realtimeMs();
    const dirtySinceMs = dirtyTokens === 0 ? nowMs : (this.#dirtySince.of(target) ?? nowMs);
    const sinceMs = Math.min(dirtySinceMs, oldest?.keptAtMs ?? nowMs);
    return { node: target, count: this.hintCount(target), dirtyTokens, sinceMs };
  }

  /** Whether nobody lacks anything of some tokens, as far as known, that is older than a clock. */
  isClear(tokens: TokenSet, clock: bigint): boolean {
    const { nodes, partitioner } = this.#context.ring.current;
    if (nodes.some((node) => !this.dirtyTokens(node).common(tokens).isEmpty)) return false;
    return [...this.#targets.values()].every(({ hints }) => {
      if (hints.size > lookedThroughMax) return false;
      for (const [mapKey, hint] of hints) {
        if (hint.madeAtClock >= clock) continue;
        if (tokens.has(partitioner.tokenOf(mapKeyToBytes(mapKey)))) return false;
      }
      return true;
    });
  }

  /** Settles when all hints kept, removed or given up so far are durably so, or that has failed. */
  async settled(): Promise<void> {
    await Promise.all(this.#underWay);
  }

  #change(target: string, change: (dirty: TokenSet) => TokenSet): Promise<void> {
    const changed = this.#context.state.update((state) => {
      const before = state.dirty.get(target) ?? noTokens;
      const after = change(before);
      if (after === before) return state;
      return { ...state, dirty: new Map(state.dirty).set(target, after) };
    });
    const sinceMs = this.#dirtySince.of(target) ?? this.#context.clock.realtimeMs();
    this.#dirtySince.set(target, this.dirtyTokens(target).isEmpty ? undefined : sinceMs);
    return changed;
  }

  #ageMs(hint: KeptHint): number {
    return Math.max(0, this.#context.clock.realtimeMs() - hint.keptAtMs);
  }

  async #flush(
    target: string,
    mapKey: string,
    hint: KeptHint,
    record: VersionedValue,
  ): Promise<void> {
    const rowKey = hintRowKey(target, hint.sequence);
    const value = encodeHint(rowKey, mapKeyToBytes(mapKey), hint.keptAtMs, record);
    try {
      await this.#context.tables.write([{ table: 'hints', key: rowKey, value }]);
      hint.unflushed = undefined;
    } catch {
      // If a newer version has taken its place, that one is kept or marks the token.
      if (this.#of(target).hints.get(mapKey) === hint) this.#giveUp(target, [mapKey]);
    }
  }

  /** The record of a hint, as its row has it; `undefined` if that is damaged. */
  #read(target: string, { sequence, version }: KeptHint): VersionedValue | undefined {
    const rowKey = hintRowKey(target, sequence);
    const value = this.#context.tables.get('hints', rowKey);
    const record = value && decodeHint(rowKey, value)?.record;
    return compareVersions(record?.version, version) === 0 ? record : undefined;
  }

  #isKept(target: string, mapKey: string, version: Version): boolean {
    return compareVersions(this.#of(target).hints.get(mapKey)?.version, version) === 0;
  }

  /** Takes a hint out of the index. @returns the number of its row, if there was one. */
  #take(target: string, mapKey: string): readonly number[] {
    const kept = this.#of(target);
    const hint = kept.hints.get(mapKey);
    if (hint === undefined) return [];
    kept.hints.delete(mapKey);
    kept.bytes -= hint.bytes;
    return [hint.sequence];
  }

  /** Marks the tokens of keys, then forgets the hints that are kept for them. */
  #giveUp(target: string, mapKeys: readonly string[]): void {
    if (mapKeys.length === 0) return;
    const { partitioner } = this.#context.ring.current;
    this.#of(target).dropped += mapKeys.length;
    const rows = mapKeys.flatMap((mapKey) => this.#take(target, mapKey));
    const tokens = mapKeys.map((mapKey) => partitioner.tokenOf(mapKeyToBytes(mapKey)));
    const marked = this.mark(target, TokenSet.of(tokens));
    this.#own(marked.then(() => this.#removeRows(target, rows)));
  }

  async #removeRows(target: string, sequences: readonly number[]): Promise<void> {
    for (let from = 0; from < sequences.length; from += removedAtOnce) {
      const some = sequences.slice(from, from + removedAtOnce);
      const rowKeys = some.map((sequence) => hintRowKey(target, sequence));
      await this.#context.tables.write(rowKeys.map(removalOf));
    }
  }

  /** Holds work until it has ended. Where it fails rows stay, and the process knows why. */
  #own(work: Promise<void>): void {
    const owned = work
      .catch(() => undefined)
      .finally(() => {
        this.#underWay.delete(owned);
      });
    this.#underWay.add(owned);
  }

  #load(): void {
    const { logger, tables } = this.#context;
    const ring = this.#context.ring.current;
    const missed = new Map<string, TokenSet>();
    const removed: Uint8Array[] = [];
    let lost = 0;
    tables.scan('hints', new Uint8Array(), ({ key: rowKey, value }) => {
      const row = decodeHint(rowKey, value);
      const isInRing = row !== undefined && ring.nodes.includes(row.target);
      if (isInRing && row.record !== undefined) {
        removed.push(...this.#enter(row, row.record));
        return true;
      }
      lost++;
      removed.push(rowKey);
      // If nobody can tell what was missed, or by whom, it may be anything of any node. What a node
      // missed that has left the ring is missed by those that hold its tokens now.
      const tokens = row ? TokenSet.of([ring.partitioner.tokenOf(row.key)]) : allTokens;
      for (const target of isInRing ? [row.target] : ring.nodes) {
        missed.set(target, tokens.union(missed.get(target) ?? noTokens));
      }
      return true;
    });
    if (lost > 0) logger.warn('hints that cannot be delivered are given up', { hints: lost });
    if (removed.length === 0) return;
    const marks = [...missed].map(([target, tokens]) =>
      this.mark(target, tokens.common(ring.tokensHeld(target))),
    );
    this.#own(Promise.all(marks).then(() => tables.write(removed.map(removalOf))));
  }

  /**
   * Takes a row into the index. @returns the rows it makes needless: a removal that a full disk did
   * not take may have left two of one key.
   */
  #enter(row: HintRow, record: VersionedValue): readonly Uint8Array[] {
    const { version } = record;
    const { target, sequence, key, keptAtMs } = row;
    this.#nextSequence = Math.max(this.#nextSequence, sequence + 1);
    const mapKey = bytesToMapKey(key);
    const kept = this.#of(target);
    const other = kept.hints.get(mapKey);
    if (compareVersions(other?.version, version) >= 0) return [hintRowKey(target, sequence)];
    const bytes = recordBytes(key, record);
    kept.bytes += bytes - (other?.bytes ?? 0);
    const madeAtClock = madeAt(record);
    kept.hints.set(mapKey, {
      sequence,
      keptAtMs,
      version,
      madeAtClock,
      bytes,
      unflushed: undefined,
    });
    return other === undefined ? [] : [hintRowKey(target, other.sequence)];
  }

  #of(target: string): TargetHints {
    const known = this.#targets.get(target);
    if (known !== undefined) return known;
    const fresh = { hints: new Map<string, KeptHint>(), bytes: 0, dropped: 0 };
    this.#targets.set(target, fresh);
    return fresh;
  }
}

function removalOf(rowKey: Uint8Array): TableChange {
  return { table: 'hints', key: rowKey, value: undefined };
}

interface TargetHints {
  /** By key, in the order in which they were kept. */
  readonly hints: Map<string, KeptHint>;
  bytes: number;
  dropped: number;
}

interface KeptHint {
  /** The number of its row. */
  readonly sequence: number;
  /** By the time of day, since it outlives the process. */
  readonly keptAtMs: number;
  readonly version: Version;
  /** When its record was made. */
  readonly madeAtClock: bigint;
  readonly bytes: number;
  /** The record until it is durable. */
  unflushed: VersionedValue | undefined;
}
