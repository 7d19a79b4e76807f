import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/**
 * Runs the pipelined requests of one connection in order, because a request may depend on an
 * earlier one.
 *
 * Reading pauses while the queue is full. One socket read can still add about a thousand requests.
 */
export class RequestQueue {
  readonly #socket: Socket & { _paused?: boolean };
  #last = Promise.resolve();
  #waiting = 0;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** Resolves when all earlier responses have closed. */
  enter(response: ServerResponse): Promise<void> {
    const turn = this.#last;
    this.#last = new Promise((resolve) => {
      response.on('close', () => {
        // Node's HTTP server resumes reading on `drain`.
        if (this.#waiting-- === waitingMax) this.#socket.emit('drain');
        resolve();
      });
    });
    if (++this.#waiting >= waitingMax) {
      // Without this internal flag, Node's HTTP parser would resume the socket.
      this.#socket._paused = true;
      this.#socket.pause();
    }
    return turn;
  }
}

/** With this many requests queued on one connection, the node stops reading from it. */
const waitingMax = 100;
