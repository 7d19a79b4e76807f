import { ImportEntriesResponse_Outcome } from '../../../generated/quorate/v1/cluster.ts';
import type {
  ListRequest,
  ListResponse,
  PutResponse,
  WatchRequest,
  WatchResponse,
} from '../../../generated/quorate/v1/key_value.ts';
import { timeoutMsDefault } from '../../base/limits.ts';
import { type ConsistencyLevel, defaultConsistencyLevel } from '../../model/consistency-level.ts';
import {
  clusterAnswer,
  type RingAction,
  type RingWish,
  ringActions,
} from '../../wire/cluster-proto.ts';
import { spellingToWire, type WireKeySpelling } from '../../wire/key-proto.ts';
import { type Method, methods } from '../../wire/methods.ts';
import {
  type OutgoingConditional,
  type OutgoingRequest,
  outgoingRequest,
  type RequestOptions,
} from '../../wire/outgoing-request.ts';
import { type OutgoingValue, outgoingValue, type PlainValue } from '../../wire/value-proto.ts';
import { Channel, type ChannelInit } from './channel.ts';
import { type Credentials, credentialsOf } from './credentials.ts';
import type { PipelineEvents, PipelineStream } from './pipeline-stream.ts';
import type {
  ClusterAnswer,
  EntryAnswer,
  GetAnswer,
  HintTargetAnswer,
  ImportedEntry,
  KeyAnswer,
  LocateAnswer,
  RingPlanAnswer,
  WriteOutcome,
  Written,
} from './responses.ts';
import {
  entryAnswer,
  getAnswer,
  hintTargetAnswer,
  importedEntry,
  outcomeAnswer,
  sumAnswer,
  writeAnswer,
} from './responses.ts';

/**
 * A client of one node. It never sends anything twice; an error says whether a retry is safe.
 */
export interface NodeClientOptions extends ChannelInit {
  /** The default level; QUORUM if left out. */
  readonly consistency?: ConsistencyLevel;
  /** The default timeout; 2,000 ms if left out, 30,000 at most. */
  readonly timeoutMs?: number;
}

export interface NodeCallOptions extends RequestOptions {
  readonly timeoutMs?: number | undefined;
}

export interface ListEntriesOptions {
  /** How many entries at most; all by default. */
  readonly limit?: number;
  readonly timeoutMs?: number;
}

/** What became of an imported record. */
export type ImportOutcome = 'stored' | 'ahead-of-clock' | 'older-than-deletes' | 'kept' | 'gone';

/** How records are imported: under their own versions by default. */
export interface ImportMode {
  /** Writes the values as new ones, where the key has none. */
  readonly asNew: boolean;
  /** With `asNew`: also where the key has a value. */
  readonly overwrite: boolean;
  /** With `asNew`: only reports what would happen. */
  readonly dryRun: boolean;
}

/** Lists may take longer than a call. */
const listTimeoutMsDefault = 30_000;
/** Each call has its own time, so a node may hold more than it can list in one. */
const entriesInCall = 10_000;
const importTimeoutMs = 10_000;

export class NodeClient {
  /** Where the coordinator is, as `host:port`. */
  readonly target: string;
  readonly #channel: Channel;
  readonly #options: NodeClientOptions &
    Required<Pick<NodeClientOptions, 'consistency' | 'timeoutMs'>>;

  /**
   * The connection is made at the first call.
   *
   * @param target the coordinator, as `host:port`.
   * @throws QuorateError CONFIGURATION for wrong credentials.
   */
  constructor(
    target: string,
    options: NodeClientOptions = {},
    channel = new Channel(target, options),
  ) {
    this.target = target;
    this.#options = {
      ...options,
      consistency: options.consistency ?? defaultConsistencyLevel,
      timeoutMs: options.timeoutMs ?? timeoutMsDefault,
    };
    this.#channel = channel;
  }

  /** What it shows to the node. */
  get credentials(): Credentials {
    return credentialsOf(this.#options);
  }

  /** The same connection with another default timeout. */
  within(timeoutMs: number): NodeClient {
    return new NodeClient(this.target, { ...this.#options, timeoutMs }, this.#channel);
  }

  /**
   * Connects, which the first call would do otherwise. If this fails, certainly nothing was sent; a call
   * that loses its connection may have been.
   *
   * @throws QuorateError CONNECTION_FAILED
   */
  connect(timeoutMs = this.#options.timeoutMs): Promise<void> {
    return this.#channel.connect(timeoutMs);
  }

  /** Reads a key. @throws QuorateError */
  get(key: WireKeySpelling, options?: NodeCallOptions): Promise<GetAnswer> {
    return this.#make('get', key, undefined, options);
  }

  /** Stores a value. @throws QuorateError; its `mayHaveApplied` tells an uncertain outcome. */
  async put(key: WireKeySpelling, value: PlainValue, options?: NodeCallOptions): Promise<Written> {
    return this.#make('put', key, outgoingValue(value), options);
  }

  /** Deletes a key. @throws QuorateError; its `mayHaveApplied` tells an uncertain outcome. */
  delete(key: WireKeySpelling, options?: NodeCallOptions): Promise<Written> {
    return this.#make('delete', key, undefined, options);
  }

  /**
   * Stores a value if the key is absent, or has the version that is given.
   *
   * @throws QuorateError as {@link put}
   */
  async putIf(
    key: WireKeySpelling,
    value: PlainValue,
    version: string | undefined,
    options?: NodeCallOptions,
  ): Promise<WriteOutcome<PlainValue>> {
    return this.#make('put', key, outgoingValue(value), options, { version });
  }

  /**
   * Deletes a key if it has a value, or the version that is given.
   *
   * @throws QuorateError as {@link delete}
   */
  deleteIf(
    key: WireKeySpelling,
    version: string | undefined,
    options?: NodeCallOptions,
  ): Promise<WriteOutcome<PlainValue>> {
    return this.#make('delete', key, undefined, options, { version });
  }

  /** Adds to a number. @returns the sum. @throws QuorateError as {@link put}, and NOT_A_NUMBER */
  increment(key: WireKeySpelling, by: bigint, options?: NodeCallOptions): Promise<GetAnswer> {
    return this.#make('increment', key, undefined, options, { by });
  }

  /** Makes a call that was checked. @throws QuorateError */
  async call(request: OutgoingRequest, timeoutMs?: number): Promise<KeyAnswer> {
    const { kind, conditional } = request;
    if (kind === 'get') return getAnswer(await this.#call(methods.get, request, timeoutMs));
    if (kind === 'increment') {
      return sumAnswer(await this.#call(methods.increment, request, timeoutMs));
    }
    const method: Method<OutgoingRequest, PutResponse> = methods[kind];
    const response = await this.#call(method, request, timeoutMs);
    return conditional === undefined ? writeAnswer(response) : outcomeAnswer(response);
  }

  /** Opens a stream of many calls, whose messages are the caller's business. */
  openPipeline(events: PipelineEvents): PipelineStream {
    return this.#channel.openPipeline(events);
  }

  /** Lists keys, until the signal is aborted. @throws QuorateError */
  list(request: ListRequest, signal?: AbortSignal): AsyncIterable<ListResponse> {
    return this.#channel.stream(methods.list, request, { signal });
  }

  /** Watches keys, until the signal is aborted. @throws QuorateError */
  watch(request: WatchRequest, signal?: AbortSignal): AsyncIterable<WatchResponse> {
    return this.#channel.stream(methods.watch, request, { signal });
  }

  /** Says where a key lives. @throws QuorateError */
  async locate(key: WireKeySpelling): Promise<LocateAnswer> {
    const response = await this.#call(methods.locateKey, { keyForm: spellingToWire(key) });
    return { ...response, token: response.token ?? 0 };
  }

  /** Describes the cluster as the coordinator sees it. @throws QuorateError */
  async describeCluster(): Promise<ClusterAnswer> {
    return clusterAnswer(await this.#call(methods.describeCluster, {}));
  }

  /** The missed writes that the coordinator keeps for others. @throws QuorateError */
  async listHints(): Promise<readonly HintTargetAnswer[]> {
    const { targets } = await this.#call(methods.listHints, {});
    return targets.map(hintTargetAnswer);
  }

  /**
   * Drops the missed writes that the coordinator keeps for a node; their tokens become dirty.
   *
   * @returns how many were dropped.
   * @throws QuorateError
   */
  async dropHints(node: string): Promise<number> {
    return Number((await this.#call(methods.dropHints, { node })).dropped);
  }

  /**
   * Plans a change of the ring, begins it, or steers the one that is under way.
   *
   * @param wish which tokens go where, and the id of the plan if that is to be carried out.
   * @throws QuorateError
   */
  changeRing(action: RingAction, wish: Partial<RingWish> = {}): Promise<RingPlanAnswer> {
    const nothing = { node: '', replaced: '', first: 0, last: 0, planId: '', without: '' };
    return this.#call(methods.changeRing, { ...nothing, ...wish, action: ringActions[action] });
  }

  /** What this one node itself holds, in key order, tombstones included. @throws QuorateError */
  async *listEntries(options: ListEntriesOptions = {}): AsyncIterable<EntryAnswer> {
    const { timeoutMs = listTimeoutMsDefault } = options;
    let left = options.limit || Number.POSITIVE_INFINITY;
    let pageToken: Buffer = Buffer.alloc(0);
    do {
      const request = { limit: Math.min(left, entriesInCall), pageToken };
      for await (const page of this.#channel.stream(methods.listEntries, request, { timeoutMs })) {
        yield* page.entries.map(entryAnswer);
        left -= page.entries.length;
        pageToken = page.nextPageToken;
      }
    } while (left > 0 && pageToken.length > 0);
  }

  /**
   * Has the node write a copy of what it keeps into a directory of its machine.
   *
   * @returns how many bytes are written so far, every now and then; the last is the size of the copy.
   * @throws QuorateError
   */
  async *snapshot(directory: string): AsyncIterable<number> {
    const answers = this.#channel.stream(methods.snapshot, { directory });
    for await (const { bytes } of answers) yield Number(bytes);
  }

  /**
   * The newest record of every key of the whole cluster, in key order, some at a time.
   *
   * @param after starts after this key; with the first one if left out.
   * @throws QuorateError NOT_ENOUGH_REPLICAS and others; the records up to then are good.
   */
  async *exportEntries(after?: WireKeySpelling): AsyncIterable<readonly EntryAnswer[]> {
    const keyForm = after === undefined ? undefined : spellingToWire(after);
    const answers = this.#channel.stream(methods.exportEntries, { keyForm });
    for await (const { entries } of answers) yield entries.map(entryAnswer);
  }

  /**
   * Stores records. Doing so again under their own versions changes nothing.
   *
   * @returns what became of each, in order.
   * @throws QuorateError; some records may have been stored by then.
   */
  async importEntries(
    entries: readonly ImportedEntry[],
    mode: ImportMode,
  ): Promise<readonly ImportOutcome[]> {
    const request = { ...mode, entries: entries.map(importedEntry) };
    const { outcomes } = await this.#call(methods.importEntries, request, importTimeoutMs);
    return outcomes.map((outcome) => importOutcomes[outcome] ?? 'ahead-of-clock');
  }

  /** Ends the connection; calls in flight end with CANCELLED or UNAVAILABLE. */
  close(): void {
    this.#channel.close();
  }

  async #make<Answer extends KeyAnswer>(
    kind: OutgoingRequest['kind'],
    key: WireKeySpelling,
    value: OutgoingValue | undefined,
    options: NodeCallOptions = {},
    conditional?: OutgoingConditional,
  ): Promise<Answer> {
    const { consistency } = this.#options;
    const request = outgoingRequest(kind, key, value, consistency, options, conditional);
    return (await this.call(request, options.timeoutMs)) as Answer;
  }

  #call<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    timeoutMs = this.#options.timeoutMs,
  ): Promise<Response> {
    return this.#channel.call(method, request, timeoutMs);
  }
}

const importOutcomes: Readonly<Partial<Record<ImportEntriesResponse_Outcome, ImportOutcome>>> = {
  [ImportEntriesResponse_Outcome.STORED]: 'stored',
  [ImportEntriesResponse_Outcome.AHEAD_OF_CLOCK]: 'ahead-of-clock',
  [ImportEntriesResponse_Outcome.BELOW_FLOOR]: 'older-than-deletes',
  [ImportEntriesResponse_Outcome.KEPT]: 'kept',
  [ImportEntriesResponse_Outcome.GONE]: 'gone',
};
