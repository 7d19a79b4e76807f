import type { Socket } from 'node:net';
import {
  CallCredentials,
  ChannelCredentials,
  type ChannelOptions,
  experimental,
} from '@grpc/grpc-js';

/**
 * gRPC channel credentials with a custom TLS handshake. The built-in credentials verify host names
 * and read their certificates only once.
 */
export class SecureCredentials extends ChannelCredentials {
  readonly #secure: Secure;
  readonly #isTls: boolean;

  /** @param isTls false if `secure` only observes the socket and leaves it in plaintext. */
  constructor(secure: Secure, isTls = true) {
    super();
    this.#secure = secure;
    this.#isTls = isTls;
  }

  override _isSecure(): boolean {
    return this.#isTls;
  }

  override _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  override _createSecureConnector(
    target: experimental.GrpcUri,
    options: ChannelOptions,
  ): experimental.SecureConnector {
    const authority = options['grpc.ssl_target_name_override'] ?? target.path;
    const host = experimental.splitHostPort(authority)?.host;
    return {
      connect: (socket) => this.#secure(socket, host),
      waitForReady: async () => undefined,
      getCallCredentials: () => CallCredentials.createEmpty(),
      destroy: () => undefined,
    };
  }
}

/** Performs the TLS handshake on a new connection to `host`. */
type Secure = (
  socket: Socket,
  host: string | undefined,
) => Promise<experimental.SecureConnectResult>;
