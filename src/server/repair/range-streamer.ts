import { keyAfter } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { isSameEnd, type KeyRange } from '../../model/key-range.ts';
import type { PackedRecord } from '../../model/packed-records.ts';
import type { TokenSet } from '../../model/token-set.ts';
import { compareVersions } from '../../model/version.ts';
import type { VersionedValue } from '../../model/versioned-value.ts';
import { isSucceededBy } from '../paxos/acceptor.ts';
import { restAfter } from '../process/pause.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { KeyedVersion } from '../protocol/data-messages.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { byVersion } from '../protocol/paxos-messages.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { SharedDigests } from '../storage/records/shared-digests.ts';
import type { ProposalStore, RecordStore } from '../storage/records/storage.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import type { StoredTimestamps } from '../storage/state/stored-timestamps.ts';
import { CopyRounds } from './copy-rounds.ts';
import {
  type ComparedSlice,
  isAllOf,
  RangeComparison,
  type RangeComparisonInit,
} from './range-comparison.ts';
import type { ThresholdExchange } from './threshold-exchange.ts';

/**
 * Copies what this node lacks of some tokens from all their other replicas. Where a source holds something
 * else, see RangeComparison, it lists its keys and versions; only what is newer than the own copy is
 * fetched, and it keeps its version. So a copy between nearly equal replicas costs little, and copying
 * twice changes nothing. Where everything differs, whole records come at once as long as many are missing.
 * Below the own seal only a source with a floor at least as high is believed.
 *
 * One copy runs at a time, and rests after each slice for as long as the slice took: clients'
 * requests come first.
 */
export interface RangeStreamerContext extends NodeContext {
  readonly storage: ProposalStore & RecordStore;
  readonly replicas: ReplicaDirectory;
  readonly floors: GcThresholdStore;
  readonly floorsOf: Pick<ThresholdExchange, 'ask'>;
  readonly own: CopyKeeper;
  /** See AntiEntropy. */
  readonly comparedAt: Pick<StoredTimestamps, 'set'>;
  readonly sharedDigests: SharedDigests;
}

/** The own replica, which stores what was copied. */
interface CopyKeeper {
  keepCopy(key: Uint8Array, record: VersionedValue, isTrusted: boolean): Promise<boolean>;
}

/** How far a copy from one source has come. */
export interface CopyProgress {
  /** The key at which the next slice begins; `undefined` after the last. */
  readonly next: Uint8Array | undefined;
  /** How many keys were missing since the last time and are here now. */
  readonly copied: number;
  /** Keys since the last time whose records are damaged at the source. */
  readonly damaged: readonly Uint8Array[];
}

/** Where a part of a copy has ended: the next key, if any is left. */
type Ended = Pick<CopyProgress, 'next'>;

interface CopyOptions {
  /** The key to begin at; the first by default. */
  readonly start?: Uint8Array | undefined;
  /** The key before which it ends; none by default. */
  readonly end?: Uint8Array | undefined;
  /**
   * Called after each slice; the copy continues when it has settled. Without it, a damaged record at the
   * source ends the copy.
   */
  readonly onProgress?: (progress: CopyProgress) => Promise<void>;
  /**
   * That of the ring in which this node enters the tokens. The source must know it, and is believed whatever
   * its floors are.
   */
  readonly epoch?: number;
  /** Whether nothing waits for it: it rests nine times as long as it works then. */
  readonly isPatient?: boolean;
}

/** A copy from one source. */
interface Copy extends RangeComparisonInit {
  readonly end: Uint8Array | undefined;
  readonly onProgress: CopyOptions['onProgress'] | undefined;
  readonly isTrusted: (key: Uint8Array) => boolean;
}

const fetchedAtOnce = 32;
/** How many records come at once where many are missing: what takes a source some milliseconds. */
const copiedAtOnce = 256;
const copiedBytesMax = 256 * 1024;
/** After so many others are served, for some times as long as that took: the disk has work with them as well. */
const storedAtOnce = 64;
const storingPatience = 3;
const patience = 9;
/** How many keys a list of what was noted has, unless it is the last. */
export const notedAtOnce = 512;

export class RangeStreamer {
  readonly #context: RangeStreamerContext;
  readonly #rounds: CopyRounds;
  #isStopped = false;

  constructor(context: RangeStreamerContext) {
    this.#context = context;
    this.#rounds = new CopyRounds(context, this);
  }

  /** Settles when no round is under way; copies from one source end after their slice. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#rounds.stop();
  }

  /** See CopyRoundService. */
  want(round: bigint, tokens: TokenSet): boolean {
    return this.#rounds.want(round, tokens);
  }

  /** Copies one key from whichever of its other replicas answer. */
  async fetch(key: Uint8Array): Promise<void> {
    const ring = this.#context.ring.current;
    const replicas = ring.preferenceList(ring.partitioner.tokenOf(key));
    const others = replicas.filter((node) => node !== this.#context.node);
    await Promise.all(others.map((source) => this.#copyKey(source, key, false)));
  }

  /**
   * Copies what is missing of some tokens from one of their other replicas.
   *
   * @returns whether all of it was copied; not if the source fails, refuses or is gone.
   */
  async copyFrom(
    source: string,
    tokens: TokenSet,
    { start = new Uint8Array(), end, onProgress, epoch, isPatient = false }: CopyOptions = {},
  ): Promise<boolean> {
    const { clock, floors, floorsOf, ring } = this.#context;
    const theirs = await floorsOf.ask(source);
    if (theirs === undefined) return false;
    const isTrusted = (other: Uint8Array) => {
      const token = ring.current.partitioner.tokenOf(other);
      return epoch !== undefined || theirs.of(token) >= floors.closedTimestampOf(token);
    };
    const comparison = new RangeComparison(this.#context, { source, tokens, epoch });
    const copy = { source, tokens, end, epoch, onProgress, isTrusted };
    for (let key: Uint8Array | undefined = start; key !== undefined; ) {
      const beganMs = clock.monotonicMs();
      const slice = await comparison.next({ start: key, end });
      if (slice === undefined || !(await this.#rest(beganMs, isPatient))) return false;
      const isNew = isAllOf(slice, key);
      const done: Ended | undefined =
        (isNew && (await this.#copyRecords(copy, key))) || (await this.#mend(copy, slice));
      if (done === undefined) return false;
      key = isSameEnd(done.next, end) ? undefined : done.next;
    }
    return true;
  }

  /** Copies what is missing where a comparison has found differences; `undefined` if not all of it. */
  async #mend(copy: Copy, { differing, end }: ComparedSlice): Promise<Ended | undefined> {
    for (const range of differing) if (!(await this.#copyRange(copy, range))) return undefined;
    await copy.onProgress?.({ next: end, copied: 0, damaged: [] });
    return { next: end };
  }

  /** Copies what is missing in a range that differs. */
  async #copyRange(copy: Copy, { start, end }: KeyRange): Promise<boolean> {
    const { source, tokens, epoch, onProgress, isTrusted } = copy;
    for (let key = start; ; ) {
      const beganMs = this.#context.clock.monotonicMs();
      const listed = await askReplica(this.#context, source, {
        operation: 'list',
        epoch,
        key,
        end,
        tokens: tokens.toBytes(),
      });
      if (listed.outcome !== 'listed') return false;
      const newer = listed.keys.filter((listedKey) => this.#misses(listedKey));
      if (!(await this.#fetch(source, newer, isTrusted, epoch))) return false;
      const { damaged, next } = listed;
      if (damaged.length > 0 && onProgress === undefined) return false;
      await onProgress?.({ next: next ?? end, copied: newer.length, damaged });
      if (next === undefined) return true;
      key = next;
      if (!(await this.#rest(beganMs))) return false;
    }
  }

  /**
   * Copies records without comparing them first, as long as many of them are missing here.
   *
   * @returns `undefined` if the source refuses, as it does while readers may have seen more than it has stored.
   */
  async #copyRecords(copy: Copy, start: Uint8Array): Promise<Ended | undefined> {
    const { source, end, epoch, onProgress } = copy;
    const tokens = copy.tokens.toBytes();
    let done: Ended | undefined;
    for (let from = start; ; ) {
      const slice = await askReplica(this.#context, source, {
        ...{ operation: 'read-slice', epoch, tokens, sent: tokens, groups: [] },
        ...{ isReverse: false, isOutline: false, limit: copiedAtOnce, bytesMax: copiedBytesMax },
        range: { start: from, end },
      });
      if (slice.outcome !== 'slice' || this.#isStopped) return done;
      const { damaged, last, records } = slice;
      if (damaged.length > 0 && onProgress === undefined) return done;
      const copied = await this.#keep(copy, records.entries);
      if (copied === undefined) return done;
      const next = last && keyAfter(last);
      await onProgress?.({ next, copied, damaged });
      done = { next };
      if (next === undefined || copied < records.entries.length / 8) return done;
      from = next;
    }
  }

  /** Stores what is missing here, and rests in between. @returns how many; `undefined` if not all. */
  async #keep({ isTrusted }: Copy, entries: readonly PackedRecord[]): Promise<number | undefined> {
    const { clock } = this.#context;
    const stored: Promise<boolean>[] = [];
    for (let at = 0; at < entries.length; at += storedAtOnce) {
      const beganMs = clock.monotonicMs();
      for (const entry of entries.slice(at, at + storedAtOnce)) {
        if (!this.#misses(entry)) continue;
        // Others remember the key for longer than the rest of the slice.
        const key = Uint8Array.from(entry.key);
        stored.push(this.#store(key, entry.record, isTrusted(key)));
      }
      await restAfter(clock, beganMs, storingPatience);
    }
    return (await Promise.all(stored)).includes(false) ? undefined : stored.length;
  }

  /** Rests for as long as a step took. @returns whether to go on. */
  async #rest(beganMs: number, isPatient = false): Promise<boolean> {
    await restAfter(this.#context.clock, beganMs, isPatient ? patience : 1);
    return !this.#isStopped;
  }

  /**
   * Copies what another replica has noted in a round that raises floors. Both have taken the same floors
   * in it, so the source is believed below the own seal.
   *
   * @param from where the last copy ended; empty for the first.
   * @returns where this one has ended; `undefined` if not all was copied.
   */
  async copyNoted(
    source: string,
    round: bigint,
    from: Uint8Array,
  ): Promise<Uint8Array | undefined> {
    for (let key = from; !this.#isStopped; ) {
      const request = { operation: 'list-reclaim', round, key } as const;
      const listed = await askReplica(this.#context, source, request);
      if (listed.outcome !== 'listed' || listed.damaged.length > 0) return undefined;
      const newer = listed.keys.filter((listedKey) => this.#misses(listedKey));
      if (!(await this.#fetch(source, newer, () => true))) return undefined;
      const { keys, next = key } = listed;
      // More may come while a round is open, and waits for the next copy.
      if (keys.length < notedAtOnce) return next;
      key = next;
    }
    return undefined;
  }

  /**
   * Copies what another replica has accepted and not stored yet: this node's lost disk may have
   * accepted it too. Of two proposals that with the greatest ballot stays. It has to come before the
   * records, or what is stored in between would be missed.
   *
   * @returns a clock that no ballot is newer than which the source has promised; `undefined` if not all
   * was copied.
   */
  async copyProposals(
    source: string,
    tokens: TokenSet,
    epoch?: number,
  ): Promise<bigint | undefined> {
    const { storage } = this.#context;
    for (let key: Uint8Array = new Uint8Array(); ; ) {
      const listed = await askReplica(this.#context, source, {
        operation: 'list-proposals',
        epoch,
        key,
        tokens: tokens.toBytes(),
      });
      if (listed.outcome !== 'proposals' || this.#isStopped) return undefined;
      for (const proposal of listed.proposals) {
        if (this.#isCorrupt(proposal.key)) continue;
        const own = storage.proposalOf(proposal.key);
        if (!isSucceededBy(own, proposal, byVersion)) continue;
        await storage.propose(proposal.key, proposal);
        storage.doubt(proposal.key);
      }
      if (listed.next === undefined) return listed.promised;
      key = listed.next;
    }
  }

  /** The other replicas of some tokens, each with the tokens it shares with this node. */
  sourcesOf(tokens: TokenSet): ReadonlyMap<string, TokenSet> {
    const { node } = this.#context;
    const ring = this.#context.ring.current;
    const own = tokens.common(ring.tokensHeld(node));
    const sources = ring.nodes
      .filter((source) => source !== node)
      .map((source) => [source, own.common(ring.tokensHeld(source))] as const);
    return new Map(sources.filter(([, shared]) => !shared.isEmpty));
  }

  async #fetch(
    source: string,
    keys: readonly KeyedVersion[],
    isTrusted: (key: Uint8Array) => boolean,
    epoch?: number,
  ): Promise<boolean> {
    for (let from = 0; from < keys.length; from += fetchedAtOnce) {
      const some = keys.slice(from, from + fetchedAtOnce);
      const copied = await Promise.all(
        some.map(({ key }) => this.#copyKey(source, key, isTrusted(key), epoch)),
      );
      if (copied.includes(false)) return false;
    }
    return true;
  }

  /** Such a key gets its proposal when CorruptionRepair heals it, and must not hold up all others. */
  #isCorrupt(key: Uint8Array): boolean {
    try {
      this.#context.storage.proposalOf(key);
      return false;
    } catch (error: unknown) {
      if (error instanceof QuorateError && error.code === 'RECORD_DAMAGED') return true;
      throw error;
    }
  }

  #misses({ key, version }: KeyedVersion): boolean {
    try {
      return compareVersions(this.#context.storage.versionOf(key), version) < 0;
    } catch (error: unknown) {
      // A newer record may be stored over a damaged one, which CorruptionRepair heals.
      if (error instanceof QuorateError && error.code === 'RECORD_DAMAGED') return true;
      throw error;
    }
  }

  async #copyKey(
    source: string,
    key: Uint8Array,
    isTrusted: boolean,
    epoch?: number,
  ): Promise<boolean> {
    const question = { operation: 'read-value', epoch, key } as const;
    const found = await askReplica(this.#context, source, question);
    if (found.outcome !== 'ok') return false;
    if (found.record === undefined) return true;
    return this.#store(key, found.record, isTrusted);
  }

  /**
   * Stores what was copied, unless its token has left this node since the copy began: nobody would look after it
   * here, and should the token come back it would pass for current.
   */
  #store(key: Uint8Array, record: VersionedValue, isTrusted: boolean): Promise<boolean> {
    const { node, own, ring } = this.#context;
    const isHeld = ring.current.holds(node, ring.current.partitioner.tokenOf(key));
    return isHeld ? own.keepCopy(key, record, isTrusted) : Promise.resolve(true);
  }
}
