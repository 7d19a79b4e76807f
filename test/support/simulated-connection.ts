import assert from 'node:assert/strict';
import type {
  ListRequest,
  ListResponse,
  WatchRequest,
  WatchResponse,
} from '../../generated/quorate/v1/key_value.ts';
import {
  AcquireRequest,
  type AcquireResponse,
  type ReleaseResponse,
  type RenewResponse,
} from '../../generated/quorate/v1/lock.ts';
import { withOutcome } from '../../src/base/execution.ts';
import { QuorateError } from '../../src/base/quorate-error.ts';
import type { Connection } from '../../src/client/routing/call-attempt.ts';
import type { PipelineEvents, PipelineStream } from '../../src/client/transport/pipeline-stream.ts';
import {
  type DescribedCluster,
  type KeyCallResult,
  toTransactOutcome,
} from '../../src/client/transport/responses.ts';
import type { Handlers, StreamHandler, UnaryHandler } from '../../src/server/api/request/engine.ts';
import { trackExecution } from '../../src/server/api/request/track-execution.ts';
import { keyHandlers } from '../../src/server/handlers/key-handlers.ts';
import { lockHandlers } from '../../src/server/handlers/lock-handlers.ts';
import { rangeHandlers } from '../../src/server/handlers/range-handlers.ts';
import { retryElsewhere } from '../../src/server/handlers/retry-elsewhere.ts';
import { reportingFailures } from '../../src/server/status/monitors/reporting-failures.ts';
import { gatherTraffic } from '../../src/server/traffic/gather-traffic.ts';
import { clusterFromWire } from '../../src/wire/cluster-proto.ts';
import type { OutgoingRequest } from '../../src/wire/codecs/outgoing-request.ts';
import { type Method, methods } from '../../src/wire/schema/methods.ts';
import { handlersOf } from './cluster/cluster-handlers.ts';
import { type ClientLink, fastLink, SimulatedPipeline } from './network/simulated-pipeline.ts';
import type { SimulatedCluster } from './simulated-cluster.ts';
import type { SimulatedHost } from './simulated-time.ts';

interface ServedMethod<Request, Query, Part, Response> extends Method<Request, Response> {
  readonly requestDeserialize: (bytes: Buffer) => Query;
  readonly responseSerialize: (part: Part) => Buffer;
}

/** How long gRPC keepalive takes to detect a frozen server. */
const keepaliveMs = 13_000;

/** The cluster as `quorate status` would receive it from a node. */
export async function statusOf(cluster: SimulatedCluster, node: string): Promise<DescribedCluster> {
  return clusterFromWire(await handlersOf(cluster, node).describeCluster({}, { timeoutMs: 2_000 }));
}

/** A client connection to a simulated node: the real codecs and handlers, without gRPC. */
export class SimulatedConnection implements Connection {
  readonly #cluster: SimulatedCluster;
  readonly #node: string;
  readonly #host: SimulatedHost;
  readonly #onClose = new Set<() => void>();
  readonly #link: ClientLink;
  #pipeline: SimulatedPipeline | undefined;
  #isClosed = false;

  constructor(cluster: SimulatedCluster, node: string, link = fastLink) {
    this.#link = link;
    this.#cluster = cluster;
    this.#node = node;
    this.#host = cluster.host(node);
  }

  async connect(): Promise<void> {
    if (!this.#cluster.isUp(this.#node) || this.#host.isPaused) throw connectionFailed();
    this.#onClose.add(this.#host.onKill(() => this.close()));
    this.#keepAlive();
  }

  describeCluster(): Promise<DescribedCluster> {
    return this.#onServer(() => statusOf(this.#cluster, this.#node));
  }

  openPipeline(events: PipelineEvents): PipelineStream {
    const { time } = this.#cluster;
    const end = (error?: QuorateError) => {
      if (!this.#onClose.delete(abort)) return;
      pipeline.close();
      time.at(time.nowMs, () => events.onEnd(error));
    };
    const abort = () => end(connectionFailed());
    const pipeline = new SimulatedPipeline({
      host: this.#host,
      handlers: this.#handlers,
      capacity: this.#cluster.capacity,
      link: this.#link,
      onMessage: (message) => {
        if (this.#onClose.has(abort)) events.onMessage(message);
      },
      onEnd: end,
      onCutOff: () => this.close(),
    });
    this.#pipeline = pipeline;
    this.#onClose.add(abort);
    if (this.#isClosed) abort();
    const write = (message: Buffer) => {
      pipeline.write(message);
      return true;
    };
    return { write, cancel: abort };
  }

  /** Makes the node end the pipeline gracefully. */
  drain(): void {
    this.#pipeline?.drain();
  }

  /** Sends a transaction. Simulated clients make every other call on the pipeline. */
  async call({ transaction, kind }: OutgoingRequest, timeoutMs: number): Promise<KeyCallResult> {
    assert.ok(transaction !== undefined, 'only a transaction is a unary call');
    const method = { ...methods.transact, requestSerialize: () => transaction };
    const isWrite = kind !== 'get';
    if (this.#isClosed) throw withOutcome(connectionFailed(), false);
    try {
      // A node responds ahead of the client's deadline.
      const serverMs = Math.max(1, timeoutMs - 50);
      return toTransactOutcome(await this.#unary(method, this.#handlers.transact, {}, serverMs));
    } catch (thrown: unknown) {
      const error = QuorateError.from(thrown);
      if ('mayHaveApplied' in error.details) throw error;
      throw withOutcome(
        error.code === 'CANCELLED' ? new QuorateError('WRITE_TIMEOUT') : error,
        isWrite,
      );
    }
  }

  list(request: ListRequest, signal?: AbortSignal): AsyncIterable<ListResponse> {
    return this.#stream(methods.list, this.#handlers.list, request, signal);
  }

  watch(request: WatchRequest, signal?: AbortSignal): AsyncIterable<WatchResponse> {
    return this.#stream(methods.watch, this.#handlers.watch, request, signal);
  }

  /** Resolves with the only response of an Acquire. */
  async acquire(request: Partial<AcquireRequest>, signal?: AbortSignal): Promise<AcquireResponse> {
    const whole = AcquireRequest.fromPartial(request);
    const responses = this.#stream(methods.acquire, this.#handlers.acquire, whole, signal);
    for await (const response of responses) return response;
    return assert.fail('Acquire ended without a response');
  }

  renew(lease: string, timeoutMs = 2_000): Promise<RenewResponse> {
    return this.#unary(methods.renew, this.#handlers.renew, { lease }, timeoutMs);
  }

  release(lease: string, timeoutMs = 2_000): Promise<ReleaseResponse> {
    return this.#unary(methods.release, this.#handlers.release, { lease }, timeoutMs);
  }

  close(): void {
    this.#isClosed = true;
    for (const listener of [...this.#onClose]) listener();
  }

  get #handlers(): Handlers {
    const engine = this.#cluster.engine(this.#node);
    const reporting = reportingFailures(engine.parts.healthMonitor, {
      ...keyHandlers(engine.parts.coordinator, engine.parts.ring),
      ...rangeHandlers(engine.parts),
      ...lockHandlers(engine.parts.locks, () => ''),
      ...handlersOf(this.#cluster, this.#node),
      sampleTraffic: (query, { onCancel }) =>
        gatherTraffic({ ...engine.context, ...engine.parts }, query, onCancel),
    });
    return trackExecution(retryElsewhere(reporting));
  }

  #keepAlive(): void {
    if (this.#host.isPaused) this.close();
    const { time } = this.#cluster;
    if (!this.#isClosed) time.at(time.nowMs + keepaliveMs, () => this.#keepAlive());
  }

  async #unary<Request, Query, Result, Response>(
    method: ServedMethod<Request, Query, Result, Response>,
    handler: UnaryHandler<Query, Result>,
    request: Request,
    timeoutMs: number,
  ): Promise<Response> {
    const query = method.requestDeserialize(method.requestSerialize(request));
    const { time } = this.#cluster;
    const deadline = new AbortController();
    time.at(time.nowMs + timeoutMs + 50, () => deadline.abort());
    const work = async () => handler(query, { timeoutMs });
    const result = await this.#onServer(work, deadline.signal);
    return method.responseDeserialize(method.responseSerialize(result));
  }

  async *#stream<Request, Query, Part, Response>(
    method: ServedMethod<Request, Query, Part, Response>,
    handler: StreamHandler<Query, Part>,
    request: Request,
    signal: AbortSignal | undefined,
  ): AsyncIterable<Response> {
    const cancellations: (() => void)[] = [];
    const query = method.requestDeserialize(method.requestSerialize(request));
    const parts = (async function* () {
      yield* handler(query, { onCancel: (cancel) => cancellations.push(cancel) });
    })();
    try {
      for (;;) {
        const next = await this.#onServer(() => parts.next(), signal);
        if (next.done) return;
        yield method.responseDeserialize(method.responseSerialize(next.value));
      }
    } finally {
      this.#host.schedule(1, () => {
        for (const cancel of cancellations) cancel();
        parts.return().catch(() => undefined);
      });
    }
  }

  /** Runs in the node's process, and fails if the connection closes or the signal aborts first. */
  async #onServer<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    let abort: () => void = () => undefined;
    try {
      return await new Promise<T>((resolve, reject) => {
        abort = () => reject(signal?.aborted ? new QuorateError('CANCELLED') : connectionFailed());
        if (this.#isClosed || signal?.aborted) return abort();
        this.#onClose.add(abort);
        signal?.addEventListener('abort', abort);
        const roundTripMs = this.#link.requestDelayMs() + this.#link.responseDelayMs();
        this.#host.schedule(roundTripMs, () => void work().then(resolve, reject));
      });
    } finally {
      this.#onClose.delete(abort);
      signal?.removeEventListener('abort', abort);
    }
  }
}

function connectionFailed(): QuorateError {
  return new QuorateError('CONNECTION_FAILED', { reason: 'connection refused or reset' });
}
