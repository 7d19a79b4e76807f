import type { RingKeeper } from '../../model/ring.ts';
import type { RingFrame } from './codecs/frames.ts';

/**
 * Lets the frames of one stream through in their order, and keeps those that follow a newer ring until
 * this node has that ring on its disk. Nothing is answered before, so that no crash can make it answer
 * under an older one again.
 */
export class RingGate<Frame extends { readonly kind: string }> {
  readonly #ring: RingKeeper;
  readonly #pass: (frame: Exclude<Frame, RingFrame>) => void;
  #kept: (Frame | RingFrame)[] | undefined;

  constructor(ring: RingKeeper, pass: (frame: Exclude<Frame, RingFrame>) => void) {
    this.#ring = ring;
    this.#pass = pass;
  }

  take(frame: Frame | RingFrame): void {
    if (this.#kept !== undefined) this.#kept.push(frame);
    else if (isRing(frame)) this.#adopt(frame);
    else this.#pass(frame as Exclude<Frame, RingFrame>);
  }

  #adopt({ ring }: RingFrame): void {
    const adopted = this.#ring.adopt(ring);
    if (adopted === undefined) return;
    this.#kept = [];
    // If the disk does not take it, the process ends.
    adopted.then(
      () => {
        const kept = this.#kept ?? [];
        this.#kept = undefined;
        for (const frame of kept) this.take(frame);
      },
      () => undefined,
    );
  }
}

function isRing(frame: { readonly kind: string }): frame is RingFrame {
  return frame.kind === 'ring';
}
