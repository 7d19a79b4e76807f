import { bytesToMapKey, compareBytes } from '../../../base/bytes.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import type { RequestCoalescer } from '../../../base/request-coalescer.ts';
import type { Semaphore } from '../../../base/semaphore.ts';
import {
  isEmptyRange,
  isWithin,
  type KeyRange,
  rangeBehind,
  rangeUpTo,
} from '../../../model/key-range.ts';
import { PackedRecord } from '../../../model/packed-records.ts';
import type { ListQuery } from '../../../model/range-request.ts';
import type { ReadRequest, ReadResult } from '../../../model/request.ts';
import { isThresholdVersion } from '../../../model/version.ts';
import { sleep } from '../../../runtime/clock.ts';
import { askReplica } from '../../protocol/ask-replica.ts';
import { isOverdue, isStale } from '../../protocol/replica-messages.ts';
import type { SliceReply, SliceRequest } from '../../protocol/slice-messages.ts';
import type { CoordinatorContext } from '../plan/context.ts';
import { compareSlices, ListCore, mergeRecords } from './list-core.ts';
import { groupByNode, type ListGroup, type ListLane, planList } from './list-plan.ts';

/** The dependencies of a {@link ListOperation}. */
export interface ListContext extends CoordinatorContext {
  readonly get: (request: ReadRequest) => Promise<ReadResult>;
  /** The error to fail with while the node is closed to clients. */
  readonly refusal: () => QuorateError | undefined;
  readonly openLists: OpenLists;
}

/** State shared by all lists on a node, which bounds their total memory. */
interface OpenLists {
  count: number;
  readonly reads: Semaphore;
  /** Lets concurrent lists of the same range share page reads. */
  readonly joined: RequestCoalescer<ListPage | QuorateError>;
}

/** Filters the records of a list. */
export type IsListed = (
  record: PackedRecord,
  /** Monotonic time at which the replicas were queried. */
  askedAtMs: number,
) => boolean;

type Query = Omit<ListQuery, 'limit'> & { readonly limit?: number | undefined };

/** Page size limits. The byte limit applies to the first node queried. */
const pageKeysMax = 1_000;
const pageBytesMax = 256 * 1024;
/** After a digest mismatch: concurrent gets, and the bytes after which the page is cut short. */
const concurrentGetsMax = 32;
const readBytesMax = 1024 * 1024;
/** Long enough for an unresponsive node to be marked down. */
const sliceTimeoutMs = 2_000;
const getTimeoutMs = 2_000;
/** Retries per page, and the delay between them. */
const failuresMax = 5;
const retryDelayMs = 100;
/** Above this many open lists, read-ahead is disabled to save memory. */
const readingAheadMax = 16;

/**
 * Runs one list, page by page.
 *
 * For each lane (tokens read from the same replicas), one replica sends records and the others that
 * the level requires send digests. Matching digests prove that every key satisfies the level. On a
 * mismatch the versions are compared, and each differing key is read with a get, which also
 * completes partial writes.
 *
 * If a node fails or the ring changes, only the current page is read again, with a new plan.
 */
export class ListOperation {
  readonly #context: ListContext;
  readonly #query: Query;
  readonly #isListed: IsListed | undefined;
  readonly #avoided = new Set<string>();
  #keysLeft: number;
  /** Size of the next page. It doubles, because a page may contain only tombstones. */
  #pageKeys: number;

  constructor(context: ListContext, query: Query, isListed?: IsListed) {
    this.#context = context;
    this.#query = query;
    this.#isListed = isListed;
    this.#keysLeft = query.limit ?? Number.POSITIVE_INFINITY;
    this.#pageKeys = Math.min(this.#keysLeft, pageKeysMax);
  }

  /**
   * Yields the records in order, and reads the next page while the caller consumes one.
   *
   * @throws QuorateError as a get at the level of the list.
   */
  async *run(): AsyncIterable<readonly PackedRecord[]> {
    const { openLists } = this.#context;
    openLists.count++;
    let reading: Promise<ListPage | QuorateError> | undefined = this.#read(this.#query.range);
    try {
      while (reading !== undefined) {
        const page: ListPage | QuorateError = await reading;
        reading = undefined;
        if (page instanceof QuorateError) throw page;
        const { records, remaining } = page;
        this.#pageKeys = Math.min(2 * this.#pageKeys, pageKeysMax);
        const taken = records.length > this.#keysLeft ? records.slice(0, this.#keysLeft) : records;
        this.#keysLeft -= taken.length;
        const isCrowded = openLists.count > readingAheadMax;
        const hasMore = remaining !== undefined && this.#keysLeft > 0;
        if (hasMore && !isCrowded) reading = this.#read(remaining);
        if (taken.length > 0) yield taken;
        if (hasMore && isCrowded) reading = this.#read(remaining);
      }
    } finally {
      openLists.count--;
      await reading;
    }
  }

  /** Cancels the list, which would otherwise keep scanning until it finds a key to yield. */
  end(): void {
    this.#keysLeft = 0;
  }

  /** Reads the next page, coalescing identical reads. Errors are returned, not thrown. */
  #read(range: KeyRange): Promise<ListPage | QuorateError> {
    const { isKeysOnly, isReverse, level } = this.#query;
    const bounds = [range.start, range.end].map((key) => key && bytesToMapKey(key));
    const options = [this.#pageKeys, isKeysOnly, isReverse, level, this.#isListed !== undefined];
    const name = JSON.stringify([...bounds, ...options]);
    return this.#context.openLists.joined.run(name, () => this.#readNow(range));
  }

  #readNow(range: KeyRange): Promise<ListPage | QuorateError> {
    return this.#context.openLists.reads.run(async () => {
      for (let failures = 0; ; failures++) {
        try {
          return await this.#readPage(range);
        } catch (error: unknown) {
          const problem = QuorateError.from(error);
          if (failures === failuresMax || !problem.retryable) return problem;
        }
        await this.#pause();
      }
    });
  }

  #pause(): Promise<void> {
    return sleep(this.#context.clock, retryDelayMs);
  }

  async #readPage(all: KeyRange): Promise<ListPage> {
    const { clock, refusal, replicas, ring } = this.#context;
    const problem = refusal();
    if (problem !== undefined) throw problem;
    const { level, isReverse } = this.#query;
    const { epoch, partitioner } = ring.current;
    const lanes = planList(ring.current, replicas, { range: all, level }, this.#avoided);
    const askedAtMs = clock.monotonicMs();
    const core = new ListCore(all, groupByNode(lanes), isReverse);
    await this.#askAll(core, epoch);
    const mismatched = lanes.filter((lane) => !core.isAgreed(lane));
    const judged = await Promise.all(
      mismatched.map((lane) => this.#readLane(lane, { range: core.range, epoch })),
    );
    const isVerified = ({ key }: PackedRecord) => {
      const token = partitioner.tokenOf(key);
      return mismatched.every(({ tokens }) => !tokens.has(token));
    };
    const sent = core.sent();
    const verified =
      mismatched.length === 0 ? sent : sent.map((records) => records.filter(isVerified));
    const lists = [...verified, ...judged.map(({ records }) => records)];
    const merged = mergeRecords(lists, isReverse);
    const isListed = this.#isListed;
    const found = isListed ? merged.filter((one) => isListed(one, askedAtMs)) : merged;
    const [cut] = judged
      .flatMap(({ last }) => last ?? [])
      .sort((left, right) => compareBytes(left, right) * (isReverse ? -1 : 1));
    const last = cut ?? core.last;
    const remaining = last && rangeBehind(all, last, isReverse);
    return {
      records:
        cut === undefined
          ? found
          : found.filter(({ key }) => isWithin(key, rangeUpTo(all, cut, isReverse))),
      remaining: remaining && isEmptyRange(remaining) ? undefined : remaining,
    };
  }

  /** Queries the nodes until all slices cover the same range. */
  async #askAll(core: ListCore, epoch: number): Promise<void> {
    const { range: all } = core;
    for (let parts = core.toAsk(); parts.length > 0; parts = core.toAsk()) {
      const { range } = core;
      const share = parts.length === 1 ? parts[0]?.share : 1;
      const limits = range === all ? this.#limits(share ?? 1) : noLimits;
      const requests = parts.map(async (part) => {
        const slice = await this.#askPart(part, { range, epoch, ...limits });
        core.add(part.node, range, slice);
      });
      await Promise.all(requests);
    }
  }

  /** @param share the fraction of the keys that the node is expected to hold. */
  #limits(share: number): Limits {
    const wanted = this.#pageKeys;
    // The mean plus three standard deviations of a binomial distribution.
    const expected = wanted * share + 3 * Math.sqrt(wanted * share * (1 - share));
    return { limit: Math.ceil(expected), bytesMax: pageBytesMax };
  }

  #askPart({ node, tokens, sent, compared }: ListGroup, planned: Planned & Limits) {
    return this.#ask(node, {
      ...planned,
      tokens: tokens.toBytes(),
      sent: sent.toBytes(),
      groups: compared.map((lane) => lane.tokens.toBytes()),
      isOutline: this.#query.isKeysOnly,
    });
  }

  /** Compares a lane's replicas key by key, and gets the keys that differ. */
  async #readLane({ source, witnesses, tokens }: ListLane, planned: Planned): Promise<LaneRecords> {
    const { isReverse, isKeysOnly } = this.#query;
    const slice = { ...planned, ...noLimits, tokens: tokens.toBytes(), sent: tokens.toBytes() };
    const [held, ...outlines] = await Promise.all([
      this.#ask(source, { ...slice, groups: [], isOutline: isKeysOnly }),
      ...witnesses.map((node) => this.#ask(node, { ...slice, groups: [], isOutline: true })),
    ]);
    const { keys, last } = compareSlices(held, outlines, isReverse);
    const records: PackedRecord[] = [];
    let bytes = 0;
    for (let from = 0; from < keys.length; from += concurrentGetsMax) {
      const some = keys.slice(from, from + concurrentGetsMax);
      const read = await Promise.all(some.map(({ key, record }) => record ?? this.#get(key)));
      for (const record of read) {
        if (record === undefined) continue;
        records.push(record);
        bytes += record.length;
      }
      if (bytes > readBytesMax) return { records, last: some.at(-1)?.key };
    }
    return { records, last };
  }

  async #get(key: Uint8Array): Promise<PackedRecord | undefined> {
    const { level } = this.#query;
    const request = { key, level, timeoutMs: getTimeoutMs, isExplained: false, isRaw: true };
    const { record } = await this.#context.get(request);
    if (record === undefined || isThresholdVersion(record.version)) return undefined;
    return PackedRecord.of({ key, record });
  }

  async #ask(
    node: string,
    slice: Omit<SliceRequest, 'operation' | 'isReverse'> & Planned,
  ): Promise<SliceReply> {
    const { isReverse } = this.#query;
    const request = { operation: 'read-slice', isReverse, ...slice } as const;
    const reply = await askReplica(this.#context, node, request, 'urgent', sliceTimeoutMs);
    if (reply.outcome === 'slice') return reply;
    if (!isStale(reply)) this.#avoided.add(node);
    const code = isOverdue(reply) ? 'READ_TIMEOUT' : 'REPLICA_FAILURE';
    throw new QuorateError(code, { node, mayHaveApplied: false });
  }
}

type Limits = Pick<SliceRequest, 'limit' | 'bytesMax'>;

/** Replicas still apply their own limits. */
const noLimits: Limits = { limit: 0xffff_ffff, bytesMax: 0xffff_ffff };

/** A range to read and the ring epoch of its plan. */
interface Planned {
  readonly range: KeyRange;
  readonly epoch: number;
}

/** A lane's records; `last` is set if they stop before the end of the range. */
interface LaneRecords {
  readonly records: readonly PackedRecord[];
  readonly last: Uint8Array | undefined;
}

/** One page of a list, and the range that remains after it. */
export interface ListPage {
  readonly records: readonly PackedRecord[];
  readonly remaining: KeyRange | undefined;
}
