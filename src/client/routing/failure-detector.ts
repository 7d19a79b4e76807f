import type { Clock, Timer } from '../../runtime/clock.ts';

/** Dependencies and callbacks of a `FailureDetector`. */
export interface FailureDetectorInit {
  readonly clock: Clock;
  /** How long the node may be silent before it is probed. Also the probe's timeout. */
  readonly silenceMsMax: () => number;
  /** When the node's silence began; `undefined` if no calls are outstanding. */
  readonly silentSinceMs: () => number | undefined;
  /** Number of bytes received on the connection, including those of incomplete responses. */
  readonly receivedBytes: () => number;
  /** Sends a probe that the node can serve without contacting its peers. */
  readonly probe: () => Promise<unknown>;
  readonly onFrozen: () => void;
}

/** More than the control frames that a proxy sends while the node behind it is frozen. */
export const progressBytesMin = 1_024;

/**
 * Detects a frozen node: one that responds neither to its outstanding calls nor to a probe. The
 * probe distinguishes it from a healthy node whose calls are all slow. On a slow link, the probe's
 * response is queued behind data, so received data also counts as a response.
 */
export class FailureDetector {
  readonly #init: FailureDetectorInit;
  #timer: Timer | undefined;
  #isFrozen = false;

  constructor(init: FailureDetectorInit) {
    this.#init = init;
  }

  get isFrozen(): boolean {
    return this.#isFrozen;
  }

  /** Monitors the node until it has no outstanding calls or is found frozen. */
  start(): void {
    if (this.#isFrozen) return;
    this.#timer ??= this.#init.clock.schedule(this.#init.silenceMsMax(), () => this.#check());
  }

  /** Records a response from the node. */
  heard(): void {
    this.#isFrozen = false;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #check(): void {
    const { clock, silenceMsMax, silentSinceMs } = this.#init;
    this.#timer = undefined;
    const sinceMs = silentSinceMs();
    if (sinceMs === undefined) return;
    const leftMs = sinceMs + silenceMsMax() - clock.monotonicMs();
    if (leftMs <= 0) this.#probe(sinceMs);
    else this.#timer = clock.schedule(leftMs, () => this.#check());
  }

  #probe(sinceMs: number): void {
    const { probe, clock, onFrozen, silenceMsMax, receivedBytes, silentSinceMs } = this.#init;
    const bytesBefore = receivedBytes();
    let hasResponded = false;
    const onResponse = () => {
      hasResponded = true;
    };
    probe().then(onResponse, onResponse);
    this.#timer = clock.schedule(silenceMsMax(), () => {
      // This process may itself have been blocked, so handle pending I/O before deciding.
      this.#timer = clock.schedule(0, () => {
        this.#timer = undefined;
        const isReceiving = receivedBytes() - bytesBefore >= progressBytesMin;
        this.#isFrozen = !hasResponded && !isReceiving && silentSinceMs() === sinceMs;
        if (this.#isFrozen) onFrozen();
        else this.start();
      });
    });
  }
}
