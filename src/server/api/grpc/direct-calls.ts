import type { Http2Session, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import type { sendUnaryData } from '@grpc/grpc-js';
import { Memo } from '../../../base/memo.ts';
import type { Clock, Timer } from '../../../runtime/clock.ts';
import type { UnaryCall } from '../request/call-context.ts';
import { envelope, headBytes } from '../request/envelopes.ts';
import { peerOf } from '../request/peer-of.ts';
import { timeoutMsOf } from './grpc-timeout.ts';

/**
 * Answers unary calls on their HTTP/2 streams, without the library, which would need as much time for a
 * get as the rest of the node. Clients cannot tell the difference: a test compares both.
 *
 * It takes plain calls only. One that is compressed, has no message, or comes in several pieces is left to
 * the library, with all that has been read of it.
 */
export interface DirectMethod {
  readonly decode: (bytes: Buffer) => unknown;
  readonly handle: (call: UnaryCall<unknown>, callback: sendUnaryData<Buffer>) => void;
}

const responseHeaders = {
  ':status': 200,
  'content-type': 'application/grpc+proto',
  'grpc-accept-encoding': 'identity,deflate,gzip',
  'grpc-encoding': 'identity',
} as const;
const { ':status': status, 'content-type': contentType } = responseHeaders;
const ok = { 'grpc-status': 0, 'grpc-message': 'OK' } as const;
/**
 * Without `endStream` Node.js 20 makes a new hidden class for each answer. No client of gRPC needs a date, and making
 * it takes a twentieth of the call.
 */
const responseOptions = { endStream: false, waitForTrailers: true, sendDate: false } as const;
const deadlineExceeded = { 'grpc-status': 4, 'grpc-message': 'Deadline%20exceeded' } as const;

/** A session shows its socket through a proxy: asking that in each call costs some 3 µs. */
const peers = new Memo<Http2Session, string>();

export class DirectCalls {
  readonly #clock: Clock;
  /** By their paths. */
  readonly methods: ReadonlyMap<string, DirectMethod>;

  constructor(clock: Clock, methods: ReadonlyMap<string, DirectMethod>) {
    this.#clock = clock;
    this.methods = methods;
  }

  /** @param leave hands the call to the library. */
  serve(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, leave: () => void): void {
    const method = this.methods.get(String(headers[':path']));
    const timeoutMs = timeoutMsOf(headers['grpc-timeout']);
    const isPlain = (headers['grpc-encoding'] ?? 'identity') === 'identity';
    if (method === undefined || timeoutMs === undefined || !isPlain || stream.endAfterHeaders) {
      return leave();
    }
    let message: Buffer | undefined;
    const call = new DirectCall(stream, headers, this.#clock, timeoutMs);
    const giveBack = () => {
      call.leave();
      stream.off('data', onData).off('end', onEnd);
    };
    const onData = (chunk: Buffer) => {
      if (message === undefined && isWhole(chunk)) {
        message = chunk;
        return;
      }
      // The deadline has passed. The library would start a new one and run the handler.
      if (stream.headersSent) return;
      giveBack();
      stream.pause();
      stream.unshift(message === undefined ? chunk : Buffer.concat([message, chunk]));
      leave();
    };
    const onEnd = () => {
      if (message !== undefined) return call.run(method, message.subarray(headBytes));
      if (stream.headersSent) return;
      giveBack();
      leave();
      stream.emit('end');
    };
    stream.on('data', onData).on('end', onEnd);
  }
}

/** What handlers see of a call, and its answer. */
class DirectCall implements UnaryCall<unknown> {
  readonly #stream: ServerHttp2Stream;
  readonly #headers: IncomingHttpHeaders;
  readonly #deadlineMs: number;
  readonly #timer: Timer | undefined;
  readonly #onCancelled: (() => void)[] = [];
  request: unknown;
  cancelled = false;

  constructor(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    clock: Clock,
    timeoutMs: number,
  ) {
    this.#stream = stream;
    this.#headers = headers;
    this.#deadlineMs = clock.realtimeMs() + timeoutMs;
    if (Number.isFinite(timeoutMs)) {
      this.#timer = clock.schedule(timeoutMs, () => this.#refuse(deadlineExceeded));
    }
    // Each error is followed by a close.
    stream.on('error', ignore).on('close', this.#onClose);
  }

  get metadata() {
    return { get: (name: string) => [this.#headers[name] ?? []].flat() };
  }

  getPeer(): string {
    const { session } = this.#stream;
    return session ? peers.of(session, () => peerOf(session.socket)) : peerOf(undefined);
  }

  getDeadline(): number {
    return this.#deadlineMs;
  }

  on(_event: 'cancelled', callback: () => void): void {
    this.#onCancelled.push(callback);
  }

  run({ decode, handle }: DirectMethod, message: Buffer): void {
    if (this.#isOver()) return;
    this.request = decode(message);
    handle(this, (error, bytes) => {
      if (error !== null) {
        const { code = 2, details = '', metadata } = error;
        const status = { 'grpc-status': code, 'grpc-message': encodeURI(details) };
        this.#refuse({ ...status, ...metadata?.toHttp2Headers() });
      } else if (bytes) this.#answer(bytes);
    });
  }

  /** The library has it now. */
  leave(): void {
    this.#timer?.cancel();
    this.#stream.off('close', this.#onClose);
  }

  #answer(bytes: Buffer): void {
    const stream = this.#stream;
    if (this.#isOver()) return;
    stream.respond(responseHeaders, responseOptions);
    stream.on('wantTrailers', sendOk);
    stream.end(envelope(bytes));
  }

  #refuse(trailers: Readonly<Record<string, unknown>>): void {
    if (this.#isOver()) return;
    const headers = { ':status': status, 'content-type': contentType, ...trailers };
    this.#stream.respond(headers as never, { endStream: true });
  }

  #isOver(): boolean {
    const { closed, destroyed, headersSent } = this.#stream;
    return closed || destroyed || headersSent;
  }

  readonly #onClose = () => {
    this.cancelled = true;
    this.#timer?.cancel();
    for (const callback of this.#onCancelled) callback();
  };
}

function sendOk(this: ServerHttp2Stream): void {
  this.sendTrailers(ok);
}

function ignore(): void {}

function isWhole(chunk: Buffer): boolean {
  return (
    chunk.length >= headBytes &&
    chunk[0] === 0 &&
    chunk.readUInt32BE(1) === chunk.length - headBytes
  );
}
