import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/**
 * The requests of one connection, each of which waits until those before it are answered: a client that sends them
 * without waiting may have them build on each other.
 *
 * While many wait, no more are read. A thousand may still come, since they fit in one read.
 */
export class RequestLine {
  readonly #socket: Socket & { _paused?: boolean };
  #last = Promise.resolve();
  #waiting = 0;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** Settles when it is the turn of a request. */
  enter(response: ServerResponse): Promise<void> {
    const turn = this.#last;
    this.#last = new Promise((resolve) => {
      response.on('close', () => {
        // Node reads on as after a full socket.
        if (this.#waiting-- === waitingMax) this.#socket.emit('drain');
        resolve();
      });
    });
    if (++this.#waiting >= waitingMax) {
      // Node's own mark, without which its parser would go on.
      this.#socket._paused = true;
      this.#socket.pause();
    }
    return turn;
  }
}

const waitingMax = 100;
