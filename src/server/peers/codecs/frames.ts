import { frameBytesMax } from '../../../base/limits.ts';
import type { Release } from '../../../model/capabilities.ts';
import type { Ring } from '../../../model/ring.ts';
import type { HeartbeatStats } from '../../protocol/heartbeat-stats.ts';
import type {
  ReplicaReply,
  ReplicaRequest,
  ReplicaStatus,
} from '../../protocol/replica-messages.ts';

/**
 * What two nodes send each other, and the channel it goes through: a gRPC stream in production, a
 * simulated one in tests. Links know neither.
 */

/** Who a node is, and what it knows about the cluster. */
export interface Hello {
  readonly protocolVersion: number;
  readonly clusterName: string;
  /** The random id of its cluster; empty while it is in none. */
  readonly clusterId: string;
  readonly node: string;
  readonly incarnation: bigint;
  /** The first ring of its cluster; see Ring. */
  readonly ringOrigin: string;
  /** That of its ring now. */
  readonly epoch: number;
  readonly clockMs: number;
  readonly data: DataOrigin;
  readonly standing: ReplicaStatus;
  /** Absent from the handshake of version 0.1.0. */
  readonly release?: Release;
}

/** The data that a node has; `data-history.ts` has the rules. */
export interface DataOrigin {
  /** Random; empty for a node that keeps all in memory. */
  readonly id: string;
  /** Whether it is being rebuilt from the other replicas after a loss. */
  readonly isRebuilding: boolean;
  /** The ids of the data that it has replaced. */
  readonly replaced: readonly string[];
  /** Its last marks, the latest at the end. */
  readonly marks: readonly bigint[];
}

/** Why a node refuses to talk to another. */
export interface Refusal {
  readonly reason: RefusedFor;
  /** For people; names both sides of the difference. */
  readonly message: string;
}

export type RefusedFor =
  | 'protocol-version'
  | 'cluster-name'
  | 'cluster-id'
  | 'unknown-node'
  | 'ring'
  | 'duplicate-node'
  | 'unconfirmed'
  | 'data'
  | 'protocol';

/** A request to a replica. Its id is unique on the stream. */
export interface LinkRequest {
  readonly id: number;
  /** How long the caller still waits, in milliseconds from the arrival of the request. */
  readonly timeoutMs: number;
  readonly request: ReplicaRequest;
}

export interface LinkReply {
  readonly id: number;
  readonly reply: ReplicaReply;
  /** Why the peer's own reply could not be read, if so. */
  readonly problem?: string;
}

/**
 * A newer ring than the other end has shown. It goes before everything that was planned with it, or is
 * refused because of it, so nobody ever has to ask for the ring; see RingGate.
 */
export interface RingFrame {
  readonly kind: 'ring';
  readonly ring: Ring;
}

/** What the asking node sends. */
export type RequestFrame =
  /** `stream` is random, so that only the node that opened the stream can confirm it. */
  | { readonly kind: 'hello'; readonly hello: Hello; readonly stream: bigint }
  /** Asks whether the answering node has opened this stream; allowed before the welcome. */
  | { readonly kind: 'confirm'; readonly stream: bigint }
  | { readonly kind: 'ping'; readonly id: number }
  | { readonly kind: 'requests'; readonly requests: readonly LinkRequest[] }
  | RingFrame;

/** What the answering node sends. */
export type ResponseFrame =
  /**
   * Sent once the hello is confirmed, and again when the node joins a cluster: only then does it
   * accept requests. `replaced` are the ids of the caller's former data, as far as the node knows
   * them.
   */
  | { readonly kind: 'welcome'; readonly hello: Hello; readonly replaced: readonly string[] }
  | { readonly kind: 'confirmed'; readonly stream: bigint; readonly isOwn: boolean }
  | { readonly kind: 'refusal'; readonly refusal: Refusal }
  | {
      readonly kind: 'pong';
      readonly id: number;
      readonly clockMs: number;
      readonly standing: ReplicaStatus;
      /** The latest mark of its data; 0 if it has none. */
      readonly mark: bigint;
      readonly news: HeartbeatStats;
    }
  | { readonly kind: 'replies'; readonly replies: readonly LinkReply[] }
  | RingFrame;

/** One stream. No handler is called after `close` or `onClosed`. */
export interface FrameChannel<Sent> {
  /** Sends a frame. @returns whether more may be sent before `onDrain` is called. */
  send(frame: Sent): boolean;
  /** Ends the stream once everything has been sent. */
  close(): void;
}

/** The events of a channel. */
export interface FrameHandlers<Received> {
  onFrame(frame: Received): void;
  onDrain(): void;
  /** The stream has ended; `reason` is for people. */
  onClosed(reason: string): void;
}

/** Opens a channel to one peer, on its own connection. Calls `onClosed` later if that fails. */
export interface FrameDialer {
  dial(handlers: FrameHandlers<ResponseFrame>): FrameChannel<RequestFrame>;
}

/** Splits items into runs of at most {@link frameBytesMax}, or one item. */
export function splitIntoFrames<Item>(
  items: readonly Item[],
  bytesOf: (item: Item) => number,
): readonly (readonly Item[])[] {
  const frames: Item[][] = [];
  let frame: Item[] = [];
  let bytes = 0;
  for (const item of items) {
    const itemBytes = bytesOf(item);
    if (frame.length > 0 && bytes + itemBytes > frameBytesMax) {
      frames.push(frame);
      frame = [];
      bytes = 0;
    }
    frame.push(item);
    bytes += itemBytes;
  }
  if (frame.length > 0) frames.push(frame);
  return frames;
}
