import type { CallOrder } from './call-order.ts';
import { outlasts, settingsOf, type Touch } from './session-changes.ts';

/** Of the touches that parallel requests make within this time, one is enough, unless their `Expires` differ. */
export const parallelTouchMs = 100;

interface RunningTouch {
  readonly touch: Touch;
  /** Equal for touches with nearly the same cookie, whose order does not matter. */
  readonly group: string;
  result?: Promise<void>;
  isCancelled?: boolean;
}

/**
 * The unfinished touches of a session store.
 *
 * Most requests end with a touch, and waiting for it would slow the next request. Only other touches
 * therefore wait for a touch, and a later save or delete can cancel it. A put that the touch has already
 * sent is conditional, so it cannot undo the later write.
 */
export class SessionTouches {
  readonly #order: CallOrder;
  readonly #running = new Map<string, RunningTouch[]>();

  /** @param order must be used for touches only. */
  constructor(order: CallOrder) {
    this.#order = order;
  }

  async run(
    key: string,
    touch: Touch,
    ttlMs: number | undefined,
    send: () => Promise<void>,
  ): Promise<void> {
    const group = `${Math.round(Number(ttlMs) / 1_000)} ${settingsOf(touch.session)}`;
    const running = this.#running.get(key) ?? [];
    const last = running.at(-1)?.isCancelled ? undefined : running.at(-1);
    if (last?.group === group && repeats(touch, last.touch)) return last.result;
    const own: RunningTouch = { touch, group };
    running.push(own);
    this.#running.set(key, running);
    own.result = this.#order.write([key], send, group).finally(() => {
      running.splice(running.indexOf(own), 1);
      if (this.#running.get(key)?.length === 0) this.#running.delete(key);
    });
    return own.result;
  }

  isCancelled(key: string, touch: Touch): boolean {
    return !this.#running.get(key)?.some((own) => own.touch === touch && !own.isCancelled);
  }

  cancel(key: string, isSpared?: (touch: Touch) => boolean): void {
    for (const own of this.#running.get(key) ?? []) own.isCancelled ||= !isSpared?.(own.touch);
  }
}

/** Whether a touch could only conflict with an earlier one, and would then be skipped as redundant. */
function repeats(touch: Touch, earlier: Touch): boolean {
  const { loaded, expireTimeMs = 0 } = touch;
  if (outlasts(touch, earlier.session)) return false;
  if (loaded === undefined || loaded.version !== earlier.loaded?.version) return false;
  return Math.abs(expireTimeMs - (earlier.expireTimeMs ?? 0)) < parallelTouchMs;
}
