import type { Proof } from '../../../model/proof.ts';
import type { LogData } from '../../../runtime/logger.ts';
import type { OverloadCause } from '../../status/recent-refusals.ts';

/** Control messages on the IPC channel from the engine to a worker. */
export type ToWorker =
  | ({ readonly kind: 'begin' } & WorkerStartup)
  /** The node's renewed certificate, with its key and CA. */
  | { readonly kind: 'identity'; readonly pem: string }
  /** Accompanies the socket handle of a new client. */
  | { readonly kind: 'connection' }
  /** Finish open calls within `graceMs`, then exit. */
  | { readonly kind: 'stop'; readonly graceMs: number };

export type FromWorker =
  | { readonly kind: 'ready' }
  | { readonly kind: 'overload'; readonly cause: OverloadCause; readonly count: number }
  | { readonly kind: 'warning'; readonly event: string; readonly data: LogData | undefined };

/** The engine's tunnel port. */
export interface TunnelAddress {
  readonly port: number;
  /** Shared only with workers. */
  readonly secret: string;
}

/** Describes a client connection to the engine. */
export interface ConnectionInfo {
  /** Each worker numbers its connections from 0, in the order of its `opened` frames. */
  readonly id: number;
  readonly peer: string;
  /** The client's certificate verification result; `undefined` without TLS. */
  readonly proof: Proof | undefined;
}

/** The JSON line that opens a tunnel. */
export interface TunnelHeader {
  readonly secret: string;
  readonly workerId: number;
  readonly connection: ConnectionInfo;
  readonly protocol: 'http1' | 'http2';
}

/** The configuration in the first message to a worker. */
export interface WorkerStartup {
  /** Never reused for another worker of the node. */
  readonly workerId: number;
  /** Paths of the unary methods to forward. */
  readonly paths: readonly string[];
  readonly tunnel: TunnelAddress;
  /** The worker's quota for relayed responses that clients have not read. */
  readonly responseBytesMax: number;
  /** `pem` holds the certificate, key and CA. `undefined` disables TLS. */
  readonly tls: { readonly pem: string; readonly isRequired: boolean } | undefined;
}

/** The worker's file descriptor for the frame socket, after stdio and the IPC channel. */
export const frameDescriptor = 4;
