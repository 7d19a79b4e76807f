import { QuorateError } from '../../base/quorate-error.ts';
import { abortWith, onAbort } from '../../runtime/on-abort.ts';
import type { Connection } from './call-attempt.ts';
import { progressBytesMin } from './failure-detector.ts';
import { type ConnectionComponents, verifyConnection } from './verify-connection.ts';

/** Below the concurrent stream limits of nodes (256) and nginx (128). */
const activeStreamsMax = 100;
/** Below nghttp2's burst of 1,000 stream resets and nginx's 1,000 requests per connection. */
const lifetimeStreamsMax = 500;
/** Limits how often failing streams replace a connection that is itself intact. */
const connectionAgeMsMin = 1_000;
/** How long streams count as receiving after they were last seen to make progress. */
const progressMsMax = 10_000;

interface PooledConnection {
  readonly connection: Connection;
  readonly verified: Promise<unknown>;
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
  readonly #address: string;
  /** Connections that are not retired. */
  readonly #available = new Set<PooledConnection>();
  readonly #closing = new AbortController();
  #progressAtMs = Number.NEGATIVE_INFINITY;

  constructor(components: ConnectionComponents, address: string) {
    this.#components = components;
    this.#address = address;
  }

  readonly list: Connection['list'] = (request, signal) =>
    this.#stream((connection, ending) => connection.list(request, ending), signal);

  readonly watch: Connection['watch'] = (request, signal) =>
    this.#stream((connection, ending) => connection.watch(request, ending), signal);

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
    for (const { connection } of this.#available) connection.close();
    this.#available.clear();
  }

  async *#stream<Response>(
    start: (connection: Connection, signal: AbortSignal) => AsyncIterable<Response>,
    signal: AbortSignal | undefined,
  ): AsyncIterable<Response> {
    if (this.#closing.signal.aborted || signal?.aborted) throw cancelled();
    const pooled = this.#acquire();
    const ending = new AbortController();
    const stopListening = abortWith(ending, [signal, this.#closing.signal]);
    try {
      await new Promise((resolve, reject) => {
        onAbort(ending.signal, () => reject(cancelled()));
        pooled.verified.then(resolve, reject);
      });
      yield* start(pooled.connection, ending.signal);
    } catch (thrown: unknown) {
      const { code, retryable } = QuorateError.from(thrown);
      const ageMs = this.#components.clock.monotonicMs() - pooled.openedAtMs;
      // Behind a load balancer, a new connection may reach a healthier node.
      if (code === 'CONNECTION_FAILED' || (retryable && ageMs >= connectionAgeMsMin)) {
        this.#available.delete(pooled);
      }
      throw thrown;
    } finally {
      stopListening();
      pooled.activeStreams--;
      if (pooled.activeStreams === 0 && !this.#available.has(pooled)) pooled.connection.close();
    }
  }

  #acquire(): PooledConnection {
    const pooled =
      [...this.#available].find(({ activeStreams }) => activeStreams < activeStreamsMax) ??
      this.#open();
    pooled.activeStreams++;
    pooled.lifetimeStreams++;
    if (pooled.lifetimeStreams >= lifetimeStreamsMax) this.#available.delete(pooled);
    return pooled;
  }

  #open(): PooledConnection {
    const connection = this.#components.open(this.#address);
    const pooled: PooledConnection = {
      connection,
      verified: verifyConnection(this.#components, connection),
      openedAtMs: this.#components.clock.monotonicMs(),
      activeStreams: 0,
      lifetimeStreams: 0,
      progressBytes: 0,
    };
    this.#available.add(pooled);
    pooled.verified.catch(() => {
      this.#available.delete(pooled);
      connection.close();
    });
    return pooled;
  }
}

function cancelled(): QuorateError {
  return new QuorateError('CANCELLED', { mayHaveApplied: false });
}
