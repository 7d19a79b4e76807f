import {
  decodeRequestFrame,
  decodeResponseFrame,
  encodeRequestFrame,
  encodeResponseFrame,
} from '../../../src/server/peers/codecs/frame-codec.ts';
import type {
  FrameChannel,
  FrameDialer,
  FrameHandlers,
  RequestFrame,
  ResponseFrame,
} from '../../../src/server/peers/codecs/frames.ts';
import type { SimulatedHost, SimulatedTime } from '../simulated-time.ts';

/**
 * An endpoint of the simulated network. Streams are ordered, have latency, and break when either
 * host dies. As with TCP, a partition delays frames until it heals. Frames pass through the peer
 * codec, so a message that a real node cannot decode fails here too.
 */
export interface NetworkPeer {
  readonly host: SimulatedHost;
  accept(channel: FrameChannel<ResponseFrame>): FrameHandlers<RequestFrame>;
}

export class SimulatedNetwork {
  readonly #time: SimulatedTime;
  readonly #peers = new Map<string, NetworkPeer>();
  readonly #cuts = new Set<string>();
  /** The bandwidth of throttled links, in bytes per second. */
  readonly #bandwidths = new Map<string, number>();
  readonly #streams = new Set<SimulatedStream>();
  /** How long a frame from one node to another takes. */
  delayMs: (from: string, to: string) => number = () => 1;
  /** Called for each frame that a node sends, before {@link delayMs} is asked about it. */
  onSend: (from: string, to: string, frame: RequestFrame | ResponseFrame) => void = () => undefined;
  /** Called for each delivered frame. */
  onArrival: (from: string, to: string) => void = () => undefined;

  constructor(time: SimulatedTime) {
    this.#time = time;
  }

  attach(node: string, peer: NetworkPeer): void {
    this.#peers.set(node, peer);
  }

  /** The node's process is gone: its streams break. */
  detach(node: string): void {
    this.#peers.delete(node);
    for (const stream of [...this.#streams]) {
      if (stream.from === node || stream.to === node) this.#break(stream, 'connection reset');
    }
  }

  /** Creates a one-way partition. */
  cut(from: string, to: string): void {
    this.#cuts.add(`${from}>${to}`);
  }

  /** Cuts a node off from all others, both ways. */
  isolate(node: string): void {
    for (const other of this.#peers.keys()) {
      if (other === node) continue;
      this.cut(node, other);
      this.cut(other, node);
    }
  }

  /**
   * Resets the streams from one node to another. The caller notices immediately and loses in-flight
   * responses. Its requests still arrive for `lingerMs`, possibly after those on a new stream.
   */
  reset(from: string, to: string, lingerMs: number): void {
    for (const stream of [...this.#streams]) {
      if (stream.from === from && stream.to === to) this.#reset(stream, lingerMs);
    }
  }

  /** Limits the bandwidth from one node to another. @returns a function that lifts the limit. */
  throttle(from: string, to: string, bytesPerSecond: number): () => void {
    this.#bandwidths.set(`${from}>${to}`, bytesPerSecond);
    return () => this.#bandwidths.delete(`${from}>${to}`);
  }

  /** Heals all partitions and delivers the delayed frames. */
  heal(): void {
    this.#cuts.clear();
    for (const stream of this.#streams) stream.release();
  }

  dialer(from: string, to: string): FrameDialer {
    return { dial: (handlers) => this.#dial(from, to, handlers) };
  }

  #dial(
    from: string,
    to: string,
    handlers: FrameHandlers<ResponseFrame>,
  ): FrameChannel<RequestFrame> {
    const caller = this.#peers.get(from)?.host;
    const stream: SimulatedStream = {
      from,
      to,
      isOpen: true,
      isCallerGone: false,
      release: () => undefined,
    };
    this.#streams.add(stream);
    const toCaller = this.#lane<ResponseFrame>(stream, to, from, (frame) =>
      caller?.run(() => stream.isOpen && !stream.isCallerGone && handlers.onFrame(frame)),
    );
    let accepted: FrameHandlers<RequestFrame> | undefined;
    const toCallee = this.#lane<RequestFrame>(stream, from, to, (frame) => {
      const callee = this.#peers.get(to);
      if (callee === undefined) return this.#break(stream, 'connection refused');
      callee.host.run(() => {
        accepted ??= callee.accept({
          send: (response) => toCaller.send(encodeResponseFrame(response), decodeResponseFrame),
          close: () => toCaller.end(),
        });
        accepted.onFrame(frame);
      });
    });
    stream.release = () => {
      toCaller.release();
      toCallee.release();
    };
    stream.onCallerBroken = (reason) => caller?.run(() => handlers.onClosed(reason));
    stream.onBroken = (reason) => {
      if (!stream.isCallerGone) stream.onCallerBroken?.(reason);
      this.#peers.get(to)?.host.run(() => accepted?.onClosed(reason));
    };
    return {
      send: (request) => toCallee.send(encodeRequestFrame(request), decodeRequestFrame),
      close: () => this.#break(stream, 'closed', from),
    };
  }

  /** One direction of a stream. */
  #lane<Frame extends RequestFrame | ResponseFrame>(
    stream: SimulatedStream,
    from: string,
    to: string,
    deliver: (frame: Frame) => void,
  ) {
    const held: (() => void)[] = [];
    let readyAtMs = 0;
    const travel = (arrive: () => void) => {
      readyAtMs = Math.max(readyAtMs, this.#time.nowMs + this.delayMs(from, to));
      this.#time.at(readyAtMs, () => stream.isOpen && arrive());
    };
    const pass = (arrive: () => void) => {
      if (this.#cuts.has(`${from}>${to}`)) held.push(arrive);
      else travel(arrive);
    };
    return {
      send: (bytes: Buffer, decode: (bytes: Buffer) => Frame) => {
        const frame = decode(bytes);
        const bytesPerSecond = this.#bandwidths.get(`${from}>${to}`);
        if (bytesPerSecond !== undefined)
          readyAtMs =
            Math.max(readyAtMs, this.#time.nowMs) + (1_000 * bytes.length) / bytesPerSecond;
        this.onSend(from, to, frame);
        pass(() => {
          this.onArrival(from, to);
          deliver(frame);
        });
        return true;
      },
      end: () => pass(() => this.#break(stream, 'the peer ended the stream')),
      release: () => {
        for (const arrive of held.splice(0)) travel(arrive);
      },
    };
  }

  #reset(stream: SimulatedStream, lingerMs: number): void {
    if (stream.isCallerGone) return;
    stream.isCallerGone = true;
    stream.onCallerBroken?.('connection reset');
    this.#time.at(this.#time.nowMs + lingerMs, () => this.#break(stream, 'connection reset'));
  }

  #break(stream: SimulatedStream, reason: string, closedBy?: string): void {
    if (!stream.isOpen) return;
    stream.isOpen = false;
    this.#streams.delete(stream);
    const { onBroken } = stream;
    if (closedBy !== undefined) this.#time.at(this.#time.nowMs + 1, () => onBroken?.(reason));
    else onBroken?.(reason);
  }
}

interface SimulatedStream {
  readonly from: string;
  readonly to: string;
  isOpen: boolean;
  /** Whether the caller has abandoned the stream while the callee still receives its frames. */
  isCallerGone: boolean;
  release: () => void;
  onCallerBroken?: (reason: string) => void;
  onBroken?: (reason: string) => void;
}
