import type { ListPage, ListRequest } from '../../../generated/quorate/v1/key_value.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { abortWith, onAbort } from '../../runtime/on-abort.ts';
import { stoppedResponding } from './attempt-failures.ts';
import type { Connection } from './call-attempt.ts';
import { progressBytesMin } from './failure-detector.ts';
import { ListPipeline, pagesMax } from './list-pipeline.ts';
import { StreamMonitor } from './stream-monitor.ts';
import { type ConnectionComponents, verifyConnection } from './verify-connection.ts';

/** Below the concurrent stream limits of nodes (256) and nginx (128). */
const activeStreamsMax = 100;
/** Below the 1,000 stream resets that nodes up to 2.0.0 allow, and nginx's 1,000 requests per connection. */
const lifetimeStreamsMax = 500;
/** Limits how often failing streams replace a connection that is itself intact. */
const connectionAgeMsMin = 1_000;
/** How long streams count as receiving after they were last seen to make progress. */
const progressMsMax = 10_000;
/** A running watch is usually idle, so its node is probed only at this interval. */
const watchIdleMs = 2_000;

/** A node's lists and watches. */
export interface Streams extends Pick<Connection, 'list' | 'watch'> {
  /** Reads the first keys of a list without a stream of its own; `undefined` if that is not possible. */
  listPage?(request: ListRequest, signal: AbortSignal): Promise<ListPage | undefined>;
}

/** The link that a `StreamPool` belongs to. */
export interface StreamPoolInit {
  readonly address: string;
  /** Whether the address is the node's own, so that a new connection cannot reach another node. */
  readonly isDirect: boolean;
  readonly isPipelining: boolean;
  readonly probeMsMax: () => number;
  /** Whether another link could take the streams. */
  readonly hasAlternative: () => boolean;
  /** A connection has stopped responding. */
  readonly onFrozen: () => void;
}

interface PooledConnection {
  readonly connection: Connection;
  readonly verified: Promise<unknown>;
  readonly monitor: StreamMonitor;
  readonly lists: ListPipeline;
  isVerified: boolean;
  /** Whether a load balancer may have bound the pipeline of `lists` to a node that fails. */
  avoidsPipeline: boolean;
  readonly openedAtMs: number;
  activeStreams: number;
  lifetimeStreams: number;
  /** Bytes received when progress was last seen. */
  progressBytes: number;
}

/**
 * The connections to one address that carry lists and watches.
 *
 * Leaving a list or watch early resets its HTTP/2 stream, and servers close a connection after too
 * many resets to defend against the Rapid Reset attack. Streams therefore stay off the connection
 * that carries gets and puts, and each pooled connection is retired before it can reach the limit.
 * A retired connection closes when its last stream ends.
 */
export class StreamPool {
  readonly #components: ConnectionComponents;
  readonly #init: StreamPoolInit;
  /** Connections that are not retired. */
  readonly #available = new Set<PooledConnection>();
  /** Those, and the retired ones that still have streams. */
  readonly #unclosed = new Set<PooledConnection>();
  readonly #closing = new AbortController();
  /** Pipelined lists in flight. */
  #pages = 0;
  #progressAtMs = Number.NEGATIVE_INFINITY;

  constructor(components: ConnectionComponents, init: StreamPoolInit) {
    this.#components = components;
    this.#init = init;
  }

  /**
   * A stream whose node is **frozen**, responding neither to streams nor to a probe, fails with
   * CONNECTION_FAILED if reopening it could reach another node.
   *
   * @param mayLeave asked at that moment; if it returns false, the stream keeps waiting.
   */
  streams(mayLeave: () => boolean): Streams {
    return {
      list: (request, signal) =>
        this.#stream((on, ending) => this.#spend(on).list(request, ending), 0, mayLeave, signal),
      watch: (request, signal) =>
        this.#stream(
          (on, ending) => this.#spend(on).watch(request, ending),
          watchIdleMs,
          mayLeave,
          signal,
        ),
      listPage: async (request, signal) => {
        if (!this.#init.isPipelining || this.#pages >= pagesMax) return undefined;
        const read = ({ lists, avoidsPipeline }: PooledConnection, ending: AbortSignal) =>
          avoidsPipeline ? [] : [lists.read(request, ending)];
        this.#pages++;
        try {
          for await (const page of this.#stream(read, 0, mayLeave, signal)) return page;
          return undefined;
        } finally {
          this.#pages--;
        }
      },
    };
  }

  /** Counts a new HTTP/2 stream towards the lifetime of its connection. */
  #spend(pooled: PooledConnection): Connection {
    if (++pooled.lifetimeStreams >= lifetimeStreamsMax) this.#available.delete(pooled);
    return pooled.connection;
  }

  /** Whether a list or watch is receiving data, even if no complete message has arrived yet. */
  isReceiving(): boolean {
    const nowMs = this.#components.clock.monotonicMs();
    for (const pooled of this.#available) {
      const bytes = pooled.connection.receivedBytes ?? 0;
      if (pooled.activeStreams === 0 || bytes - pooled.progressBytes < progressBytesMin) continue;
      pooled.progressBytes = bytes;
      this.#progressAtMs = nowMs;
    }
    return nowMs - this.#progressAtMs < progressMsMax;
  }

  /** Cancels all streams and closes the connections. */
  close(): void {
    this.#closing.abort();
    for (const pooled of this.#unclosed) this.#closePooled(pooled);
    this.#available.clear();
  }

  /** @param idleMs how long a silence is normal after the first response. */
  async *#stream<Response>(
    start: (
      pooled: PooledConnection,
      signal: AbortSignal,
    ) => AsyncIterable<Response> | Iterable<Promise<Response>>,
    idleMs: number,
    mayLeave: () => boolean,
    signal: AbortSignal | undefined,
  ): AsyncIterable<Response> {
    if (this.#closing.signal.aborted || signal?.aborted) throw cancelled();
    const pooled = this.#acquire();
    const ending = new AbortController();
    const stopListening = abortWith(ending, [signal, this.#closing.signal]);
    let frozen: QuorateError | undefined;
    const leave = (): void => {
      if (!mayLeave()) return;
      frozen = stoppedResponding(false);
      ending.abort();
    };
    try {
      pooled.monitor.expect(leave, 0);
      await new Promise((resolve, reject) => {
        onAbort(ending.signal, () => reject(cancelled()));
        pooled.verified.then(resolve, reject);
      });
      for await (const response of start(pooled, ending.signal)) {
        pooled.monitor.heard(leave);
        yield response;
        pooled.monitor.expect(leave, idleMs);
      }
    } catch (thrown: unknown) {
      // A connection that is only slow to open must be allowed to finish.
      if (pooled.isVerified) this.#retireAfter(frozen ?? QuorateError.from(thrown), pooled);
      throw frozen ?? thrown;
    } finally {
      stopListening();
      pooled.monitor.forget(leave);
      pooled.activeStreams--;
      if (pooled.activeStreams === 0 && !this.#available.has(pooled)) this.#closePooled(pooled);
    }
  }

  /** Behind a load balancer, a new connection or stream may reach a healthier node. */
  #retireAfter({ code, retryable }: QuorateError, pooled: PooledConnection): void {
    const ageMs = this.#components.clock.monotonicMs() - pooled.openedAtMs;
    pooled.avoidsPipeline ||= retryable && !this.#init.isDirect;
    if (code === 'CONNECTION_FAILED' || (retryable && ageMs >= connectionAgeMsMin)) {
      this.#available.delete(pooled);
    }
  }

  #acquire(): PooledConnection {
    const pooled =
      [...this.#available].find(({ activeStreams }) => activeStreams < activeStreamsMax) ??
      this.#open();
    pooled.activeStreams++;
    return pooled;
  }

  #open(): PooledConnection {
    const { address, isDirect, probeMsMax, hasAlternative, onFrozen } = this.#init;
    const { clock, open } = this.#components;
    const connection = open(address);
    const verified = verifyConnection(this.#components, connection).then(() => {
      pooled.isVerified = true;
    });
    const monitor = new StreamMonitor({
      clock,
      silenceMsMax: probeMsMax,
      receivedBytes: () => connection.receivedBytes ?? 0,
      probe: () => (pooled.isVerified ? connection.describeCluster() : verified),
      onFrozen,
      canReroute: () => hasAlternative() || (!isDirect && pooled.isVerified),
    });
    const pooled: PooledConnection = {
      connection,
      verified,
      monitor,
      lists: new ListPipeline(clock, connection),
      isVerified: false,
      avoidsPipeline: false,
      openedAtMs: clock.monotonicMs(),
      activeStreams: 0,
      lifetimeStreams: 0,
      progressBytes: 0,
    };
    this.#available.add(pooled);
    this.#unclosed.add(pooled);
    pooled.verified.catch(() => {
      this.#available.delete(pooled);
      this.#closePooled(pooled);
    });
    return pooled;
  }

  #closePooled(pooled: PooledConnection): void {
    this.#unclosed.delete(pooled);
    pooled.monitor.stop();
    pooled.lists.close();
    pooled.connection.close();
  }
}

function cancelled(): QuorateError {
  return new QuorateError('CANCELLED', { mayHaveApplied: false });
}
