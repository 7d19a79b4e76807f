import type { Http2Session } from 'node:http2';
import type { Clock, Timer } from '../../runtime/clock.ts';

/**
 * How long an idle HTTP connection stays open. It exceeds the idle timeouts of common load balancers,
 * which otherwise send requests on connections that the node is closing.
 */
export const httpIdleMsMax = 620_000;

const pingEveryMs = 10_000;
const pingTimeoutMs = 3_000;
const readGraceMs = 1_000;

/**
 * Closes an HTTP/2 session whose client stops acknowledging pings. Sessions that carry only plain HTTP
 * get an idle timeout instead, because synchronous HTTP libraries do not read between requests.
 */
export class Http2Keepalive {
  readonly #clock: Clock;
  readonly #session: Http2Session;
  #usage: 'unused' | 'http' | 'grpc' = 'unused';
  #lastRequestMs = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock, session: Http2Session) {
    this.#clock = clock;
    this.#session = session;
    this.#schedulePing();
    session.once('close', () => this.#timer?.cancel());
  }

  onRequest(protocol: 'http' | 'grpc'): void {
    if (this.#usage === 'grpc') return;
    this.#usage = protocol;
    this.#lastRequestMs = this.#clock.monotonicMs();
  }

  #schedulePing(): void {
    this.#timer?.cancel();
    if (this.#session.destroyed) return;
    this.#timer = this.#clock.schedule(pingEveryMs, () => this.#ping());
  }

  #ping(): void {
    const session = this.#session;
    if (session.destroyed) return;
    if (this.#usage === 'http') {
      // A graceful close lets open streams, such as watches, continue.
      if (this.#clock.monotonicMs() - this.#lastRequestMs >= httpIdleMsMax) session.close();
      return this.#schedulePing();
    }
    this.#timer = this.#clock.schedule(pingTimeoutMs - readGraceMs, () => {
      // After an event loop stall, timers fire before a waiting acknowledgement is read.
      this.#timer = this.#clock.schedule(readGraceMs, () => session.destroy());
    });
    session.ping((error) => {
      if (error === null) this.#schedulePing();
    });
  }
}
