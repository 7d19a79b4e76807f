import type { RingKeeper } from '../../model/ring.ts';
import type { RingFrame } from './codecs/frames.ts';

/**
 * Delivers a stream's frames in order, but buffers those that follow a newer ring until that ring
 * is durable. A node that has replied under one ring therefore cannot revert to an older ring after
 * a crash.
 */
export class RingGate<Frame extends { readonly kind: string }> {
  readonly #ring: RingKeeper;
  readonly #deliver: (frame: Exclude<Frame, RingFrame>) => void;
  #buffered: (Frame | RingFrame)[] | undefined;

  constructor(ring: RingKeeper, deliver: (frame: Exclude<Frame, RingFrame>) => void) {
    this.#ring = ring;
    this.#deliver = deliver;
  }

  take(frame: Frame | RingFrame): void {
    if (this.#buffered !== undefined) this.#buffered.push(frame);
    else if (isRing(frame)) this.#adopt(frame);
    else this.#deliver(frame as Exclude<Frame, RingFrame>);
  }

  #adopt({ ring }: RingFrame): void {
    const adopted = this.#ring.adopt(ring);
    if (adopted === undefined) return;
    this.#buffered = [];
    // A failed write is fatal to the process, so the buffered frames are never delivered.
    adopted.then(
      () => {
        const buffered = this.#buffered ?? [];
        this.#buffered = undefined;
        for (const frame of buffered) this.take(frame);
      },
      () => undefined,
    );
  }
}

function isRing(frame: { readonly kind: string }): frame is RingFrame {
  return frame.kind === 'ring';
}
