/** A faster failure costs the caller little, or comes from a retry that had no time left. */
const stallMsMin = 250;
const avoidMs = 30_000;

/**
 * Nodes that recently held a call for a long time and then failed it. A node with congested peer
 * links answers clients promptly, so it never looks frozen, yet some of its calls time out. Nodes are
 * tracked by name because their connections are replaced after a failure.
 *
 * Conditional writes and streams prefer a node that is not stalled, however many are. Other calls do so
 * only while {@link hasOne} holds.
 */
export class StalledNodes {
  readonly #untilMs = new Map<string | undefined, number>();

  noteFailure(node: string | undefined, sentAtMs: number, nowMs: number): void {
    if (nowMs - sentAtMs >= stallMsMin) this.#untilMs.set(node, nowMs + avoidMs);
  }

  /** Whether exactly one node is stalled. If several are, the cause is usually the load. */
  hasOne(nowMs: number): boolean {
    let count = 0;
    for (const untilMs of this.#untilMs.values()) if (nowMs < untilMs) count++;
    return count === 1;
  }

  has(node: string | undefined, nowMs: number): boolean {
    return nowMs < (this.#untilMs.get(node) ?? Number.NEGATIVE_INFINITY);
  }
}
