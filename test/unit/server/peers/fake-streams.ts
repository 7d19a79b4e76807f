import type {
  DataOrigin,
  DialHandlers,
  FrameChannel,
  FrameDialer,
  Hello,
  RequestFrame,
  ResponseFrame,
} from '../../../../src/server/peers/codecs/frames.ts';
import { ownRelease, protocolVersion } from '../../../../src/server/peers/identity/handshake.ts';
import type { PeerLinkOptions } from '../../../../src/server/peers/peer-link-options.ts';

/** Fake peer streams, whose remote end the test controls. */

/** The status of a healthy replica. */
export const healthyStatus = { servesReads: true, takesWrites: true } as const;
export const sampleStats = {
  entries: 5,
  versionTimeMsMin: 0,
  downPeers: [],
  loads: Uint8Array.of(7),
  backlogs: [{ node: 'c', count: 2, dirtyTokens: 0, sinceMs: 1 }],
  activity: [],
} as const;

export function helloOf(node: string, change: Partial<Hello> = {}): Hello {
  return {
    protocolVersion,
    clusterName: 'test',
    clusterId: 'cluster',
    node,
    incarnation: 1n,
    ringOrigin: 'ring',
    epoch: 1,
    clockMs: 0,
    data: dataOf(''),
    status: healthyStatus,
    release: ownRelease,
    versionBaseline: 0n,
    hasUsers: false,
    ...change,
  };
}

/** A DataOrigin with the given ID. */
export function dataOf(id: string, change: Partial<DataOrigin> = {}): DataOrigin {
  return { id, isRebuilding: false, replaced: [], marks: [], ...change };
}

/** A welcome frame with no former data IDs. */
export function welcomeOf(hello: Hello): ResponseFrame {
  return { kind: 'welcome', hello, replaced: [] };
}

/** A channel that records the frames sent on it. */
export class FakeChannel<Sent extends { readonly kind: string }> implements FrameChannel<Sent> {
  readonly sent: Sent[] = [];
  isClosed = false;
  /** The return value of `send`; false simulates backpressure. */
  hasCapacity = true;

  send(frame: Sent): boolean {
    if (!this.isClosed) this.sent.push(frame);
    return this.hasCapacity;
  }

  close(): void {
    this.isClosed = true;
  }

  /** The frames of one kind that were sent and not yet taken. */
  take<Kind extends Sent['kind']>(kind: Kind): Extract<Sent, { kind: Kind }>[] {
    const taken: Extract<Sent, { kind: Kind }>[] = [];
    for (const frame of this.sent.splice(0)) {
      if (frame.kind === kind) taken.push(frame as Extract<Sent, { kind: Kind }>);
      else this.sent.push(frame);
    }
    return taken;
  }
}

/** One stream that a link has opened. */
interface Dialled {
  readonly channel: FakeChannel<RequestFrame>;
  readonly handlers: DialHandlers;
  readonly atMs: number;
}

/** A dialer whose peer is controlled by the test. */
export class FakeDialer implements FrameDialer {
  readonly streams: Dialled[] = [];
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  dial(handlers: DialHandlers): FrameChannel<RequestFrame> {
    const channel = new FakeChannel<RequestFrame>();
    this.streams.push({ channel, handlers, atMs: this.#nowMs() });
    return channel;
  }

  /** The newest stream. */
  get stream(): Dialled {
    const stream = this.streams.at(-1);
    if (stream === undefined) throw new Error('nothing was dialled');
    return stream;
  }

  /** The peer sends a frame on the newest stream. */
  answer(frame: ResponseFrame): void {
    this.stream.handlers.onFrame(frame);
  }

  /** Responds to pending confirmation requests. */
  confirm(stream: bigint, isOwn: boolean): void {
    const wasAsked = this.streams
      .at(-1)
      ?.channel.take('confirm')
      .some((frame) => frame.stream === stream);
    if (wasAsked) this.answer({ kind: 'confirmed', stream, isOwn });
  }

  /** Responds to pending pings. */
  pong(clockMs = 0, mark = 0n): void {
    for (const { id } of this.stream.channel.take('ping')) {
      this.answer({
        kind: 'pong',
        id,
        clockMs,
        status: healthyStatus,
        mark,
        heartbeatStats: sampleStats,
      });
    }
  }
}

/** Link options with a no-op listener. */
export function quietLink(dialer: FrameDialer): PeerLinkOptions {
  const ignore = () => undefined;
  return {
    dialer,
    peer: 'b',
    pingPhase: 0,
    hello: () => helloOf('a'),
    maySendRing: () => true,
    judge: ignore,
    isSameCluster: () => true,
    listener: {
      onWelcome: ignore,
      onMark: ignore,
      onLive: ignore,
      onNotLive: ignore,
      onRefused: ignore,
      onAttempted: ignore,
      onClock: ignore,
    },
  };
}
