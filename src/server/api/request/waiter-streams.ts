/**
 * Keeps lock waiters from using up the streams of an HTTP/2 connection. A client queues the calls
 * that exceed the stream limit, so the holder's Renew and Release would wait behind callers that
 * wait for the holder. Refusing waiters does not help: their retries fill the same queue.
 *
 * The node therefore raises a connection's limit by at least the number of its waiters, which
 * WaiterQuota bounds. Only a call that has found its lock held counts, so a burst of uncontended
 * calls still queues in the client. The limit never drops, because that would refuse calls in transit.
 */
import type { Http2Session } from 'node:http2';
import { streamsPerConnectionMax } from '../../../base/limits.ts';
import type { Handlers } from './engine.ts';
import { peerOf } from './peer-of.ts';

/** Doubling from here stays within the ten unacknowledged SETTINGS frames that Node allows. */
const extraStreamsMin = 64;

interface Connection {
  readonly session: Http2Session;
  readonly waiters: Set<object>;
  extraStreams: number;
}

/** Counts the waiters of each connection. A worker's tunnel stands for its client's connection. */
export class WaiterStreams {
  /** By the client's `address:port`. */
  readonly #connections = new Map<string, Connection>();

  add(session: Http2Session): void {
    const peer = peerOf(session.socket);
    const connection: Connection = { session, waiters: new Set(), extraStreams: 0 };
    this.#connections.set(peer, connection);
    session.once('close', () => {
      // A newer connection may have reused the client's port.
      if (this.#connections.get(peer) === connection) this.#connections.delete(peer);
    });
  }

  /** Wraps the handler of Acquire. */
  counting(handlers: Handlers): Handlers {
    const connections = this.#connections;
    return {
      ...handlers,
      async *acquire(query, context) {
        const connection = connections.get(context.caller?.().peer ?? '');
        const onWait = () => connection && addWaiter(connection, query);
        try {
          yield* handlers.acquire(query, { ...context, onWait });
        } finally {
          connection?.waiters.delete(query);
        }
      },
    };
  }
}

function addWaiter(connection: Connection, waiter: object): void {
  const { session, waiters, extraStreams } = connection;
  if (waiters.add(waiter).size <= extraStreams || session.destroyed) return;
  connection.extraStreams = Math.max(extraStreamsMin, 2 * extraStreams);
  session.settings({ maxConcurrentStreams: streamsPerConnectionMax + connection.extraStreams });
}
