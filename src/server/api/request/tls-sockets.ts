import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { type Proof, proofOf } from '../../../tls/proof.ts';
import { type TlsIdentity, tlsOptions } from '../../../tls/tls-identity.ts';
import { peerOf } from './peer-of.ts';

/** How a port speaks TLS. */
export interface PortTls {
  /** The node's certificate, read again when it changes. */
  readonly identity: { readonly current: TlsIdentity };
  /** Whether those are sent away who come without TLS. */
  readonly isRequired: boolean;
}

/** How long a client may take for its part of the handshake. */
const handshakeMsMax = 10_000;

/**
 * The TLS of one port. Certificates are looked at once for each connection: asking gRPC for them would cost
 * 17 µs in every call.
 */
export class TlsSockets {
  readonly #tls: PortTls;
  readonly #server: Server;
  readonly #proofs = new Map<string, Proof>();
  #identity: TlsIdentity;

  /** @param onSecure takes each connection that has been secured, unless it was destroyed. */
  constructor(tls: PortTls, onSecure: (socket: TLSSocket, proof: Proof) => void) {
    this.#tls = tls;
    this.#identity = tls.identity.current;
    const options = {
      ...tlsOptions(this.#identity),
      ALPNProtocols: ['h2', 'http/1.1'],
      handshakeTimeout: handshakeMsMax,
      // Who comes without a certificate may have a secret.
      requestCert: true,
      rejectUnauthorized: false,
    };
    this.#server = createServer(options, (socket) => {
      const proof = proofOf(socket, this.#identity);
      const peer = peerOf(socket);
      this.#proofs.set(peer, proof);
      socket.once('close', () => this.#proofs.delete(peer));
      onSecure(socket, proof);
    });
    this.#server.on('tlsClientError', (_error, socket) => socket.destroy());
  }

  /** Answers the handshake of a new connection, with the newest certificate. */
  take(socket: Socket): void {
    const identity = this.#tls.identity.current;
    if (identity !== this.#identity) {
      this.#identity = identity;
      this.#server.setSecureContext(tlsOptions(identity));
    }
    this.#server.emit('connection', socket);
  }

  /** Who is at the other end, by its `address:port`; `undefined` if it does not speak TLS. */
  proofOf(peer: string): Proof | undefined {
    return this.#proofs.get(peer);
  }
}

const sentence =
  'this node speaks only TLS: connect with --certificate, or in a program with the option certificate';

/** Sends a request to the same place with TLS. */
export function answerWithoutTls(request: IncomingMessage, response: ServerResponse): void {
  // A client that goes away is no error. Without these listeners it would end the process.
  for (const stream of [request, response]) stream.on('error', () => undefined);
  const { headers, url = '' } = request;
  const location = `https://${headers[':authority'] ?? headers.host}${url}`;
  // Not everything that arrives may be sent back in a header.
  const isPlain = /^[!-~]+$/.test(location);
  response.writeHead(308, { 'content-type': 'text/plain', ...(isPlain && { location }) });
  response.end(`${sentence}\n`);
}

/** Refuses a call of gRPC with UNAUTHENTICATED. */
export function refuseWithoutTls(stream: ServerHttp2Stream): void {
  stream.on('error', () => undefined);
  // The client may have taken its call back before anybody looked at it.
  if (stream.destroyed) return;
  const status = { 'grpc-status': '16', 'grpc-message': sentence };
  stream.respond({ 'content-type': 'application/grpc', ...status }, { endStream: true });
}
