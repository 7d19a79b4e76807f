import type { IncomingMessage } from 'node:http';
import { timeoutMsMax } from '../../../../base/limits.ts';
import { QuorateError } from '../../../../base/quorate-error.ts';
import type { Clock } from '../../../../runtime/clock.ts';
import type { RequestQuota } from '../../request/request-quota.ts';
import { errorResponse, refusal } from './errors.ts';
import type { HttpResponse } from './route.ts';

/**
 * How long the rest of a refused body is read and thrown away: a client that is cut off while it still
 * sends does not see the answer.
 */
const lingerMs = 5_000;

/** Reads the bodies of requests, each up to a limit. */
export class Bodies {
  readonly #clock: Clock;
  readonly #requestQuota: RequestQuota;

  constructor(clock: Clock, requestQuota: RequestQuota) {
    this.#clock = clock;
    this.#requestQuota = requestQuota;
  }

  /**
   * Reads a body.
   *
   * @param goOn tells a client that waits for it to send the body.
   * @returns the body, the answer if it is refused, or `undefined` if the client went away.
   */
  read(
    request: IncomingMessage,
    bytesMax: number,
    goOn: () => void,
  ): Promise<Buffer | HttpResponse | undefined> {
    if (Number(request.headers['content-length'] ?? 0) > bytesMax) {
      return Promise.resolve(this.#refuse(request, tooLong(bytesMax)));
    }
    goOn();
    return new Promise((resolve) => {
      const chunks: Buffer[] = [];
      let isOver = false;
      const end = (outcome: Buffer | HttpResponse | undefined) => {
        if (isOver) return;
        isOver = true;
        // The request refers to them until its connection is free again.
        chunks.length = 0;
        this.#requestQuota.close(upload);
        timer.cancel();
        resolve(outcome);
      };
      const upload = { bytes: 0, giveUp: () => end(this.#refuse(request, tooMany())) };
      const timer = this.#clock.schedule(timeoutMsMax, () => end(this.#refuse(request, tooSlow())));
      request.on('data', (chunk: Buffer) => {
        if (isOver) return;
        chunks.push(chunk);
        this.#requestQuota.add(upload, chunk.length);
        if (upload.bytes > bytesMax) end(this.#refuse(request, tooLong(bytesMax)));
      });
      request.on('end', () => end(Buffer.concat(chunks)));
      for (const event of ['error', 'close']) request.on(event, () => end(undefined));
    });
  }

  #refuse(request: IncomingMessage, answer: HttpResponse): HttpResponse {
    const cut = this.#clock.schedule(lingerMs, () => request.destroy());
    request.on('close', () => cut.cancel());
    request.resume();
    return answer;
  }
}

function tooLong(bytesMax: number): HttpResponse {
  return refusal(413, 'INVALID_VALUE', `the body may have ${bytesMax} bytes at most`);
}

function tooSlow(): HttpResponse {
  const message = `the body was not here after ${timeoutMsMax / 1_000} s`;
  return refusal(408, 'INVALID_ARGUMENT', message);
}

function tooMany(): HttpResponse {
  return errorResponse(
    QuorateError.overloaded({}, 'Too many bodies are on their way to this node'),
  );
}
