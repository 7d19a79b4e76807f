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
import { isOverdue, isStale, type ReplicaReply } from '../../protocol/replica-messages.ts';
import type { SliceReply, SliceRequest } from '../../protocol/slice-messages.ts';
import type { CoordinatorContext } from '../plan/context.ts';
import { judgeSlices, ListCore, mergeRecords } from './list-core.ts';
import { type ListGroup, type ListLane, partsOfNodes, planList } from './list-plan.ts';

/**
 * The shell of one list, which reads one stretch of keys after the other. For each group of tokens one
 * replica sends its records, and as many others as the level needs send a digest of the same keys. Where the
 * digests are equal, every key is held as a get at that level requires, and nobody has to be asked again.
 * Where they differ the versions are compared, and the keys that differ are read one by one, which finishes
 * what was half written.
 *
 * What was read stays valid. If a node fails or the ring changes, the list reads the same stretch again with
 * a new plan.
 */
export interface ListContext extends CoordinatorContext {
  readonly get: (request: ReadRequest) => Promise<ReadResult>;
  /** Why the node takes no requests; `undefined` if it does. */
  readonly refusal: () => QuorateError | undefined;
  readonly openLists: OpenLists;
}

/** What the lists of a node share, so that many of them take no more memory than a few. */
interface OpenLists {
  count: number;
  readonly reads: Semaphore;
  /** Those who list the same keys at the same time share what was read. */
  readonly joined: RequestCoalescer<Stretch | QuorateError>;
}

/** Whether a record has a place in the list; without it, all have. */
export type IsListed = (
  record: PackedRecord,
  /** When the replicas were asked for it, monotonic. */
  askedAtMs: number,
) => boolean;

type Query = Omit<ListQuery, 'limit'> & { readonly limit?: number | undefined };

/** How many keys are read at once, and how large they may be together at the node that is asked first. */
const stretchKeysMax = 1_000;
const stretchBytes = 256 * 1024;
/** Where replicas differ: how many keys are read at once, and how large their values get together. */
const readsAtOnce = 32;
const readBytesMax = 1024 * 1024;
/** By then a node that is silent counts as down. */
const sliceTimeoutMs = 2_000;
const getTimeoutMs = 2_000;
/** How often a list begins anew without getting any further, and how long it waits in between. */
const failuresMax = 5;
const restMs = 100;
/** With more lists open at a node, none of them keeps anything while its client reads. */
const readingAheadMax = 16;

export class ListOperation {
  readonly #context: ListContext;
  readonly #query: Query;
  readonly #isListed: IsListed | undefined;
  readonly #avoided = new Set<string>();
  #left: number;
  /** How many keys to read next: more each time, since none of the last may have had a value. */
  #stretchKeys: number;

  constructor(context: ListContext, query: Query, isListed?: IsListed) {
    this.#context = context;
    this.#query = query;
    this.#isListed = isListed;
    this.#left = query.limit ?? Number.POSITIVE_INFINITY;
    this.#stretchKeys = Math.min(this.#left, stretchKeysMax);
  }

  /**
   * The records in order, a few at a time. The next ones are read while the caller uses those it has.
   *
   * @throws QuorateError as a get at the level of the list.
   */
  async *run(): AsyncIterable<readonly PackedRecord[]> {
    const { openLists } = this.#context;
    openLists.count++;
    let reading: Promise<Stretch | QuorateError> | undefined = this.#read(this.#query.range);
    try {
      while (reading !== undefined) {
        const stretch: Stretch | QuorateError = await reading;
        reading = undefined;
        if (stretch instanceof QuorateError) throw stretch;
        const { records, rest } = stretch;
        this.#stretchKeys = Math.min(2 * this.#stretchKeys, stretchKeysMax);
        const taken = records.length > this.#left ? records.slice(0, this.#left) : records;
        this.#left -= taken.length;
        const isCrowded = openLists.count > readingAheadMax;
        const goesOn = rest !== undefined && this.#left > 0;
        if (goesOn && !isCrowded) reading = this.#read(rest);
        if (taken.length > 0) yield taken;
        if (goesOn && isCrowded) reading = this.#read(rest);
      }
    } finally {
      openLists.count--;
      await reading;
    }
  }

  /** Nobody wants more: without this, a list would read on until it finds a key to hand over. */
  end(): void {
    this.#left = 0;
  }

  /** Reads the next keys of a range, once for all who ask for them. @returns why that is not possible, if so. */
  #read(range: KeyRange): Promise<Stretch | QuorateError> {
    const { isKeysOnly, isReverse, level } = this.#query;
    const bounds = [range.start, range.end].map((key) => key && bytesToMapKey(key));
    const how = [this.#stretchKeys, isKeysOnly, isReverse, level, this.#isListed !== undefined];
    const name = JSON.stringify([...bounds, ...how]);
    return this.#context.openLists.joined.run(name, () => this.#readNow(range));
  }

  #readNow(range: KeyRange): Promise<Stretch | QuorateError> {
    return this.#context.openLists.reads.run(async () => {
      for (let failures = 0; ; failures++) {
        try {
          return await this.#readStretch(range);
        } catch (error: unknown) {
          const problem = QuorateError.from(error);
          if (failures === failuresMax || !problem.retryable) return problem;
        }
        await this.#pause();
      }
    });
  }

  #pause(): Promise<void> {
    return sleep(this.#context.clock, restMs);
  }

  async #readStretch(all: KeyRange): Promise<Stretch> {
    const { clock, refusal, replicas, ring } = this.#context;
    const problem = refusal();
    if (problem !== undefined) throw problem;
    const { level, isReverse } = this.#query;
    const { epoch, partitioner } = ring.current;
    const lanes = planList(ring.current, replicas, { range: all, level }, this.#avoided);
    const askedAtMs = clock.monotonicMs();
    const core = new ListCore(all, partsOfNodes(lanes), isReverse);
    await this.#askAll(core, epoch);
    const doubtful = lanes.filter((lane) => !core.isAgreed(lane));
    const judged = await Promise.all(
      doubtful.map((lane) => this.#readLane(lane, { range: core.range, epoch })),
    );
    const isSure = ({ key }: PackedRecord) => {
      const token = partitioner.tokenOf(key);
      return doubtful.every(({ tokens }) => !tokens.has(token));
    };
    const sent = core.sent();
    const sure = doubtful.length === 0 ? sent : sent.map((records) => records.filter(isSure));
    const lists = [...sure, ...judged.map(({ records }) => records)];
    const merged = mergeRecords(lists, isReverse);
    const isListed = this.#isListed;
    const found = isListed ? merged.filter((one) => isListed(one, askedAtMs)) : merged;
    const [cut] = judged
      .flatMap(({ last }) => last ?? [])
      .sort((left, right) => compareBytes(left, right) * (isReverse ? -1 : 1));
    const last = cut ?? core.last;
    const rest = last && rangeBehind(all, last, isReverse);
    return {
      records:
        cut === undefined
          ? found
          : found.filter(({ key }) => isWithin(key, rangeUpTo(all, cut, isReverse))),
      rest: rest && isEmptyRange(rest) ? undefined : rest,
    };
  }

  /** Asks the nodes until all have told of the same keys. */
  async #askAll(core: ListCore, epoch: number): Promise<void> {
    const { range: all } = core;
    for (let parts = core.toAsk(); parts.length > 0; parts = core.toAsk()) {
      const { range } = core;
      const share = parts.length === 1 ? parts[0]?.share : 1;
      const limits = range === all ? this.#limits(share ?? 1) : noLimits;
      const questions = parts.map(async (part) => {
        const slice = await this.#askPart(part, { range, epoch, ...limits });
        core.add(part.node, range, slice);
      });
      await Promise.all(questions);
    }
  }

  /** @param share how many of the keys the node is likely to have. */
  #limits(share: number): Limits {
    const wanted = this.#stretchKeys;
    // Keys are spread over the nodes by chance, so nearly always this is enough.
    const expected = wanted * share + 3 * Math.sqrt(wanted * share * (1 - share));
    return { limit: Math.ceil(expected), bytesMax: stretchBytes };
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

  /** Compares what the replicas of a lane hold key by key, and reads those keys that differ. */
  async #readLane({ source, witnesses, tokens }: ListLane, planned: Planned): Promise<LaneRecords> {
    const { isReverse, isKeysOnly } = this.#query;
    const slice = { ...planned, ...noLimits, tokens: tokens.toBytes(), sent: tokens.toBytes() };
    const [held, ...outlines] = await Promise.all([
      this.#ask(source, { ...slice, groups: [], isOutline: isKeysOnly }),
      ...witnesses.map((node) => this.#ask(node, { ...slice, groups: [], isOutline: true })),
    ]);
    const { keys, last } = judgeSlices(held, outlines, isReverse);
    const records: PackedRecord[] = [];
    let bytes = 0;
    for (let from = 0; from < keys.length; from += readsAtOnce) {
      const some = keys.slice(from, from + readsAtOnce);
      const read = await Promise.all(some.map(({ key, record }) => record ?? this.#get(key)));
      for (const record of read) {
        if (record === undefined) continue;
        records.push(record);
        bytes += record.length;
      }
      // Where values are large it stops early.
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
    const { clock, replicas } = this.#context;
    const { isReverse } = this.#query;
    const request = { operation: 'read-slice', isReverse, ...slice } as const;
    const reply = await new Promise<ReplicaReply>((resolve) => {
      replicas.clientOf(node).send(request, clock.monotonicMs() + sliceTimeoutMs, resolve);
    });
    if (reply.outcome === 'slice') return reply;
    if (!isStale(reply)) this.#avoided.add(node);
    const code = isOverdue(reply) ? 'READ_TIMEOUT' : 'REPLICA_FAILURE';
    throw new QuorateError(code, { node, mayHaveApplied: false });
  }
}

type Limits = Pick<SliceRequest, 'limit' | 'bytesMax'>;

/** A replica has limits of its own. */
const noLimits: Limits = { limit: 0xffff_ffff, bytesMax: 0xffff_ffff };

/** What to read, and the epoch of the ring that it was planned with. */
interface Planned {
  readonly range: KeyRange;
  readonly epoch: number;
}

/** What was read of a lane, and the key with which that ended before the range did. */
interface LaneRecords {
  readonly records: readonly PackedRecord[];
  readonly last: Uint8Array | undefined;
}

/** The next records of a list, and what is left of it behind them. */
export interface Stretch {
  readonly records: readonly PackedRecord[];
  readonly rest: KeyRange | undefined;
}
