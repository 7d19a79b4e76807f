import { once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import { WatchRequest } from '../../../generated/quorate/v1/key_value.ts';
import {
  AcquireRequest,
  AcquireResponse,
  ReleaseRequest,
  ReleaseResponse,
} from '../../../generated/quorate/v1/lock.ts';
import { envelope, headBytes } from '../../../src/server/api/request/envelopes.ts';
import { methods } from '../../../src/wire/schema/methods.ts';

const grpcType = 'application/grpc';

/** Calls LockService on exactly one HTTP/2 connection, which queues calls beyond its stream limit. */
export class LockConnection {
  /** The errors of the waiters, as a gRPC status, an HTTP status or a Connect code. */
  readonly refusals: string[] = [];
  readonly #session: ClientHttp2Session;

  static async open(address: string): Promise<LockConnection> {
    const session = connect(`http://${address}`).on('error', () => undefined);
    await once(session, 'remoteSettings');
    return new LockConnection(session);
  }

  private constructor(session: ClientHttp2Session) {
    this.#session = session;
  }

  get streamsMax(): number {
    return this.#session.remoteSettings.maxConcurrentStreams ?? 0;
  }

  /** @returns the lease, which is empty if the call failed. */
  async acquire(name: string): Promise<string> {
    const { body } = await this.#acquire(name, grpcType);
    return AcquireResponse.decode(body.subarray(headBytes)).lease;
  }

  /** Starts a waiter, and records its error if it gets one. */
  wait(name: string, protocol: 'grpc' | 'connect'): void {
    const type = protocol === 'grpc' ? grpcType : 'application/connect+proto';
    void this.#acquire(name, type).then(({ status, body }) => {
      const refusal = /"code":"(\w+)"/.exec(String(body))?.[1] ?? status;
      if (refusal !== undefined) this.refusals.push(refusal);
    });
  }

  watch(): void {
    const request = WatchRequest.encode(WatchRequest.fromPartial({})).finish();
    void this.#call(methods.watch.path, request, grpcType);
  }

  async release(lease: string): Promise<boolean | undefined> {
    const request = ReleaseRequest.encode({ lease }).finish();
    const { body } = await this.#call(methods.release.path, request, grpcType);
    return ReleaseResponse.decode(body.subarray(headBytes)).released;
  }

  close(): void {
    this.#session.destroy();
  }

  #acquire(name: string, type: string) {
    const request = AcquireRequest.encode(AcquireRequest.fromPartial({ name })).finish();
    return this.#call(methods.acquire.path, request, type);
  }

  /** `status` is set if the response headers report an error. */
  #call(path: string, request: Uint8Array, type: string) {
    const headers = { ':method': 'POST', ':path': path, 'content-type': type, te: 'trailers' };
    const stream = this.#session.request(headers).on('error', () => undefined);
    const chunks: Buffer[] = [];
    let status: string | undefined;
    stream.on('data', (chunk: Buffer) => chunks.push(chunk)).end(envelope(request));
    stream.on('response', ({ ':status': http, 'grpc-status': grpc }) => {
      status = (http === 200 ? grpc : http)?.toString();
    });
    return new Promise<{ status: string | undefined; body: Buffer }>((resolve) =>
      stream.on('close', () => resolve({ status, body: Buffer.concat(chunks) })),
    );
  }
}
