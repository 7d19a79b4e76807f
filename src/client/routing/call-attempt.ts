import type {
  ListRequest,
  ListResponse,
  WatchRequest,
  WatchResponse,
} from '../../../generated/quorate/v1/key_value.ts';
import type { QuorateError } from '../../base/quorate-error.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { OutgoingRequest } from '../../wire/outgoing-request.ts';
import type { PlainValue } from '../../wire/value-proto.ts';
import type { PipelineEvents, PipelineStream } from '../transport/pipeline-stream.ts';
import type {
  ClusterAnswer,
  GetAnswer,
  KeyAnswer,
  WriteOutcome,
  Written,
} from '../transport/responses.ts';

/** One try of a call at one node, as the call and the sender see it. */
export interface CallAttempt {
  readonly outgoing: OutgoingRequest;
  readonly deadlineMs: number;
  /** Once it is `sent`, the node may have it. */
  state: 'queued' | 'sent' | 'over';
  /** Identifies it on its stream once it is sent. */
  id: number;
  /** When the link took it, and when it was sent. */
  queuedAtMs: number;
  sentAtMs: number;
  /** The node has answered. The answer may be read during this callback only. */
  onResponse(answer: CallResponse): void;
  onFailure(failure: Failure): void;
  /** The node that has it is frozen, as far as the client can tell. */
  onFrozen(): void;
}

/** Why an attempt failed, and whether the node can have acted on it. */
export interface Failure {
  /**
   * `unsent`: the node never looked at it. `refused`: the node answered with an error. `lost`: it
   * was sent, and no answer will come.
   */
  readonly fate: 'unsent' | 'refused' | 'lost';
  readonly error: QuorateError;
}

/** The answer to a call; only what the caller asks for is decoded. */
export interface CallResponse {
  /** When it arrived, by the monotonic clock. */
  readonly atMs: number;
  /** For a get: only the value; `undefined` if the key is absent. */
  value(): PlainValue | undefined;
  /** For a get: the whole answer. For an increment: the sum, as a get would show it. */
  entry(): GetAnswer;
  /** For a put or delete. */
  written(): Written;
  /** For a put or delete with a condition. */
  outcome(): WriteOutcome<PlainValue>;
}

/** Sends calls over one connection, for as long as it lasts. */
export interface Sender {
  /** How many attempts are queued or have no answer yet. */
  readonly pending: number;
  /** How many the node is still working on although their callers have given up. */
  readonly givenUp: number;
  send(attempt: CallAttempt): void;
  /** What the node has, and has not answered. */
  readonly unanswered: Iterable<CallAttempt>;
  /** The caller has given up. */
  forget(attempt: CallAttempt): void;
  /** Fails all attempts that are left. */
  close(error: QuorateError): void;
}

/** A call as seen by the timers and links that wake it up. */
export interface OpenCall {
  readonly isOver: boolean;
  onDeadline(): void;
  /** The answer is taking unusually long. */
  onSlow(): void;
  /** A node has become available. */
  onNode(nowMs: number): void;
}

/** A connection to one node, as far as calls need it; `NodeClient` is the real one. */
export interface Connection {
  /** @throws QuorateError CONNECTION_FAILED */
  connect(timeoutMs: number): Promise<void>;
  describeCluster(): Promise<ClusterAnswer>;
  openPipeline(events: PipelineEvents): PipelineStream;
  /** Makes one call. @throws QuorateError */
  call(request: OutgoingRequest, timeoutMs: number): Promise<KeyAnswer>;
  /** Lists keys, until the signal is aborted. @throws QuorateError */
  list(request: ListRequest, signal?: AbortSignal): AsyncIterable<ListResponse>;
  /** Watches keys, until the signal is aborted. @throws QuorateError */
  watch(request: WatchRequest, signal?: AbortSignal): AsyncIterable<WatchResponse>;
  close(): void;
}

/** What a sender needs, and whom it tells. */
export interface SenderInit {
  readonly clock: Clock;
  readonly connection: Pick<Connection, 'call' | 'openPipeline'>;
  /** Told how long the node took to answer, once for each of its messages. */
  readonly onLatency: (ms: number) => void;
  /** Told how many answers each message had, and how long one of the callers waited, if any still did. */
  readonly onResponses: (answers: number, waitedMs: number | undefined) => void;
  /** The connection is over; called before its attempts fail. */
  readonly onEnd: (error: QuorateError) => void;
}
