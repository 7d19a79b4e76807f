/**
 * What the clients that watch at a node have not taken yet, within one budget. What many wait for is there
 * once, and counts once.
 *
 * Whoever wants to hold more than a quarter of what is free has to go on at another node. So clients that read
 * nothing use up the room for large news only, and those that read go on as if nothing had happened.
 */
export class WatchBufferQuota {
  readonly #held = new Map<object, { readonly bytes: number; holders: number }>();
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax = heldBytesMax) {
    this.#bytesMax = bytesMax;
  }

  /** How much is held. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Somebody holds this from now on.
   *
   * @returns whether there is room for it.
   */
  hold(news: object, measure: () => number): boolean {
    let held = this.#held.get(news);
    if (held === undefined) {
      held = { bytes: measure(), holders: 0 };
      this.#held.set(news, held);
      this.#bytes += held.bytes;
    }
    held.holders++;
    const isAlone = held.bytes === this.#bytes;
    const freeBytes = this.#bytesMax - this.#bytes;
    return isAlone || held.bytes <= smallBytesMax || held.bytes * freeFactor <= freeBytes;
  }

  /** One of those who held it does so no more. */
  release(news: object | undefined): void {
    const held = news && this.#held.get(news);
    if (news === undefined || held === undefined || --held.holders > 0) return;
    this.#held.delete(news);
    this.#bytes -= held.bytes;
  }
}

/** What is encoded and on its way to the sockets comes on top. */
export const heldBytesMax = 128 * 1024 * 1024;
/** Up to this size there is always room. */
const smallBytesMax = 16 * 1024;
const freeFactor = 4;
