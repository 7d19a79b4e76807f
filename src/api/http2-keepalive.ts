import type { Http2Session } from 'node:http2';
import type { Clock, Timer } from '../runtime/clock.ts';

/**
 * How long an idle HTTP connection stays open. It exceeds the idle timeouts of common load balancers,
 * which otherwise send requests on connections that the node is closing.
 */
export const httpIdleMsMax = 620_000;

const pingEveryMs = 10_000;
const pingTimeoutMs = 3_000;

/**
 * Closes an HTTP/2 session whose client stops acknowledging pings. Sessions that carry only plain HTTP
 * get an idle timeout instead, because synchronous HTTP libraries do not read between requests.
 */
export class Http2Keepalive {
  readonly #clock: Clock;
  readonly #session: Http2Session;
  #usage: 'unused' | 'http' | 'grpc' = 'unused';
  #timer: Timer | undefined;

  constructor(clock: Clock, session: Http2Session) {
    this.#clock = clock;
    this.#session = session;
    this.#schedulePing();
    session.once('close', () => this.#timer?.cancel());
  }

  onRequest(protocol: 'http' | 'grpc'): void {
    if (this.#usage === 'grpc' || this.#usage === protocol) return;
    this.#usage = protocol;
    if (protocol === 'grpc') this.#session.setTimeout(0);
    else this.#session.setTimeout(httpIdleMsMax, () => this.#session.close());
  }

  #schedulePing(): void {
    this.#timer?.cancel();
    if (this.#session.destroyed) return;
    this.#timer = this.#clock.schedule(pingEveryMs, () => this.#ping());
  }

  #ping(): void {
    const session = this.#session;
    if (this.#usage === 'http' || session.destroyed) return this.#schedulePing();
    this.#timer = this.#clock.schedule(pingTimeoutMs, () => session.destroy());
    session.ping((error) => {
      if (error === null) this.#schedulePing();
    });
  }
}
