import type { Http2Session, Http2Stream } from 'node:http2';
import type { Clock, Timer } from '../../runtime/clock.ts';
import { connectionOf, SocketConnection } from './request/socket-connection.ts';

/**
 * How long an idle HTTP connection stays open. It exceeds the idle timeouts of common load balancers,
 * which otherwise send requests on connections that the node is closing.
 */
export const httpIdleMsMax = 620_000;

const pingEveryMs = 10_000;
/** Bounds on how long a client may stay silent after a ping. */
const silenceMsMin = 3_000;
const silenceMsMax = 120_000;
/** The slowest link that is assumed to be working: 64 kbit/s. */
const bytesPerMsMin = 8;
const checkEveryMs = 1_000;

/**
 * Closes an HTTP/2 session whose client stays silent after a ping. Sessions that carry only plain HTTP
 * get an idle timeout instead, because synchronous HTTP libraries do not read between requests.
 *
 * On a slow link, the acknowledgement queues behind the client's uploads, so any received byte counts as
 * a sign of life. The ping itself queues behind responses in socket buffers and proxies, where their
 * progress is invisible, so the timeout includes the time to deliver them.
 */
export class Http2Keepalive {
  readonly #clock: Clock;
  readonly #session: Http2Session;
  #usage: 'unused' | 'http' | 'grpc' = 'unused';
  #openRequests = 0;
  #idleSinceMs = 0;
  /** How many bytes preceded the last acknowledged ping. */
  #deliveredBytes = 0;
  #pingedAtMs: number;
  #timer: Timer | undefined;

  constructor(clock: Clock, session: Http2Session) {
    this.#clock = clock;
    this.#session = session;
    this.#pingedAtMs = clock.monotonicMs();
    this.#schedulePing();
    session.once('close', () => this.#timer?.cancel());
  }

  onRequest(protocol: 'http' | 'grpc', stream: Http2Stream): void {
    if (this.#usage === 'grpc') return;
    this.#usage = protocol;
    this.#openRequests++;
    stream.once('close', () => {
      this.#openRequests--;
      this.#idleSinceMs = this.#clock.monotonicMs();
    });
  }

  /** A late acknowledgement delays no ping, because pings show the client of a slow upload that this node is alive. */
  get #untilPingMs(): number {
    return Math.max(0, this.#pingedAtMs + pingEveryMs - this.#clock.monotonicMs());
  }

  #schedulePing(): void {
    this.#timer?.cancel();
    if (this.#session.destroyed) return;
    this.#timer = this.#clock.schedule(this.#untilPingMs, () => this.#ping());
  }

  #ping(): void {
    const session = this.#session;
    if (session.destroyed) return;
    this.#pingedAtMs = this.#clock.monotonicMs();
    if (this.#usage === 'http') {
      // Closing right after a long response would discard the part that a worker has yet to relay.
      const idleMs = this.#openRequests > 0 ? 0 : this.#clock.monotonicMs() - this.#idleSinceMs;
      if (idleMs >= httpIdleMsMax) session.close();
      return this.#schedulePing();
    }
    const { bytesWritten } = session.socket;
    const deliveryMs = (bytesWritten - this.#deliveredBytes) / bytesPerMsMin;
    this.#closeIfSilent(Math.min(silenceMsMin + deliveryMs, silenceMsMax), 0);
    const onAcknowledged = (error: Error | null): void => {
      if (error !== null) return;
      this.#deliveredBytes = bytesWritten;
      this.#schedulePing();
    };
    // Node.js sends no ping on a draining session. Clients also acknowledge an empty SETTINGS frame.
    if (session.closed) session.settings({}, onAcknowledged);
    else session.ping(onAcknowledged);
  }

  /** Counts checks, not elapsed time: after an event loop stall, timers fire before sockets are read. */
  #closeIfSilent(timeoutMs: number, silentMs: number): void {
    const session = this.#session;
    if (silentMs + checkEveryMs > timeoutMs) return this.#destroy();
    const { bytesRead } = session.socket;
    this.#timer = this.#clock.schedule(checkEveryMs, () => {
      if (session.destroyed) return;
      const isSilent = session.socket.bytesRead === bytesRead;
      if (this.#untilPingMs === 0) {
        this.#pingedAtMs = this.#clock.monotonicMs();
        session.ping(() => undefined);
      }
      this.#closeIfSilent(timeoutMs, isSilent ? silentMs + checkEveryMs : 0);
    });
  }

  /** A destroyed session closes its socket only after its last write, which may never complete. */
  #destroy(): void {
    const connection = connectionOf(this.#session.socket);
    // A worker's tunnel is bound to the client's connection, which is not the silent one.
    if (connection instanceof SocketConnection)
      this.#timer = this.#clock.schedule(checkEveryMs, () => connection.close());
    this.#session.destroy();
  }
}
