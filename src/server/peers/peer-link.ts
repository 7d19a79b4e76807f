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

const pingEveryMs = 500;
/** A ping that exceeds the last round trip by this much invalidates the round-trip estimate. */
const pingLateMs = 400;
/** A probe pings a peer that has been silent for longer. */
const probeAfterMs = 75;
/** A probe fails if its ping exceeds twice the last round trip by this much. */
const probeLateMs = 150;
/** A peer that has been silent for longer is not live. */
export const liveSilenceMsMax = 1_500;
/** A link that has been silent for longer reconnects. */
const linkSilenceMsMax = 5_000;
const connectingMsMax = 2_000;
const backoffMsMin = 100;
const backoffMsMax = 1_000;
/** How long a `linger` request lingers so that it can be batched. */
const lingerMs = 5;

const requestIdMax = 0xffff_ffff;

/** The dependencies that all links share. */
export interface PeerLinkContext extends NodeContext {
  readonly ring: RingKeeper;
}

export interface PeerLinkOptions {
  readonly peer: string;
  readonly dialer: FrameDialer;
  /** When this node pings its peers, as a fraction of the ping interval. */
  readonly pingPhase: number;
  /** This node's current hello. */
  readonly hello: () => Hello;
  readonly maySendRing: () => boolean;
  /** Validates the peer's welcome; `undefined` if it is acceptable. */
  readonly judge: (welcome: Hello, replaced?: readonly string[]) => Refusal | undefined;
  /** Whether both nodes have the same, non-empty cluster ID. */
  readonly isSameCluster: (welcome: Hello) => boolean;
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
  /** The peer refused this node. */
  onRefused(refusal: Refusal): void;
  /** An attempt to connect has succeeded or failed. */
  onAttempted(peer: string): void;
  onClock(peer: string, clockMs: number, sent: ClockReading, received: ClockReading): void;
}

/**
 * The outbound stream to one peer, across reconnections.
 *
 * States: waiting → connecting → met → up → waiting. The link is `met` once the peer has welcomed
 * this node, and `up` once both have the same cluster ID, which is immediate except for new nodes.
 * Timeouts cover every connected state, because a peer can accept a connection and then hang.
 *
 * Requests queued in one event loop iteration are batched. When the stream breaks, in-flight
 * requests end with an unknown outcome. The link never resends them, because only the coordinator
 * knows whether a retry is safe.
 */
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
  /** The highest ring epoch that the peer announced or was sent on this stream. */
  #peerEpoch = 0;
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
  #replicaStatus: ReplicaStatus = { servesReads: true, takesWrites: true };
  #heartbeatStats: HeartbeatStats | undefined;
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
    this.#disconnect('the link was stopped');
    this.#state = 'stopped';
    this.#timer?.cancel();
  }

  /** Whether the peer can be reached now. */
  isLive(): boolean {
    return this.#state === 'up' && this.#silenceMs() <= liveSilenceMsMax;
  }

  /** Whether the peer is responding; see FailureDetector. */
  probe(): boolean {
    if (!this.isLive()) return false;
    const silenceMs = this.#silenceMs();
    if (silenceMs <= probeAfterMs) return true;
    const [oldest] = this.#pings.values();
    if (oldest === undefined) this.ping();
    const waitedMs = oldest ? this.#context.clock.monotonicMs() - oldest.monotonicMs : 0;
    return Math.min(waitedMs, silenceMs) <= 2 * (this.#roundTripMs ?? 0) + probeLateMs;
  }

  /** Whether this is the current stream of the link. */
  isStream(stream: bigint): boolean {
    return this.#channel !== undefined && this.#stream === stream;
  }

  /** The peer's hello on the current stream; `undefined` without a welcome. */
  get welcome(): Hello | undefined {
    return this.#welcome;
  }

  /** Asks the peer whether it opened `stream`. The request is repeated after a reconnect. */
  confirm(stream: bigint, onConfirmed: (isOwn: boolean) => void): void {
    this.#toConfirm.set(stream, onConfirmed);
    const isSilent = this.#welcome !== undefined && this.#silenceMs() > liveSilenceMsMax;
    // The peer has just connected, so this silent stream must belong to its previous run.
    if (isSilent) this.#disconnect('silent');
    if (this.#channel === undefined) this.#connectNow();
    else this.#channel.send({ kind: 'confirm', stream });
  }

  /** Cancels a pending confirmation. */
  forget(stream: bigint): void {
    this.#toConfirm.delete(stream);
  }

  /** Moves the link from `met` to `up` if both nodes now have the same cluster ID. */
  join(): void {
    const welcome = this.#welcome;
    if (this.#state !== 'met' || welcome === undefined) return;
    const refusal = this.#options.judge(welcome);
    if (refusal !== undefined) return this.#refuse(refusal);
    if (!this.#options.isSameCluster(welcome)) return;
    this.#state = 'up';
    this.#reportLiveness();
  }

  /** The replica status that the peer last reported. */
  get status(): ReplicaStatus {
    return this.#replicaStatus;
  }

  /** The stats from the peer's latest heartbeat, if any. */
  get heartbeatStats(): HeartbeatStats | undefined {
    return this.#heartbeatStats;
  }

  /**
   * The last ping's round-trip time, or the age of the oldest outstanding ping if that is greater.
   * `undefined` before the first ping, and when a ping is so late that the peer may be down.
   */
  get roundTripMs(): number | undefined {
    const [oldest] = this.#pings.size === 0 ? [] : this.#pings.values();
    if (oldest === undefined) return this.#roundTripMs;
    const lastMs = this.#roundTripMs ?? 0;
    const waitedMs = this.#context.clock.monotonicMs() - oldest.monotonicMs;
    return waitedMs > lastMs + pingLateMs ? undefined : Math.max(lastMs, waitedMs);
  }

  /** A human-readable reason why the peer is unreachable; empty while it is live. */
  get problem(): string {
    if (this.isLive()) return '';
    return this.#state === 'up' ? `silent for ${Math.round(this.#silenceMs())} ms` : this.#problem;
  }

  /** Why the handshake was refused; `undefined` if this node rejected the peer's data. */
  get refusal(): Refusal | undefined {
    return this.#isPeerAtFault ? undefined : this.#refusal;
  }

  /** The number of queued and in-flight requests. */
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
    urgency: 'urgent' | 'linger' = 'urgent',
  ): void {
    if (this.#state !== 'up') {
      onReply(refused('not-sent'));
      return;
    }
    if (!this.#requests.add(this.#nextId++, request, deadlineMs, onReply)) return;
    this.#scheduleFlush(urgency === 'linger' ? lingerMs : 0);
  }

  /** Sends the current ring if the peer's ring is older. */
  sendRingIfNewer(): void {
    const ring = this.#context.ring.current;
    const hasMet = this.#state === 'met' || this.#state === 'up';
    if (!hasMet || ring.epoch <= this.#peerEpoch || !this.#options.maySendRing()) return;
    this.#peerEpoch = ring.epoch;
    this.#channel?.send({ kind: 'ring', ring });
  }

  /** Pings the peer now, which also measures its clock. */
  ping(): void {
    if (this.#state !== 'met' && this.#state !== 'up') return;
    const id = this.#nextId++;
    this.#pings.set(id, readClock(this.#context.clock));
    this.#channel?.send({ kind: 'ping', id });
  }

  /** Skips the backoff, because the peer is known to be up. */
  #connectNow(): void {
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
    if (this.#nextId > requestIdMax) this.#disconnect('request IDs are exhausted');
  }

  #connect(): void {
    this.#state = 'connecting';
    this.#stream = this.#context.random.uint64();
    this.#restartHandshakeTimer();
    const gate = new RingGate<ResponseFrame>(this.#context.ring, (frame) => {
      if (this.#isCurrent(channel)) this.#onFrame(frame);
    });
    const channel = this.#options.dialer.dial({
      onFrame: (frame) => this.#isCurrent(channel) && gate.take(frame),
      onDrain: () => this.#isCurrent(channel) && this.#onDrain(),
      onClosed: (reason) => this.#isCurrent(channel) && this.#disconnect(reason),
      // On a slow link, connecting and the peer's call back do not fit into one timeout.
      onNegotiated: () => this.#isCurrent(channel) && this.#restartHandshakeTimer(),
    });
    this.#channel = channel;
    channel.send({ kind: 'hello', hello: this.#options.hello(), stream: this.#stream });
    for (const stream of this.#toConfirm.keys()) channel.send({ kind: 'confirm', stream });
  }

  #restartHandshakeTimer(): void {
    this.#timer?.cancel();
    this.#timer = this.#context.clock.schedule(connectingMsMax, () =>
      this.#disconnect('the handshake timed out'),
    );
  }

  #isCurrent(channel: FrameChannel<RequestFrame>): boolean {
    return this.#channel === channel;
  }

  #onDrain(): void {
    this.#isBlocked = false;
    this.#sendQueue();
  }

  #onFrame(frame: Exclude<ResponseFrame, RingFrame>): void {
    // Report a liveness timeout before this frame resets it.
    this.#reportLiveness();
    this.#lastHeardMs = this.#context.clock.monotonicMs();
    if (frame.kind === 'welcome') this.#onWelcome(frame.hello, frame.replaced);
    else if (frame.kind === 'refusal') this.#onRefusal(frame.refusal);
    else if (frame.kind === 'pong') this.#onPong(frame);
    else if (frame.kind === 'confirmed') this.#onConfirmed(frame.stream, frame.isOwn);
    else for (const reply of frame.replies) this.#onReply(reply);
    this.#reportLiveness();
  }

  #onReply({ id, reply, problem }: LinkReply): void {
    if (problem !== undefined) {
      this.#warnings.warn(
        'malformed reply from a peer: run the same version of Quorate on all nodes, and report a bug if the versions already match',
        { peer: this.#options.peer, reason: problem },
      );
    }
    // Until the next heartbeat, writes would keep landing on too few replicas.
    const isFull = reply.outcome === 'refused' && reply.reason === 'read-only';
    if (isFull && this.#replicaStatus.takesWrites && this.#pings.size === 0) this.ping();
    this.#requests.end(id, reply);
  }

  #reportLiveness(): void {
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
    if (this.#state === 'up') return this.#disconnect('duplicate welcome frame');
    const refusal =
      welcome.node === this.#options.peer
        ? this.#options.judge(welcome, replaced)
        : ({
            reason: 'unknown-node',
            message: `the node at the address of ${this.#options.peer} identifies itself as ${welcome.node}: check the replicas file`,
          } as const);
    this.#isPeerAtFault = refusal?.reason === 'data';
    if (refusal !== undefined) return this.#refuse(refusal);
    const isFirst = this.#state === 'connecting';
    this.#state = 'met';
    this.#problem = 'running, but not in a cluster with this node yet';
    this.#welcome = welcome;
    this.#mark = welcome.data.marks.at(-1) ?? 0n;
    this.#replicaStatus = welcome.status;
    this.#peerEpoch = welcome.epoch;
    this.sendRingIfNewer();
    this.#refusal = undefined;
    this.#connectFailures.connected();
    this.#backoffMs = backoffMsMin;
    if (isFirst) {
      this.#timer?.cancel();
      this.ping();
      this.#scheduleHeartbeat();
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
    this.#disconnect(refusal.message);
  }

  #onPong(pong: ResponseFrame & { readonly kind: 'pong' }): void {
    const { id, clockMs, mark } = pong;
    this.#replicaStatus = pong.status;
    this.#heartbeatStats = pong.heartbeatStats;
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

  /** Aligns the timers of all links. One shared wakeup costs a third less than one per link. */
  #scheduleHeartbeat(): void {
    const { clock } = this.#context;
    const phaseMs = this.#options.pingPhase * pingEveryMs;
    const remainingMs = pingEveryMs - ((clock.monotonicMs() + pingEveryMs - phaseMs) % pingEveryMs);
    // Skip a tick that is too close, as on a new link or after a timer fired early.
    const delayMs = remainingMs < pingEveryMs / 2 ? remainingMs + pingEveryMs : remainingMs;
    this.#timer = clock.schedule(delayMs, () => this.#heartbeat());
  }

  #heartbeat(): void {
    if (this.#silenceMs() > linkSilenceMsMax) return this.#disconnect('silent');
    this.#reportLiveness();
    this.#requests.endOverdue(this.#context.clock.monotonicMs());
    this.ping();
    this.#scheduleHeartbeat();
  }

  /** Closes the stream and reconnects after a backoff, unless the link is stopped. */
  #disconnect(reason: string): void {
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
    this.#reportLiveness();
    this.#requests.endAll();
    this.#options.listener.onAttempted(this.#options.peer);
  }

  #silenceMs(): number {
    return this.#context.clock.monotonicMs() - this.#lastHeardMs;
  }
}
