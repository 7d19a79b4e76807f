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
import type { ClientConnection } from '../../../model/client-connection.ts';
import type { Handlers } from './engine.ts';
import { connectionOf } from './socket-connection.ts';

/** Doubling from here stays within the ten unacknowledged SETTINGS frames that Node allows. */
const extraStreamsMin = 64;

interface SessionWaiters {
  readonly session: Http2Session;
  readonly waiters: Set<object>;
  extraStreams: number;
}

/** Counts the waiters of each connection. A worker's tunnel stands for its client's connection. */
export class WaiterStreams {
  /** The newest session of each connection; a worker opens a new tunnel if the last one has closed. */
  readonly #sessions = new WeakMap<ClientConnection, SessionWaiters>();

  add(session: Http2Session): void {
    const counted = { session, waiters: new Set<object>(), extraStreams: 0 };
    this.#sessions.set(connectionOf(session.socket), counted);
  }

  /** Wraps the handler of Acquire. */
  counting(handlers: Handlers): Handlers {
    const sessions = this.#sessions;
    return {
      ...handlers,
      async *acquire(query, context) {
        const counted = context.caller && sessions.get(context.caller().connection);
        const onWait = () => counted && addWaiter(counted, query);
        try {
          yield* handlers.acquire(query, { ...context, onWait });
        } finally {
          counted?.waiters.delete(query);
        }
      },
    };
  }
}

function addWaiter(counted: SessionWaiters, waiter: object): void {
  const { session, waiters, extraStreams } = counted;
  if (waiters.add(waiter).size <= extraStreams || session.destroyed) return;
  counted.extraStreams = Math.max(extraStreamsMin, 2 * extraStreams);
  session.settings({ maxConcurrentStreams: streamsPerConnectionMax + counted.extraStreams });
}
