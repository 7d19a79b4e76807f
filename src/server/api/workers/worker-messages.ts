import type { LogData } from '../../../runtime/logger.ts';
import type { Proof } from '../../../tls/proof.ts';

/** What an engine and its doors say to each other besides calls, over the channel between the processes. */
export type ToWorker =
  | ({ readonly kind: 'begin' } & WorkerStartup)
  /** A newer certificate of the node, with its key and authority. */
  | { readonly kind: 'identity'; readonly pem: string }
  /** Comes with the socket of a new client. */
  | { readonly kind: 'connection'; readonly number: number }
  /** Finish the open calls within this time, and end. */
  | { readonly kind: 'stop'; readonly graceMs: number };

export type FromWorker =
  | { readonly kind: 'ready' }
  | { readonly kind: 'warning'; readonly event: string; readonly data: LogData | undefined };

/** Where a door reaches the engine with whole connections. */
export interface TunnelAddress {
  readonly port: number;
  /** Only the doors know it. */
  readonly secret: string;
}

/** The line of JSON with which a door begins such a connection. */
export interface TunnelHeader {
  readonly secret: string;
  /** The number of the client's connection. */
  readonly connection: number;
  readonly protocol: 'http1' | 'http2';
  /** What the client's certificate proves; `undefined` without TLS. */
  readonly proof: Proof | undefined;
}

/** What a door is told first. */
export interface WorkerStartup {
  /** The paths of the unary methods, whose calls it forwards. */
  readonly paths: readonly string[];
  readonly tunnel: TunnelAddress;
  /** How it speaks TLS, if it does; the certificate with its key and authority. */
  readonly tls: { readonly pem: string; readonly isRequired: boolean } | undefined;
}

/** The file by which a door finds the socket for calls: behind the standard streams and the channel. */
export const frameFile = 4;
