import type { IncomingMessage, ServerResponse } from 'node:http';
import { Http2ServerResponse } from 'node:http2';
import type { Socket } from 'node:net';
import { Delivery, type ResponseQuota } from '../../request/response-quota.ts';
import { connectionOf } from '../../request/socket-connection.ts';

/** Releases the quota of each HTTP response when it is sent or its connection closes. */
export class Deliveries {
  readonly #responseQuota: ResponseQuota;
  /**
   * Tracked per socket, because Node emits no `close` for pipelined responses that are still queued
   * when the connection closes.
   */
  readonly #open = new WeakMap<Socket, Set<Delivery>>();

  constructor(responseQuota: ResponseQuota) {
    this.#responseQuota = responseQuota;
  }

  open({ socket }: IncomingMessage, response: ServerResponse): Delivery {
    const http2Stream = response instanceof Http2ServerResponse ? response.stream : undefined;
    const delivery = new Delivery({ connection: connectionOf(socket), http2Stream });
    const all = this.#open.get(socket) ?? this.#watch(socket);
    // An HTTP/2 request has its own socket object, which an entry would keep alive with the request.
    if (http2Stream === undefined) this.#open.set(socket, all);
    all.add(delivery);
    response.on('close', () => {
      all.delete(delivery);
      this.#responseQuota.close(delivery);
    });
    return delivery;
  }

  #watch(socket: Socket): Set<Delivery> {
    const all = new Set<Delivery>();
    socket.on('close', () => {
      for (const delivery of all) this.#responseQuota.close(delivery);
    });
    return all;
  }
}
