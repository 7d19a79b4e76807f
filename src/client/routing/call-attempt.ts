import type {
  ListRequest,
  ListResponse,
  WatchRequest,
  WatchResponse,
} from '../../../generated/quorate/v1/key_value.ts';
import type { CapacityLimits } from '../../base/capacity-limits.ts';
import type { QuorateError } from '../../base/quorate-error.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { OutgoingRequest } from '../../wire/codecs/outgoing-request.ts';
import type { PlainValue } from '../../wire/value-proto.ts';
import type { PipelineEvents, PipelineStream } from '../transport/pipeline-stream.ts';
import type {
  DescribedCluster,
  GetResult,
  KeyCallResult,
  WriteOutcome,
  Written,
} from '../transport/responses.ts';

/** One attempt of a call on one node. The call and the sender share this state. */
export interface CallAttempt {
  readonly outgoing: OutgoingRequest;
  readonly deadlineMs: number;
  /** Once `sent`, the node may have received the request. */
  state: 'queued' | 'sent' | 'over';
  /** The call's ID on the pipeline stream, assigned when it is sent. */
  id: number;
  /** When the link queued the attempt, by the monotonic clock. */
  queuedAtMs: number;
  /** When its lane let the attempt go. */
  admittedAtMs: number;
  sentAtMs: number;
  /** The lane that holds the attempt back or counts it as in flight. */
  lane?: { release(attempt: CallAttempt, respondedAtMs?: number): void } | undefined;
  /** The lane's response count when it let the attempt go; `undefined` until then. */
  responsesBefore?: number | undefined;
  /** The response is valid only during this callback. */
  onResponse(response: CallResponse): void;
  onFailure(failure: Failure): void;
  /**
   * The attempt was sent to a node that is now frozen: it responds neither to calls nor to a probe.
   * Called repeatedly while another node is responsive. The attempt stays open unless it is abandoned.
   */
  onFrozen(): void;
}

/** Why an attempt failed, and whether the node can have acted on it. */
export interface Failure {
  /**
   * - `unsent`: the node never processed the request.
   * - `refused`: the node responded with an error.
   * - `lost`: the request was sent, and no response will arrive.
   */
  readonly fate: 'unsent' | 'refused' | 'lost';
  readonly error: QuorateError;
}

/** A response that is decoded on demand. */
export interface CallResponse {
  /** When it arrived, by the monotonic clock. */
  readonly atMs: number;
  /** For a get: only the value; `undefined` if the key is absent. */
  value(): PlainValue | undefined;
  /** For a get or increment: the value and its metadata. */
  entry(): GetResult;
  /** For a put, delete or expire. */
  written(): Written;
  /** For a put or delete with a condition. */
  outcome(): WriteOutcome<PlainValue>;
}

/** Sends attempts over one connection, and ends with that connection. */
export interface Sender {
  /** Number of attempts that are queued or awaiting a response. */
  readonly pending: number;
  /** Number of abandoned attempts that the node is still processing. */
  readonly givenUp: number;
  send(attempt: CallAttempt): void;
  /** Sends the attempts that stayed queued while `mayTransmit` returned false. */
  flush(): void;
  /** Attempts that were sent and await a response. */
  readonly pendingAttempts: Iterable<CallAttempt>;
  /** Removes and returns the attempts that have not been sent. */
  takeQueued(): readonly CallAttempt[];
  /** Abandons an attempt. Its response will be ignored. */
  forget(attempt: CallAttempt): void;
  /** Fails all attempts that are left. */
  close(error: QuorateError): void;
}

/** A call as seen by the timers and links that wake it up. */
export interface OpenCall {
  readonly isOver: boolean;
  onDeadline(): void;
  /** The hedging delay has passed without a response. */
  onSlow(): void;
  /** A node has become available. */
  onNode(nowMs: number): void;
}

/** The part of `NodeClient` that routing uses. Tests substitute a fake. */
export interface Connection {
  /** Number of bytes received so far, including those of incomplete responses. */
  readonly receivedBytes?: number;
  /** @throws QuorateError CONNECTION_FAILED */
  connect(timeoutMs: number): Promise<void>;
  describeCluster(): Promise<DescribedCluster>;
  openPipeline(events: PipelineEvents): PipelineStream;
  /** Makes one call. @throws QuorateError */
  call(request: OutgoingRequest, timeoutMs: number): Promise<KeyCallResult>;
  /** Lists keys, until the signal is aborted. @throws QuorateError */
  list(request: ListRequest, signal?: AbortSignal): AsyncIterable<ListResponse>;
  /** Watches keys, until the signal is aborted. @throws QuorateError */
  watch(request: WatchRequest, signal?: AbortSignal): AsyncIterable<WatchResponse>;
  close(): void;
}

/** A sender's dependencies and callbacks. */
export interface SenderInit {
  readonly clock: Clock;
  readonly capacity?: CapacityLimits | undefined;
  readonly roundTripMs?: number;
  readonly connection: Pick<Connection, 'call' | 'openPipeline'>;
  /** Whether requests may be written to the connection now. */
  readonly mayTransmit: () => boolean;
  /** Reports one latency sample per response message. */
  readonly onLatency: (ms: number) => void;
  /** Reports a message's response count and one caller's total wait, unless all gave up. */
  readonly onResponses: (count: number, waitedMs: number | undefined) => void;
  /** The connection has ended. Called before its attempts fail. */
  readonly onEnd: (error: QuorateError) => void;
}
