import type { EventEmitter } from 'node:events';
import type { Clock, Timer } from '../../runtime/clock.ts';

/** How often gRPC pings a connection that has calls, so that a healthy node is never silent. */
export const pingEveryMs = 9_000;
const checkEveryMs = 1_000;
/** Leaves at least 3 s to acknowledge a ping, and detects a frozen node within 13 s. */
const silentChecksMax = 12;

/** The part of a TCP socket that the watchdog uses. */
interface WatchedSocket {
  readonly bytesRead: number;
  destroy(): void;
}

/**
 * Closes a connection that has open calls and receives no bytes. It replaces gRPC's ping timeout,
 * which also closes a slow link on which the acknowledgement is queued behind data.
 *
 * It counts checks instead of elapsed time, so that a pause of this process is not held against the
 * node.
 */
export class SocketWatchdog {
  readonly #clock: Clock;
  #socket: WatchedSocket | undefined;
  #openCalls = 0;
  #timer: Timer | undefined;
  #onIdle: (() => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Number of bytes received on the current connection. */
  get receivedBytes(): number {
    return this.#socket?.bytesRead ?? 0;
  }

  /** Sets the socket of a new connection. */
  attach(socket: WatchedSocket): void {
    this.#socket = socket;
    if (this.#openCalls > 0) this.#scheduleCheck(0);
  }

  /** Closes the connection without waiting for its calls. */
  destroySocket(): void {
    this.#socket?.destroy();
  }

  /** Monitors the connection until the gRPC call reports its status. */
  watch(call: EventEmitter): void {
    if (this.#openCalls++ === 0) this.#scheduleCheck(0);
    call.once('status', () => {
      if (--this.#openCalls > 0) return;
      this.#timer?.cancel();
      this.#onIdle?.();
    });
  }

  /** Calls back as soon as no call is open. */
  whenIdle(callback: () => void): void {
    if (this.#openCalls === 0) callback();
    else this.#onIdle = callback;
  }

  #scheduleCheck(silentChecks: number): void {
    const { receivedBytes } = this;
    this.#timer?.cancel();
    this.#timer = this.#clock.schedule(checkEveryMs, () => {
      const count = this.receivedBytes === receivedBytes ? silentChecks + 1 : 0;
      if (count === silentChecksMax) this.#socket?.destroy();
      else this.#scheduleCheck(count);
    });
  }
}
