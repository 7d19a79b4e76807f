import type { ClockReading } from '../../model/clock-reading.ts';
import type { RingKeeper } from '../../model/ring.ts';
import { readClock, type Timer } from '../../runtime/clock.ts';
import { ConnectFailureLog } from '../../runtime/connect-failure-log.ts';
import { RepeatedWarnings } from '../../runtime/repeated-warnings.ts';
import type { HeartbeatStats } from '../protocol/heartbeat-stats.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import {
  type ReplicaReply,
  type ReplicaRequest,
  type ReplicaStatus,
  refused,
} from '../protocol/replica-messages.ts';
import type {
  FrameChannel,
  FrameDialer,
  Hello,
  LinkReply,
  Refusal,
  RequestFrame,
  ResponseFrame,
  RingFrame,
} from './codecs/frames.ts';
import { OpenRequests } from './open-requests.ts';
import { RingGate } from './ring-gate.ts';

/**
 * The asking end of the stream to one peer, across reconnections.
 *
 * A state machine: waiting → connecting → met → up → waiting … The link is `met` when the peer has
 * welcomed this node, and `up` when both are in the same cluster, which takes longer only for new
 * nodes. Everything queued in one turn of the event loop is sent together. When the stream breaks,
 * the outcome of its open requests is unknown and nothing is sent again: only the coordinator knows
 * whether that is safe. A peer that accepts a connection but stays silent is as dead as one that
 * refuses it, so every state has a time limit.
 */

const pingEveryMs = 500;
/** How much longer than the last one a ping may take before nobody can tell how far the peer is. */
const pingLateMs = 400;
/** A peer that has been silent for longer is not live. */
export const liveSilenceMsMax = 1_500;
/** A link that has been silent for longer reconnects. */
const linkSilenceMsMax = 5_000;
const connectingMsMax = 2_000;
const backoffMsMin = 100;
const backoffMsMax = 1_000;
/** How long a patient request waits to be sent with others. */
const patienceMs = 5;

const requestIdMax = 0xffff_ffff;

/** What links share. */
export interface PeerLinkContext extends NodeContext {
  readonly ring: RingKeeper;
}

export interface PeerLinkOptions {
  readonly peer: string;
  /** Connects to the peer. */
  readonly dialer: FrameDialer;
  /** When this node pings its peers, as a fraction of the ping interval. */
  readonly pingPhase: number;
  /** This node's current hello. */
  readonly hello: () => Hello;
  /** Why the peer is not acceptable; `undefined` if it is. */
  readonly judge: (welcome: Hello) => Refusal | undefined;
  /** Whether both nodes are in the same cluster; not if one is in none yet. */
  readonly isTogether: (welcome: Hello) => boolean;
  readonly listener: PeerLinkListener;
}

interface PeerLinkListener {
  /** The peer has welcomed this node; `replaced` are the ids of this node's former data. */
  onWelcome(welcome: Hello, replaced: readonly string[]): void;
  /** The peer's data has a new mark. */
  onMark(peer: string, mark: bigint): void;
  /** The peer is reachable: the link is up, or the peer is back after a silence. */
  onLive(peer: string): void;
  /** The peer is no longer reachable. */
  onNotLive(peer: string): void;
  /** The peer refuses to talk to this node. */
  onRefused(refusal: Refusal): void;
  /** An attempt to connect has succeeded or failed. */
  onAttempted(peer: string): void;
  onClock(peer: string, clockMs: number, sent: ClockReading, received: ClockReading): void;
}

export class PeerLink {
  readonly #context: PeerLinkContext;
  readonly #options: PeerLinkOptions;
  readonly #requests = new OpenRequests();
  readonly #warnings: RepeatedWarnings;
  readonly #connectFailures: ConnectFailureLog;
  readonly #pings = new Map<number, ClockReading>();
  /** The streams that the peer has yet to confirm. */
  readonly #toConfirm = new Map<bigint, (isOwn: boolean) => void>();
  #state: 'waiting' | 'connecting' | 'met' | 'up' | 'stopped' = 'waiting';
  #channel: FrameChannel<RequestFrame> | undefined;
  #stream = 0n;
  #welcome: Hello | undefined;
  #mark = 0n;
  /** The newest ring that the peer has seen here, or has shown. */
  #epochTold = 0;
  #nextId = 1;
  #isBlocked = false;
  #flush: Timer | undefined;
  #flushDelayMs = 0;
  #timer: Timer | undefined;
  #backoffMs = backoffMsMin;
  #lastHeardMs = 0;
  #wasLive = false;
  #roundTripMs: number | undefined;
  #refusal: Refusal | undefined;
  #isPeerAtFault = false;
  #standing: ReplicaStatus = { servesReads: true, takesWrites: true };
  #news: HeartbeatStats | undefined;
  #problem = 'not connected yet';
  #isStopping = false;

  constructor(context: PeerLinkContext, options: PeerLinkOptions) {
    this.#context = context;
    this.#warnings = new RepeatedWarnings(context);
    this.#connectFailures = new ConnectFailureLog(context, 'cannot connect to peer');
    this.#options = options;
  }

  start(): void {
    this.#connect();
  }

  stop(): void {
    this.#isStopping = true;
    this.#break('the link is no longer wanted');
    this.#state = 'stopped';
    this.#timer?.cancel();
  }

  /** Whether the peer can be reached now. */
  isLive(): boolean {
    return this.#state === 'up' && this.#silenceMs() <= liveSilenceMsMax;
  }

  /** Whether this is the current stream of the link. */
  isStream(stream: bigint): boolean {
    return this.#channel !== undefined && this.#stream === stream;
  }

  /** The peer's hello on the current stream; `undefined` without a welcome. */
  get welcome(): Hello | undefined {
    return this.#welcome;
  }

  /** Asks the peer whether it has opened a stream, until it answers. */
  confirm(stream: bigint, onConfirmed: (isOwn: boolean) => void): void {
    this.#toConfirm.set(stream, onConfirmed);
    const isSilent = this.#welcome !== undefined && this.#silenceMs() > liveSilenceMsMax;
    // The peer has just called, so this silent stream must lead to an earlier run of it.
    if (isSilent) this.#break('silent');
    if (this.#channel === undefined) this.#hurry();
    else this.#channel.send({ kind: 'confirm', stream });
  }

  /** Stops asking about a stream. */
  forget(stream: bigint): void {
    this.#toConfirm.delete(stream);
  }

  /** This node has joined a cluster: if the peer is in the same one, the link is up. */
  join(): void {
    const welcome = this.#welcome;
    if (this.#state !== 'met' || welcome === undefined) return;
    const refusal = this.#options.judge(welcome);
    if (refusal !== undefined) return this.#refuse(refusal);
    if (!this.#options.isTogether(welcome)) return;
    this.#state = 'up';
    this.#tellLiveness();
  }

  /** What the peer can do, as it said last. */
  get standing(): ReplicaStatus {
    return this.#standing;
  }

  /** What the peer said last of itself; `undefined` if it never did. */
  get news(): HeartbeatStats | undefined {
    return this.#news;
  }

  /**
   * How long the last ping took, or the next one has taken so far; `undefined` before the first, and when one
   * has no answer for so long that the peer may be gone.
   */
  get roundTripMs(): number | undefined {
    const [oldest] = this.#pings.size === 0 ? [] : this.#pings.values();
    if (oldest === undefined) return this.#roundTripMs;
    const lastMs = this.#roundTripMs ?? 0;
    const waitedMs = this.#context.clock.monotonicMs() - oldest.monotonicMs;
    return waitedMs > lastMs + pingLateMs ? undefined : Math.max(lastMs, waitedMs);
  }

  /** Why the peer cannot be reached, for people; empty if it can. */
  get problem(): string {
    if (this.isLive()) return '';
    return this.#state === 'up' ? `silent for ${Math.round(this.#silenceMs())} ms` : this.#problem;
  }

  /** Why the peer refuses this node; `undefined` if the fault is with the peer's data. */
  get refusal(): Refusal | undefined {
    return this.#isPeerAtFault ? undefined : this.#refusal;
  }

  /** How many requests are queued or unanswered. */
  get openRequests(): number {
    return this.#requests.count;
  }

  hasCapacity(bytes: number): boolean {
    return this.#requests.hasCapacity(bytes);
  }

  /** See ReplicaClient. Calls `onReply` exactly once, even while the link is down. */
  send(
    request: ReplicaRequest,
    deadlineMs: number,
    onReply: (reply: ReplicaReply) => void,
    urgency: 'urgent' | 'patient' = 'urgent',
  ): void {
    if (this.#state !== 'up') {
      onReply(refused('not-sent'));
      return;
    }
    if (!this.#requests.add(this.#nextId++, request, deadlineMs, onReply)) return;
    this.#scheduleFlush(urgency === 'patient' ? patienceMs : 0);
  }

  /** Shows the peer the current ring, if it is newer than what it knows. */
  tellRing(): void {
    const ring = this.#context.ring.current;
    const hasMet = this.#state === 'met' || this.#state === 'up';
    if (!hasMet || ring.epoch <= this.#epochTold) return;
    this.#epochTold = ring.epoch;
    this.#channel?.send({ kind: 'ring', ring });
  }

  /** Pings the peer now, which also measures its clock. */
  ping(): void {
    if (this.#state !== 'met' && this.#state !== 'up') return;
    const id = this.#nextId++;
    this.#pings.set(id, readClock(this.#context.clock));
    this.#channel?.send({ kind: 'ping', id });
  }

  /** Connects now, not after the pause: the peer is known to be up. */
  #hurry(): void {
    if (this.#state !== 'waiting' || this.#timer === undefined) return;
    this.#timer.cancel();
    this.#connect();
  }

  #scheduleFlush(delayMs: number): void {
    if (this.#flush !== undefined) {
      if (delayMs >= this.#flushDelayMs) return;
      this.#flush.cancel();
    }
    this.#flushDelayMs = delayMs;
    this.#flush = this.#context.clock.schedule(delayMs, () => this.#sendQueue());
  }

  #sendQueue(): void {
    this.#flush?.cancel();
    this.#flush = undefined;
    const nowMs = this.#context.clock.monotonicMs();
    while (!this.#isBlocked) {
      const requests = this.#requests.takeFrame(nowMs);
      if (requests.length === 0) break;
      this.#isBlocked = this.#channel?.send({ kind: 'requests', requests }) === false;
    }
    if (this.#nextId > requestIdMax) this.#break('request ids are used up');
  }

  #connect(): void {
    const { clock, random } = this.#context;
    this.#state = 'connecting';
    this.#stream = random.uint64();
    this.#timer = clock.schedule(connectingMsMax, () => this.#break('no answer to the handshake'));
    const gate = new RingGate<ResponseFrame>(this.#context.ring, (frame) => {
      if (this.#isCurrent(channel)) this.#onFrame(frame);
    });
    const channel = this.#options.dialer.dial({
      onFrame: (frame) => this.#isCurrent(channel) && gate.take(frame),
      onDrain: () => this.#isCurrent(channel) && this.#onDrain(),
      onClosed: (reason) => this.#isCurrent(channel) && this.#break(reason),
    });
    this.#channel = channel;
    channel.send({ kind: 'hello', hello: this.#options.hello(), stream: this.#stream });
    for (const stream of this.#toConfirm.keys()) channel.send({ kind: 'confirm', stream });
  }

  #isCurrent(channel: FrameChannel<RequestFrame>): boolean {
    return this.#channel === channel;
  }

  #onDrain(): void {
    this.#isBlocked = false;
    this.#sendQueue();
  }

  #onFrame(frame: Exclude<ResponseFrame, RingFrame>): void {
    // A silence that was too long has to be reported before this frame ends it.
    this.#tellLiveness();
    this.#lastHeardMs = this.#context.clock.monotonicMs();
    if (frame.kind === 'welcome') this.#onWelcome(frame.hello, frame.replaced);
    else if (frame.kind === 'refusal') this.#onRefusal(frame.refusal);
    else if (frame.kind === 'pong') this.#onPong(frame);
    else if (frame.kind === 'confirmed') this.#onConfirmed(frame.stream, frame.isOwn);
    else for (const reply of frame.replies) this.#onReply(reply);
    this.#tellLiveness();
  }

  #onReply({ id, reply, problem }: LinkReply): void {
    if (problem !== undefined) {
      this.#warnings.warn(
        'an answer of another node makes no sense: run the same version of Quorate on all nodes, and report it if they do',
        { peer: this.#options.peer, reason: problem },
      );
    }
    this.#requests.end(id, reply);
  }

  #tellLiveness(): void {
    const isLive = this.isLive();
    if (isLive === this.#wasLive) return;
    this.#wasLive = isLive;
    const { logger } = this.#context;
    if (isLive) logger.info('peer is live', { peer: this.#options.peer });
    else if (!this.#isStopping)
      logger.warn('peer is not live', { peer: this.#options.peer, reason: this.problem });
    if (isLive) this.#options.listener.onLive(this.#options.peer);
    else this.#options.listener.onNotLive(this.#options.peer);
  }

  #onConfirmed(stream: bigint, isOwn: boolean): void {
    const onConfirmed = this.#toConfirm.get(stream);
    this.#toConfirm.delete(stream);
    onConfirmed?.(isOwn);
  }

  #onWelcome(welcome: Hello, replaced: readonly string[]): void {
    if (this.#state === 'up') return this.#break('welcomed twice');
    const refusal =
      welcome.node === this.#options.peer
        ? this.#options.judge(welcome)
        : ({
            reason: 'unknown-node',
            message: `the node at the address of ${this.#options.peer} says that it is ${welcome.node}: check the replicas file`,
          } as const);
    this.#isPeerAtFault = refusal?.reason === 'data';
    if (refusal !== undefined) return this.#refuse(refusal);
    const isFirst = this.#state === 'connecting';
    this.#state = 'met';
    this.#problem = 'not in a cluster yet';
    this.#welcome = welcome;
    this.#mark = welcome.data.marks.at(-1) ?? 0n;
    this.#standing = welcome.standing;
    this.#epochTold = welcome.epoch;
    this.tellRing();
    this.#refusal = undefined;
    this.#connectFailures.connected();
    this.#backoffMs = backoffMsMin;
    if (isFirst) {
      this.#timer?.cancel();
      this.ping();
      this.#superviseLater();
    }
    this.#options.listener.onWelcome(welcome, replaced);
    this.join();
    this.#options.listener.onAttempted(this.#options.peer);
  }

  #onRefusal(refusal: Refusal): void {
    this.#isPeerAtFault = false;
    this.#refuse(refusal);
    this.#options.listener.onRefused(refusal);
  }

  #refuse(refusal: Refusal): void {
    if (this.#refusal?.message !== refusal.message) {
      this.#context.logger.error('peer refused', { peer: this.#options.peer, ...refusal });
    }
    this.#refusal = refusal;
    this.#break(refusal.message);
  }

  #onPong(pong: ResponseFrame & { readonly kind: 'pong' }): void {
    const { id, clockMs, mark } = pong;
    this.#standing = pong.standing;
    this.#news = pong.news;
    if (this.#welcome !== undefined && mark !== this.#mark) {
      this.#mark = mark;
      this.#options.listener.onMark(this.#options.peer, mark);
    }
    const sent = this.#pings.get(id);
    if (sent === undefined) return;
    this.#pings.delete(id);
    const received = readClock(this.#context.clock);
    this.#roundTripMs = received.monotonicMs - sent.monotonicMs;
    this.#options.listener.onClock(this.#options.peer, clockMs, sent, received);
  }

  /** All links check their peers in the same turn, which costs a third less than a turn each. */
  #superviseLater(): void {
    const { clock } = this.#context;
    const phaseMs = this.#options.pingPhase * pingEveryMs;
    const restMs = pingEveryMs - ((clock.monotonicMs() + pingEveryMs - phaseMs) % pingEveryMs);
    // After a timer that fired early, or on a new link, the next moment is too close.
    const delayMs = restMs < pingEveryMs / 2 ? restMs + pingEveryMs : restMs;
    this.#timer = clock.schedule(delayMs, () => this.#supervise());
  }

  #supervise(): void {
    if (this.#silenceMs() > linkSilenceMsMax) return this.#break('silent');
    this.#tellLiveness();
    this.#requests.endOverdue(this.#context.clock.monotonicMs());
    this.ping();
    this.#superviseLater();
  }

  /** Ends the stream, and connects again after a pause unless the link is stopped. */
  #break(reason: string): void {
    if (this.#state === 'waiting' || this.#state === 'stopped') return;
    if (this.#state === 'connecting' && !this.#isStopping && reason !== this.#refusal?.message) {
      this.#connectFailures.failed({ peer: this.#options.peer, reason });
    }
    this.#state = 'waiting';
    this.#welcome = undefined;
    this.#problem = reason;
    this.#timer?.cancel();
    this.#flush?.cancel();
    this.#flush = undefined;
    this.#channel?.close();
    this.#channel = undefined;
    this.#isBlocked = false;
    this.#pings.clear();
    this.#nextId = 1;
    const delayMs = this.#backoffMs * (0.75 + this.#context.random.fraction() / 4);
    this.#backoffMs = Math.min(backoffMsMax, this.#backoffMs * 2);
    this.#timer = this.#context.clock.schedule(delayMs, () => this.#connect());
    this.#tellLiveness();
    this.#requests.endAll();
    this.#options.listener.onAttempted(this.#options.peer);
  }

  #silenceMs(): number {
    return this.#context.clock.monotonicMs() - this.#lastHeardMs;
  }
}
