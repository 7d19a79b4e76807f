import { compareBytes, keyAfter } from '../../base/bytes.ts';
import { isWithin } from '../../model/key-range.ts';
import { RecordPacker } from '../../model/packed-records.ts';
import { partsOf, type Token } from '../../model/partitioner.ts';
import {
  absentSinceMsIn,
  isGoneBy,
  isLasting,
  isRecord,
  isTombstone,
  recordIn,
  versionIn,
} from '../../model/record-layout.ts';
import type { RingView } from '../../model/ring.ts';
import { TokenSet } from '../../model/token-set.ts';
import { clockToMs } from '../../model/version.ts';
import { isAbsentBefore } from '../../model/versioned-value.ts';
import { type Clock, sleep } from '../../runtime/clock.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { KeyedVersion } from '../protocol/data-messages.ts';
import {
  failedReply,
  type ReplicaReply,
  type ReplicaRequest,
  refused,
} from '../protocol/replica-messages.ts';
import type { SliceRequest } from '../protocol/slice-messages.ts';
import type { Storage } from '../storage/records/storage.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import type { ReplicaReadsContext } from './replica-reads.ts';
import { isFencedOff } from './ring-fence.ts';
import { SliceDigest } from './slice-digest.ts';

type ListRequest = Extract<ReplicaRequest, { readonly operation: 'list' }>;
type Request = Extract<ReplicaRequest, SliceRequest>;
type Slice = Pick<SliceRequest, 'range' | 'tokens' | 'isReverse' | 'limit' | 'bytesMax'>;

/** Limits of one slice. The last record may exceed the byte limit. */
const sliceKeysMax = 4_000;
const sliceBytesMax = 1024 * 1024;
const listedMax = 512;
/** Limit on scanned keys, including skipped tombstones and the keys of other tokens. */
const scannedKeysMax = 2 * sliceKeysMax;

/** Serves range reads in bounded slices, each of which takes a few milliseconds. */
export class ReplicaSlices {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #ring: RingView;
  readonly #storage: Storage;
  readonly #gcThresholds: GcThresholdStore;
  readonly #node: string;
  #lastRead: Promise<unknown> = Promise.resolve();

  constructor({ clock, logger, ring, storage, gcThresholds, node }: ReplicaReadsContext) {
    this.#clock = clock;
    this.#logger = logger;
    this.#ring = ring;
    this.#storage = storage;
    this.#gcThresholds = gcThresholds;
    this.#node = node;
  }

  /** Lists the next keys of some tokens with their versions. */
  list({ key: start, end, tokens }: ListRequest): ReplicaReply {
    const keys: KeyedVersion[] = [];
    const range = { start, end };
    const slice = { range, tokens, isReverse: false, limit: listedMax, bytesMax: sliceBytesMax };
    const { corrupt, last } = this.#walk(slice, (key, record) => {
      keys.push({ key, version: versionIn(record) });
      return true;
    });
    if (corrupt.length > listedMax) return refused('corrupt');
    return { outcome: 'listed', keys, corrupt, next: last && keyAfter(last) };
  }

  /** Reads one slice per event loop iteration, so that scans do not starve other requests. */
  read(request: Request): Promise<ReplicaReply> {
    const turn = this.#lastRead.then(() => sleep(this.#clock, 0));
    const read = turn
      .then(() => this.#read(request))
      .catch((error: unknown): ReplicaReply => {
        this.#logger.error('reading failed', { reason: String(error) });
        return failedReply;
      });
    this.#lastRead = read;
    return read;
  }

  #read(request: Request): ReplicaReply {
    const ring = this.#ring.current;
    // The ring may have changed while the request was queued.
    if (isFencedOff(ring, request)) return refused('stale-ring');
    const held = ring.tokensHeld(this.#node);
    const isHeld = TokenSet.fromBytes(request.tokens).without(held).isEmpty;
    if (!isHeld) return refused('not-a-replica');
    if (this.#isDoubted(request.tokens)) return refused('not-now');
    const packer = new RecordPacker();
    const sent = TokenSet.fromBytes(request.sent);
    const groups = request.groups.map((tokens) => {
      return { tokens: TokenSet.fromBytes(tokens), digest: new SliceDigest() };
    });
    const { expiredByMs } = request;
    const digestOf = (token: Token) => groups.find(({ tokens }) => tokens.has(token))?.digest;
    const skip: Skip = (record, token) => {
      const digest = expiredByMs !== undefined && isTombstone(record) ? digestOf(token) : undefined;
      if (digest === undefined || this.#isAbsent(token, record)) return false;
      digest.addTombstone(record);
      return true;
    };
    const visit: Visit = (key, record, token) => {
      digestOf(token)?.add(key, record);
      if (expiredByMs !== undefined && isGoneBy(record, expiredByMs)) return false;
      if (!sent.has(token)) return true;
      if (request.isOutline) packer.addOutline(key, record);
      else packer.add(key, record);
      return true;
    };
    const { corrupt, last } = this.#walk(request, visit, skip);
    if (corrupt.length > sliceKeysMax) return refused('corrupt');
    const digests = groups.map(({ digest }) => digest.end());
    return { outcome: 'slice', records: packer.packed(), digests, corrupt, last };
  }

  /**
   * Whether readers may have seen, before a crash, newer records of these tokens than are stored.
   */
  #isDoubted(bytes: Uint8Array): boolean {
    const tokens = TokenSet.fromBytes(bytes);
    return this.#storage.proposals.doubtedKeys().some((key) => tokens.has(this.#tokenOf(key)));
  }

  /**
   * Visits the encoded records of a slice. Their buffers are valid only during the callback.
   *
   * @returns the corrupt keys, and the last key if the slice ends before the range does.
   */
  #walk(slice: Slice, visit: Visit, skip?: Skip) {
    const { range, isReverse } = slice;
    const tokens = TokenSet.fromBytes(slice.tokens);
    const last = this.#visit(slice, tokens, visit, skip);
    // A key with a corrupt record must not look absent.
    const corrupt = this.#storage.corrupt.keys().filter((key) => {
      const isBehind = last !== undefined && compareBytes(key, last) * (isReverse ? -1 : 1) > 0;
      return !isBehind && isWithin(key, range) && tokens.has(this.#tokenOf(key));
    });
    return { corrupt, last };
  }

  #visit(
    { range, isReverse, ...slice }: Slice,
    tokens: TokenSet,
    visit: Visit,
    skip: Skip | undefined,
  ): Uint8Array | undefined {
    const { partitioner } = this.#ring.current;
    let keysLeft = Math.min(slice.limit, sliceKeysMax);
    let bytesLeft = Math.min(slice.bytesMax, sliceBytesMax);
    let token: Token = 0;
    const isWanted = (key: Uint8Array, record: Uint8Array) => {
      token = partitioner.tokenOf(key);
      return tokens.has(token) && skip?.(record, token) !== true;
    };
    const onRecord = (key: Uint8Array, record: Uint8Array) => {
      if (this.#isAbsent(token, record) || !visit(key, record, token)) return true;
      keysLeft--;
      bytesLeft -= key.length + record.length;
      return keysLeft > 0 && bytesLeft > 0;
    };
    const parts = partsOf(partitioner, tokens.tokens(), range);
    for (const part of isReverse ? [...parts].reverse() : parts) {
      const walk = { range: part, isReverse, keysMax: scannedKeysMax };
      const last = this.#storage.visit(walk, isWanted, onRecord);
      if (last !== undefined) return last;
    }
    return undefined;
  }

  /** Whether the record was deleted or expired below the token's GC threshold. */
  #isAbsent(token: Token, record: Uint8Array): boolean {
    if (isLasting(record)) return false;
    const threshold = this.#gcThresholds.gcThresholdOf(token);
    if (threshold === 0n) return false;
    // Decoding would dominate a scan of tombstones, and only a tie in milliseconds needs it.
    const marginMs = clockToMs(threshold) - absentSinceMsIn(record);
    if (marginMs !== 0) return marginMs > 0;
    return isRecord(record) && isAbsentBefore(recordIn(record), threshold);
  }

  #tokenOf(key: Uint8Array): Token {
    return this.#ring.current.partitioner.tokenOf(key);
  }
}

/** @returns whether the record counts against the limits of the slice. */
type Visit = (key: Uint8Array, record: Uint8Array, token: Token) => boolean;
/** Handles a record without the cost of verifying it, if possible. @returns whether it did. */
type Skip = (unverified: Uint8Array, token: Token) => boolean;
