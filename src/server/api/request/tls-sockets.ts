import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { Proof } from '../../../model/proof.ts';
import { proofOf } from '../../../tls/proof.ts';
import { type TlsIdentity, tlsOptions } from '../../../tls/tls-identity.ts';

/** The TLS settings of a port. */
export interface PortTls {
  /** The node's certificate, read again when it changes. */
  readonly identity: { readonly current: TlsIdentity };
  /** Whether plaintext clients are rejected. */
  readonly isRequired: boolean;
}

const handshakeMsMax = 10_000;

/**
 * Terminates TLS for one port. The client certificate is verified once per connection, because
 * fetching it through gRPC costs 17 µs per call.
 */
export class TlsSockets {
  readonly #tls: PortTls;
  readonly #server: Server;
  #identity: TlsIdentity;

  /**
   * @param onSecure receives each connection that completes the handshake.
   * @param protocols ALPN names that the port prefers to HTTP.
   */
  constructor(
    tls: PortTls,
    onSecure: (socket: TLSSocket, proof: Proof) => void,
    protocols: readonly string[] = [],
  ) {
    this.#tls = tls;
    this.#identity = tls.identity.current;
    const options = {
      ...tlsOptions(this.#identity),
      ALPNProtocols: [...protocols, 'h2', 'http/1.1'],
      handshakeTimeout: handshakeMsMax,
      // A client without a certificate may still authenticate with an API token.
      requestCert: true,
      rejectUnauthorized: false,
    };
    this.#server = createServer(options, (socket) =>
      onSecure(socket, proofOf(socket, this.#identity)),
    );
    this.#server.on('tlsClientError', (_error, socket) => socket.destroy());
  }

  /** Starts the handshake on a new connection, using the latest certificate. */
  take(socket: Socket): void {
    const identity = this.#tls.identity.current;
    if (identity !== this.#identity) {
      this.#identity = identity;
      this.#server.setSecureContext(tlsOptions(identity));
    }
    this.#server.emit('connection', socket);
  }
}

const tlsRequiredMessage =
  'this node requires TLS: connect with --certificate, or set the certificate option of the client';

/** Redirects a plaintext request to HTTPS. */
export function redirectToHttps(request: IncomingMessage, response: ServerResponse): void {
  // A client disconnect emits errors that would otherwise crash the process.
  for (const stream of [request, response]) stream.on('error', () => undefined);
  const { headers, url = '' } = request;
  const location = `https://${headers[':authority'] ?? headers.host}${url}`;
  // The request may contain characters that are invalid in a response header.
  const isHeaderSafe = /^[!-~]+$/.test(location);
  response.writeHead(308, { 'content-type': 'text/plain', ...(isHeaderSafe && { location }) });
  response.end(`${tlsRequiredMessage}\n`);
}

/** Rejects a plaintext gRPC call with UNAUTHENTICATED. */
export function refuseWithoutTls(stream: ServerHttp2Stream): void {
  stream.on('error', () => undefined);
  // The client may already have cancelled the call.
  if (stream.destroyed) return;
  const status = { 'grpc-status': '16', 'grpc-message': tlsRequiredMessage };
  stream.respond({ 'content-type': 'application/grpc', ...status }, { endStream: true });
}
