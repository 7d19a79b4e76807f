import type { Http2Stream, IncomingHttpHeaders } from 'node:http2';
import type { CallerSource } from '../request/call-context.ts';
import type { Client } from '../request/response-quota.ts';

const idHeader = 'quorate-stream-id';

/**
 * Finds the HTTP/2 stream of a grpc-js call, because the library offers no way to reset a call. The
 * router adds an id to each request's headers, which the handler receives as metadata.
 */
export class CallStreams {
  readonly #open = new Map<number, Http2Stream>();
  #nextId = 0;

  /** Registers a stream before grpc-js reads its headers. Replaces any id that the client sent. */
  add(stream: Http2Stream, headers: IncomingHttpHeaders): void {
    const id = this.#nextId++;
    headers[idHeader] = String(id);
    this.#open.set(id, stream);
    stream.once('close', () => this.#open.delete(id));
  }

  /** The recipient of a call's responses. */
  clientOf(call: CallerSource): Client {
    const [id] = call.metadata.get(idHeader);
    return { getPeer: () => call.getPeer(), http2Stream: this.#open.get(Number(id)) };
  }
}
