/**
 * Carries requests to a peer. A unary gRPC call per request would cost too much CPU, so the
 * requests of one event loop iteration are batched on a long-lived stream.
 *
 * Invariant: the link never resends a request, because only the coordinator knows whether a retry
 * is safe. When the stream breaks, in-flight requests end with an unknown outcome. See
 * docs/adr/0003-batched-peer-links.md.
 */

import { capacityOf } from '../../base/capacity-limits.ts';
import type { RingKeeper } from '../../model/ring.ts';
import { afterReceiving } from '../../model/ring.ts';
import { readClock, type Timer } from '../../runtime/clock.ts';
import { ConnectFailureLog } from '../../runtime/connect-failure-log.ts';
import { FailureCauses } from '../../runtime/failure-causes.ts';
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
  Hello,
  LinkReply,
  Refusal,
  RequestFrame,
  ResponseFrame,
  RingFrame,
} from './codecs/frames.ts';
import { cancelTimers, hasStream, isWelcomed, type LinkState, type Up } from './link-state.ts';
import { OpenRequests } from './open-requests.ts';
import type { PeerLinkOptions } from './peer-link-options.ts';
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

/**
 * The outbound stream to one peer, across reconnections.
 *
 * The link dials and sends a hello (`connecting`). The peer's welcome leads to `met`, and to `up` once both
 * nodes have the same cluster ID; a peer that obtains its ID later sends a second welcome. Only `up` carries
 * requests. Any failure or refusal leads to `waiting`, and to a new stream after a backoff.
 * Timeouts cover every connected state, because a peer can accept a connection and then hang.
 */
export class PeerLink {
  readonly #context: PeerLinkContext;
  readonly #options: PeerLinkOptions;
  readonly #requests: OpenRequests;
  readonly #warnings: RepeatedWarnings;
  readonly #connectFailures: ConnectFailureLog;
  readonly #refusalCauses: FailureCauses;
  /** The inbound streams that claim to come from the peer, and that it has yet to confirm. */
  readonly #toConfirm = new Map<bigint, (isOwn: boolean) => void>();
  #state: LinkState = { name: 'idle', problem: 'not connected yet' };
  // The remaining fields outlive a stream.
  #backoffMs = backoffMsMin;
  #wasLive = false;
  #roundTripMs: number | undefined;
  #refusal: Refusal | undefined;
  #isPeerAtFault = false;
  #replicaStatus: ReplicaStatus = { servesReads: true, takesWrites: true };
  #heartbeatStats: HeartbeatStats | undefined;

  constructor(context: PeerLinkContext, options: PeerLinkOptions) {
    this.#context = context;
    this.#requests = new OpenRequests(capacityOf(context));
    this.#warnings = new RepeatedWarnings(context);
    this.#connectFailures = new ConnectFailureLog(context, 'cannot connect to peer');
    this.#refusalCauses = new FailureCauses(context.clock);
    this.#options = options;
  }

  start(): void {
    this.#connect();
  }

  stop(): void {
    if (hasStream(this.#state)) return this.#disconnect('the link was stopped', 'stopped');
    cancelTimers(this.#state);
    this.#state = { name: 'stopped', problem: this.problem };
  }

  /** Closes the current stream. The next one resolves the peer's address again. */
  reconnect(reason: string): void {
    this.#disconnect(reason);
  }

  /** Whether the peer can be reached now. */
  isLive(): boolean {
    return this.#state.name === 'up' && this.#silenceMs() <= liveSilenceMsMax;
  }

  /** A faster, less reliable `isLive`: pings a quiet peer, and returns false once that ping is overdue. */
  probe(): boolean {
    if (!this.isLive()) return false;
    const silenceMs = this.#silenceMs();
    if (silenceMs <= probeAfterMs) return true;
    const waitedMs = this.#oldestPingAgeMs();
    if (waitedMs === undefined) this.ping();
    return Math.min(waitedMs ?? 0, silenceMs) <= 2 * (this.#roundTripMs ?? 0) + probeLateMs;
  }

  /** Whether this is the current stream of the link. */
  isStream(stream: bigint): boolean {
    return hasStream(this.#state) && this.#state.stream === stream;
  }

  /** The peer's hello on the current stream; `undefined` without a welcome. */
  get welcome(): Hello | undefined {
    return isWelcomed(this.#state) ? this.#state.welcome : undefined;
  }

  /**
   * Asks the process at the peer's address whether it opened the inbound `stream`, which exposes an
   * impostor. The request is repeated after a reconnect and has no timeout: the caller must `forget` it.
   */
  confirm(stream: bigint, onConfirmed: (isOwn: boolean) => void): void {
    this.#toConfirm.set(stream, onConfirmed);
    // The peer has just connected, so a silent stream must belong to its previous run.
    if (this.#silenceMs() > liveSilenceMsMax) this.#disconnect('silent');
    if (hasStream(this.#state)) this.#state.channel.send({ kind: 'confirm', stream });
    // Skip the backoff, because the peer is known to be up.
    else if (this.#state.name === 'waiting') this.#connect();
  }

  /** Cancels a pending confirmation. */
  forget(stream: bigint): void {
    this.#toConfirm.delete(stream);
  }

  /** Closes the stream, because it has reached a node other than the peer. */
  onMisdialed(responder: string): void {
    this.#refuse(this.#wrongNode(responder));
  }

  /** Moves the link from `met` to `up` if both nodes now have the same cluster ID. */
  join(): void {
    const state = this.#state;
    if (state.name !== 'met') return;
    const refusal = this.#options.judge(state.welcome);
    if (refusal !== undefined) return this.#refuse(refusal);
    if (!this.#options.isSameCluster(state.welcome)) return;
    this.#state = { ...state, name: 'up', isBlocked: false, flush: undefined, flushDelayMs: 0 };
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
    const waitedMs = this.#oldestPingAgeMs();
    if (waitedMs === undefined) return this.#roundTripMs;
    const lastMs = this.#roundTripMs ?? 0;
    return waitedMs > lastMs + pingLateMs ? undefined : Math.max(lastMs, waitedMs);
  }

  /** A human-readable reason why the peer is unreachable; empty while it is live. */
  get problem(): string {
    const state = this.#state;
    if (state.name === 'met') return 'running, but not in a cluster with this node yet';
    if (state.name !== 'up') return state.problem;
    return this.isLive() ? '' : `silent for ${Math.round(this.#silenceMs())} ms`;
  }

  /** Why the handshake was refused; `undefined` if this node rejected the peer's data. */
  get refusal(): Refusal | undefined {
    return this.#isPeerAtFault ? undefined : this.#refusal;
  }

  /** Whether the peer has called, and waits for this link to reach it. */
  get isCalled(): boolean {
    return this.#toConfirm.size > 0;
  }

  get address(): string | undefined {
    return this.#options.dialer.address;
  }

  /** The last refusal by either side, until a handshake succeeds. */
  get lastRefusal(): Refusal | undefined {
    return this.#refusal;
  }

  /** The number of queued and in-flight requests. */
  get openRequests(): number {
    return this.#requests.count;
  }

  hasCapacity(bytes: number): boolean {
    return this.#requests.hasCapacity(bytes);
  }

  /**
   * Queues a request. Calls `onReply` exactly once: synchronously, with `not-sent`, if the link is not
   * up or is full. `deadlineMs` is monotonic, and may be noticed as late as the next heartbeat.
   */
  send(
    request: ReplicaRequest,
    deadlineMs: number,
    onReply: (reply: ReplicaReply) => void,
    urgency: 'urgent' | 'linger' = 'urgent',
  ): void {
    const state = this.#state;
    if (state.name !== 'up') {
      onReply(refused('not-sent'));
      return;
    }
    if (!this.#requests.add(state.nextId++, request, deadlineMs, onReply)) return;
    this.#scheduleFlush(state, urgency === 'linger' ? lingerMs : 0);
  }

  /** Sends the current ring if the peer's ring is older. */
  sendRingIfNewer(): void {
    const state = this.#state;
    const ring = this.#context.ring.current;
    if (!isWelcomed(state) || !this.#options.maySendRing()) return;
    const peerRing = afterReceiving(state.peerRing, ring);
    if (peerRing === undefined) return;
    state.peerRing = peerRing;
    state.channel.send({ kind: 'ring', ring });
  }

  /** Pings the peer now, which also measures its clock. */
  ping(): void {
    const state = this.#state;
    if (!isWelcomed(state)) return;
    const id = state.nextId++;
    state.pings.set(id, readClock(this.#context.clock));
    state.channel.send({ kind: 'ping', id });
  }

  #scheduleFlush(state: Up, delayMs: number): void {
    if (state.flush !== undefined) {
      if (delayMs >= state.flushDelayMs) return;
      state.flush.cancel();
    }
    state.flushDelayMs = delayMs;
    state.flush = this.#context.clock.schedule(delayMs, () => this.#sendQueue(state));
  }

  #sendQueue(state: Up): void {
    state.flush?.cancel();
    state.flush = undefined;
    const nowMs = this.#context.clock.monotonicMs();
    while (!state.isBlocked) {
      const requests = this.#requests.takeFrame(nowMs);
      // The callback of an expired request may have stopped the link.
      if (requests.length === 0 || this.#state !== state) break;
      state.isBlocked = !state.channel.send({ kind: 'requests', requests });
    }
    if (state.nextId > requestIdMax) this.#disconnect('request IDs are exhausted');
  }

  #connect(): void {
    cancelTimers(this.#state);
    const stream = this.#context.random.uint64();
    const timeout = this.#scheduleHandshakeTimeout();
    const gate = new RingGate<ResponseFrame>(this.#context.ring, (frame) => {
      if (this.#isCurrent(channel)) this.#onFrame(frame);
    });
    const channel = this.#options.dialer.dial({
      onFrame: (frame) => this.#isCurrent(channel) && gate.take(frame),
      onDrain: () => this.#isCurrent(channel) && this.#onDrain(),
      onClosed: (reason) => this.#isCurrent(channel) && this.#disconnect(reason),
      onNegotiated: () => this.#isCurrent(channel) && this.#onNegotiated(),
    });
    this.#state = { name: 'connecting', problem: this.problem, stream, channel, timeout };
    channel.send({ kind: 'hello', hello: this.#options.hello(), stream });
    for (const other of this.#toConfirm.keys()) channel.send({ kind: 'confirm', stream: other });
  }

  #scheduleHandshakeTimeout(): Timer {
    const { clock } = this.#context;
    return clock.schedule(connectingMsMax, () => this.#disconnect('the handshake timed out'));
  }

  #isCurrent(channel: FrameChannel<RequestFrame>): boolean {
    return hasStream(this.#state) && this.#state.channel === channel;
  }

  /** On a slow link, connecting and the peer's call back do not fit into one timeout. */
  #onNegotiated(): void {
    if (this.#state.name !== 'connecting') return;
    this.#state.timeout.cancel();
    this.#state.timeout = this.#scheduleHandshakeTimeout();
  }

  #onDrain(): void {
    if (this.#state.name !== 'up') return;
    this.#state.isBlocked = false;
    this.#sendQueue(this.#state);
  }

  #onFrame(frame: Exclude<ResponseFrame, RingFrame>): void {
    // Report a liveness timeout before this frame resets it.
    this.#reportLiveness();
    if (isWelcomed(this.#state)) this.#state.lastHeardMs = this.#context.clock.monotonicMs();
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
    if (isFull && this.#replicaStatus.takesWrites && this.#oldestPingAgeMs() === undefined)
      this.ping();
    this.#requests.end(id, reply);
  }

  #reportLiveness(): void {
    const isLive = this.isLive();
    if (isLive === this.#wasLive) return;
    this.#wasLive = isLive;
    const { logger } = this.#context;
    if (isLive) logger.info('peer is live', { peer: this.#options.peer });
    else if (this.#state.name !== 'stopped')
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
    const state = this.#state;
    if (state.name !== 'connecting' && state.name !== 'met')
      return this.#disconnect('duplicate welcome frame');
    const refusal =
      welcome.node === this.#options.peer
        ? this.#options.judge(welcome, replaced)
        : this.#wrongNode(welcome.node);
    this.#isPeerAtFault = refusal?.reason === 'data';
    if (refusal !== undefined) return this.#refuse(refusal);
    const peerRing = { epoch: welcome.epoch, hasTransactions: false };
    const announced = { welcome, mark: welcome.data.marks.at(-1) ?? 0n, peerRing };
    if (state.name === 'met') this.#state = { ...state, ...announced };
    else {
      cancelTimers(state);
      this.#state = {
        name: 'met',
        stream: state.stream,
        channel: state.channel,
        ...announced,
        nextId: 1,
        lastHeardMs: this.#context.clock.monotonicMs(),
        heartbeat: this.#scheduleHeartbeat(),
        pings: new Map(),
      };
    }
    this.#replicaStatus = welcome.status;
    this.sendRingIfNewer();
    this.#refusal = undefined;
    this.#connectFailures.connected();
    this.#refusalCauses.clear();
    this.#backoffMs = backoffMsMin;
    if (state.name === 'connecting') this.ping();
    this.#options.listener.onWelcome(welcome, replaced);
    this.join();
    this.#options.listener.onAttempted(this.#options.peer);
  }

  #wrongNode(responder: string): Refusal {
    const message = `the node at the address of ${this.#options.peer} identifies itself as ${responder}: check that address`;
    return { reason: 'unknown-node', addressFault: 'wrong-node', message };
  }

  #onRefusal(refusal: Refusal): void {
    this.#isPeerAtFault = false;
    // The listener comes first, so that it can stop a node whose data was refused. `#refuse` reports
    // the end of this attempt, which may release the inbound requests that were paused during startup.
    this.#options.listener.onRefused(refusal);
    this.#refuse(refusal);
  }

  #refuse(refusal: Refusal): void {
    if (this.#refusalCauses.add(refusal.message)) {
      this.#context.logger.error('peer refused', { peer: this.#options.peer, ...refusal });
    }
    this.#refusal = refusal;
    this.#disconnect(refusal.message);
  }

  #onPong(pong: ResponseFrame & { readonly kind: 'pong' }): void {
    const { id, clockMs, mark } = pong;
    this.#replicaStatus = pong.status;
    this.#heartbeatStats = pong.heartbeatStats;
    const state = this.#state;
    if (!isWelcomed(state)) return;
    if (mark !== state.mark) {
      state.mark = mark;
      this.#options.listener.onMark(this.#options.peer, mark);
    }
    const sent = state.pings.get(id);
    if (sent === undefined) return;
    state.pings.delete(id);
    const received = readClock(this.#context.clock);
    this.#roundTripMs = received.monotonicMs - sent.monotonicMs;
    this.#options.listener.onClock(this.#options.peer, clockMs, sent, received);
  }

  /** Aligns the timers of all links. One shared wakeup costs a third less than one per link. */
  #scheduleHeartbeat(): Timer {
    const { clock } = this.#context;
    const phaseMs = this.#options.pingPhase * pingEveryMs;
    const remainingMs = pingEveryMs - ((clock.monotonicMs() + pingEveryMs - phaseMs) % pingEveryMs);
    // Skip a tick that is too close, as on a new link or after a timer fired early.
    const delayMs = remainingMs < pingEveryMs / 2 ? remainingMs + pingEveryMs : remainingMs;
    return clock.schedule(delayMs, () => this.#heartbeat());
  }

  #heartbeat(): void {
    if (this.#silenceMs() > linkSilenceMsMax) return this.#disconnect('silent');
    this.#reportLiveness();
    this.#requests.endOverdue(this.#context.clock.monotonicMs());
    this.ping();
    if (isWelcomed(this.#state)) this.#state.heartbeat = this.#scheduleHeartbeat();
  }

  /** Closes the stream, if there is one, and fails its requests. */
  #disconnect(problem: string, next: 'waiting' | 'stopped' = 'waiting'): void {
    const { clock, random } = this.#context;
    const state = this.#state;
    if (!hasStream(state)) return;
    if (state.name === 'connecting' && next === 'waiting' && problem !== this.#refusal?.message) {
      this.#connectFailures.failed({ peer: this.#options.peer, reason: problem });
    }
    cancelTimers(state);
    const delayMs = this.#backoffMs * (0.75 + random.fraction() / 4);
    this.#backoffMs = Math.min(backoffMsMax, this.#backoffMs * 2);
    this.#state =
      next === 'stopped'
        ? { name: next, problem }
        : { name: next, problem, backoff: clock.schedule(delayMs, () => this.#connect()) };
    state.channel.close();
    this.#reportLiveness();
    this.#requests.endAll();
    this.#options.listener.onAttempted(this.#options.peer);
  }

  /** The time since the peer's last frame; 0 without a welcome. */
  #silenceMs(): number {
    const state = this.#state;
    return isWelcomed(state) ? this.#context.clock.monotonicMs() - state.lastHeardMs : 0;
  }

  /** `undefined` if no ping is outstanding. */
  #oldestPingAgeMs(): number | undefined {
    const state = this.#state;
    if (!isWelcomed(state) || state.pings.size === 0) return undefined;
    const [oldest] = state.pings.values();
    return oldest && this.#context.clock.monotonicMs() - oldest.monotonicMs;
  }
}
