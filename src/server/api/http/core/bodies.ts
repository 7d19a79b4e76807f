import type { IncomingMessage } from 'node:http';
import { timeoutMsMax } from '../../../../base/limits.ts';
import { QuorateError } from '../../../../base/quorate-error.ts';
import type { Clock } from '../../../../runtime/clock.ts';
import { gunzip } from '../../request/gunzip.ts';
import type { RequestQuota } from '../../request/request-quota.ts';
import { errorResponse, refusal } from './errors.ts';
import type { HttpResponse } from './route.ts';

/**
 * How long a rejected body is drained. A client that is disconnected while still sending never sees
 * the error response.
 */
const lingerMs = 5_000;

/** Reads request bodies within size, time and memory limits. */
export class Bodies {
  readonly #clock: Clock;
  readonly #requestQuota: RequestQuota;

  constructor(clock: Clock, requestQuota: RequestQuota) {
    this.#clock = clock;
    this.#requestQuota = requestQuota;
  }

  /**
   * @param sendContinue sends `100 Continue` if the client expects it.
   * @returns the body, an error response, or `undefined` if the client aborted the request.
   */
  read(
    request: IncomingMessage,
    bytesMax: number,
    sendContinue: () => void,
  ): Promise<Buffer | HttpResponse | undefined> {
    if (Number(request.headers['content-length'] ?? 0) > bytesMax) {
      return Promise.resolve(this.#reject(request, tooLong(bytesMax)));
    }
    sendContinue();
    return new Promise((resolve) => {
      const chunks: Buffer[] = [];
      let settle: typeof resolve | undefined = resolve;
      const end = (outcome: Buffer | HttpResponse | undefined) => {
        if (settle === undefined) return;
        settle(outcome);
        // The request's listeners would retain the chunks and the body until the connection is idle.
        settle = undefined;
        chunks.length = 0;
        this.#requestQuota.close(upload);
        timer.cancel();
      };
      const upload = { bytes: 0, giveUp: () => end(this.#reject(request, tooMany())) };
      const timer = this.#clock.schedule(timeoutMsMax, () => end(this.#reject(request, tooSlow())));
      request.on('data', (chunk: Buffer) => {
        if (settle === undefined) return;
        chunks.push(chunk);
        this.#requestQuota.add(upload, chunk.length);
        if (upload.bytes > bytesMax) end(this.#reject(request, tooLong(bytesMax)));
      });
      // Node also emits `end` after RST_STREAM(NO_ERROR), but only END_STREAM completes a request.
      // It destroys an HTTP/1 socket on which a body exceeds its Content-Length.
      const isCut = () => request.aborted || request.socket.destroyed;
      request.on('end', () => end(isCut() ? undefined : Buffer.concat(chunks)));
      for (const event of ['error', 'close']) request.on(event, () => end(undefined));
    });
  }

  #reject(request: IncomingMessage, response: HttpResponse): HttpResponse {
    const lingerTimer = this.#clock.schedule(lingerMs, () => request.destroy());
    request.on('close', () => lingerTimer.cancel());
    request.resume();
    return response;
  }
}

/**
 * Decompresses a gzip body. The size limit applies to the result too.
 *
 * @returns the body or an error response.
 * @throws QuorateError INVALID_ARGUMENT
 */
export function decompressBody(body: Buffer, bytesMax: number): Buffer | HttpResponse {
  return gunzip(body, bytesMax) ?? tooLong(bytesMax);
}

function tooLong(bytesMax: number): HttpResponse {
  return refusal(413, 'INVALID_VALUE', `the body exceeds the limit of ${bytesMax} bytes`);
}

function tooSlow(): HttpResponse {
  const message = `the request body did not arrive within ${timeoutMsMax / 1_000} s`;
  return refusal(408, 'INVALID_ARGUMENT', message);
}

function tooMany(): HttpResponse {
  return errorResponse(
    QuorateError.overloaded({}, 'Too many request bodies are being uploaded to this node'),
  );
}
