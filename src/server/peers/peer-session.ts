import { linkBytesMax, valueBytesMax } from '../../base/limits.ts';
import type { RingKeeper } from '../../model/ring.ts';
import { recordBytes, type VersionedValue } from '../../model/versioned-value.ts';
import type { Clock, Timer } from '../../runtime/clock.ts';
import type { HeartbeatStats } from '../protocol/heartbeat-stats.ts';
import type { ReplicaReply, ReplicaRequest, ReplicaStatus } from '../protocol/replica-messages.ts';
import {
  type FrameChannel,
  type FrameHandlers,
  type Hello,
  type LinkReply,
  type LinkRequest,
  type Refusal,
  type RequestFrame,
  type ResponseFrame,
  type RingFrame,
  splitIntoFrames,
} from './codecs/frames.ts';
import { RingGate } from './ring-gate.ts';

/** How many values are read at once, before their size is known, and the largest possible reply. */
const readsAtOnce = 16;
const replyBytesMax = valueBytesMax + 64;

/** The node's own replica, which answers the peers' requests. */
export interface ReplicaService {
  /** What the replica can do for others now. */
  readonly standing: ReplicaStatus;
  /** Answers requests that arrived together; calls `respond` once for each, with its index. */
  handle(
    requests: readonly ReplicaRequest[],
    respond: (index: number, reply: ReplicaReply) => void,
  ): void;
}

export interface PeerSessionOptions {
  readonly service: ReplicaService;
  readonly ring: RingKeeper;
  /** A peer has sent its hello: welcome or refuse it, now or later. */
  readonly onHello: (hello: Hello, stream: bigint, session: PeerSession) => void;
  /** Whether this node has opened this stream to that node. */
  readonly isOwnStream: (node: string, stream: bigint) => boolean;
  /** The latest mark of this node's data. */
  readonly mark: () => bigint;
  readonly news: () => HeartbeatStats;
  readonly onEnded: (session: PeerSession) => void;
}

/**
 * The answering end of a stream that a peer has opened. The first frame must be a hello, and until
 * it is welcomed the peer may only ask to confirm streams. Answers that are ready in the same turn
 * of the event loop are sent together.
 */
export class PeerSession implements FrameHandlers<RequestFrame> {
  readonly #clock: Clock;
  readonly #options: PeerSessionOptions;
  readonly #channel: FrameChannel<ResponseFrame>;
  readonly #gate: RingGate<RequestFrame>;
  /** The newest ring that the peer has seen here, or has shown. */
  #epochTold = 0;
  #hello: Hello | undefined;
  #standing: 'heard' | 'met' | 'served' = 'heard';
  #replies: LinkReply[] = [];
  #replyBytes = 0;
  #reads: { readonly request: LinkRequest; readonly untilMs: number }[] = [];
  #isBlocked = false;
  #isEnded = false;
  #flush: Timer | undefined;

  constructor(clock: Clock, options: PeerSessionOptions, channel: FrameChannel<ResponseFrame>) {
    this.#clock = clock;
    this.#options = options;
    this.#channel = channel;
    this.#gate = new RingGate(options.ring, (frame) => this.#onFrame(frame));
  }

  /** The peer's hello; `undefined` until it is welcomed. */
  get peer(): Hello | undefined {
    return this.#standing === 'heard' ? undefined : this.#hello;
  }

  /** Accepts the peer. It may send requests once this node is in a cluster. */
  welcome(own: Hello, replaced: readonly string[]): void {
    if (this.#isEnded) return;
    this.#standing = own.clusterId === '' ? 'met' : 'served';
    this.#channel.send({ kind: 'welcome', hello: own, replaced });
    this.tellRing();
  }

  /** Shows the peer the current ring, if it is newer than what it knows. */
  tellRing(): void {
    const ring = this.#options.ring.current;
    if (this.#isEnded || this.#standing === 'heard' || ring.epoch <= this.#epochTold) return;
    this.#epochTold = ring.epoch;
    this.#channel.send({ kind: 'ring', ring });
  }

  /** Tells the peer why it is refused, and ends the stream. */
  refuse(refusal: Refusal): void {
    if (this.#isEnded) return;
    this.#channel.send({ kind: 'refusal', refusal });
    this.close();
  }

  onFrame(frame: RequestFrame): void {
    if (frame.kind !== 'ring' || this.#standing !== 'heard') this.#gate.take(frame);
    else this.#complain('a ring before the welcome');
  }

  #onFrame(frame: Exclude<RequestFrame, RingFrame>): void {
    if (this.#isEnded) return;
    const hello = this.#hello;
    if (frame.kind === 'hello') this.#onHello(frame.hello, frame.stream);
    else if (hello === undefined) this.#complain('the first frame must be a hello');
    else if (frame.kind === 'confirm') {
      const isOwn = this.#options.isOwnStream(hello.node, frame.stream);
      this.#channel.send({ kind: 'confirmed', stream: frame.stream, isOwn });
    } else if (frame.kind === 'ping' && this.#standing !== 'heard') {
      this.#channel.send({
        kind: 'pong',
        id: frame.id,
        clockMs: this.#clock.realtimeMs(),
        standing: this.#options.service.standing,
        mark: this.#options.mark(),
        news: this.#options.news(),
      });
    } else if (frame.kind === 'requests' && this.#standing === 'served') {
      this.#onRequests(frame.requests);
    } else this.#complain(`${frame.kind} before the welcome`);
  }

  onDrain(): void {
    this.#isBlocked = false;
    this.#sendReplies();
  }

  onClosed(): void {
    this.#end();
  }

  /** Ends the stream. */
  close(): void {
    if (this.#isEnded) return;
    this.#end();
    this.#channel.close();
  }

  #onHello(hello: Hello, stream: bigint): void {
    if (this.#hello !== undefined) return this.#complain('a second hello');
    this.#hello = hello;
    this.#epochTold = hello.epoch;
    this.#options.onHello(hello, stream, this);
  }

  #complain(message: string): void {
    this.refuse({ reason: 'protocol', message });
  }

  #onRequests(arrived: readonly LinkRequest[]): void {
    const small: LinkRequest[] = [];
    const nowMs = this.#clock.monotonicMs();
    for (const request of arrived) {
      if (request.timeoutMs <= 0) continue;
      if (!mayBeLarge(request)) small.push(request);
      else this.#reads.push({ request, untilMs: nowMs + request.timeoutMs });
    }
    this.#handle(small);
    this.#goOnReading();
  }

  /** Small requests for large values could fill the memory: reads only while there is room. */
  #goOnReading(): void {
    const nowMs = this.#clock.monotonicMs();
    while (this.#reads.length > 0 && this.#hasRoomToRead()) {
      const taken = this.#reads.splice(0, readsAtOnce);
      const inTime = taken.filter(({ untilMs }) => untilMs > nowMs);
      this.#handle(inTime.map(({ request }) => request));
    }
  }

  #hasRoomToRead(): boolean {
    return this.#replyBytes <= linkBytesMax - readsAtOnce * replyBytesMax;
  }

  #handle(requests: readonly LinkRequest[]): void {
    if (requests.length === 0) return;
    this.#options.service.handle(
      requests.map(({ request }) => request),
      (index, reply) => {
        const id = requests[index]?.id;
        if (this.#isEnded || id === undefined) return;
        this.#replies.push({ id, reply });
        this.#replyBytes += replyBytes(reply);
        this.#flush ??= this.#clock.schedule(0, () => this.#sendReplies());
      },
    );
  }

  #sendReplies(): void {
    this.#flush = undefined;
    if (this.#isBlocked || this.#isEnded || this.#replies.length === 0) return;
    const frames = splitIntoFrames(this.#replies, ({ reply }) => replyBytes(reply));
    this.#replies = [];
    for (const [index, replies] of frames.entries()) {
      for (const { reply } of replies) this.#replyBytes -= replyBytes(reply);
      if (!this.#channel.send({ kind: 'replies', replies })) {
        this.#isBlocked = true;
        this.#replies = frames.slice(index + 1).flat();
        break;
      }
    }
    this.#goOnReading();
  }

  #end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#flush?.cancel();
    this.#replies = [];
    this.#reads = [];
    this.#options.onEnded(this);
  }
}

function mayBeLarge({ request }: LinkRequest): boolean {
  const { operation } = request;
  return operation === 'read-value' || operation === 'read-slice' || operation === 'list';
}

function replyBytes(reply: ReplicaReply): number {
  switch (reply.outcome) {
    case 'ok':
      return recordBytes(noKey, reply.record);
    case 'prepared':
      return recordBytes(noKey, reply.record) + recordBytes(noKey, reply.proposal?.record);
    case 'slice':
      return reply.records.bytes.length;
    case 'listed':
      return sumOf(reply.keys) + sumOf(reply.damaged.map((key) => ({ key })));
    case 'changes':
      return sumOf(reply.changes);
    case 'proposals':
      return sumOf(reply.proposals);
    default:
      return recordBytes(noKey, undefined);
  }
}

function sumOf(items: readonly { readonly key: Uint8Array; readonly record?: VersionedValue }[]) {
  return items.reduce((bytes, { key, record }) => bytes + recordBytes(key, record), 0);
}

const noKey = new Uint8Array();
