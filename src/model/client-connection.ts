import type { Proof } from './proof.ts';

/**
 * One connection from a client or another node. The object is the connection's identity: use it, and
 * never `peer`, as the key of per-connection state. Connections to different addresses of a node can
 * have the same remote address and port at once, and a new connection can reuse those of one whose
 * requests are still queued.
 */
export interface ClientConnection {
  /** The remote `address:port`, for display only. */
  readonly peer: string;
  /** The result of verifying the client's certificate; `undefined` without TLS. */
  readonly proof: Proof | undefined;
  readonly isClosed: boolean;
  /** Asks an HTTP/2 client to reconnect, and lets its open calls finish. */
  drain(): void;
  /** Closes the connection immediately. */
  close(): void;
}
