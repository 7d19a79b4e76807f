import { QuorateError } from '../../base/quorate-error.ts';
import type { Clock, Timer } from '../../runtime/clock.ts';

/** Dependencies and callbacks of a `FailureDetector`. */
export interface FailureDetectorInit {
  readonly clock: Clock;
  /** How long the node may be silent before it is probed. Also the probe's timeout. */
  readonly silenceMsMax: () => number;
  /** When the node's silence began, or will begin to count; `undefined` if no calls are outstanding. */
  readonly silentSinceMs: () => number | undefined;
  /** Number of bytes received on the connection, including those of incomplete responses. */
  readonly receivedBytes: () => number;
  /** Sends a probe that the node can serve without contacting its peers. */
  readonly probe: () => Promise<unknown>;
  /** Called repeatedly while the node is frozen, because a call may be unable to move at first. */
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
  /** Whether the node has responded in the current round of probing. */
  #wasHeard = false;
  #isProbeOpen = false;
  #isInRound = false;
  #isStopped = false;

  constructor(init: FailureDetectorInit) {
    this.#init = init;
  }

  get isFrozen(): boolean {
    return this.#isFrozen;
  }

  /** Monitors the node while it has outstanding calls or is frozen. */
  start(): void {
    if (this.#timer === undefined) this.#schedule(this.#init.silenceMsMax(), () => this.#check());
  }

  /** Records a response from the node. */
  heard(): void {
    this.#wasHeard = true;
    this.#isFrozen = false;
  }

  /** Probes the node now, and keeps probing until it responds. */
  probe(): void {
    if (this.#isInRound || this.#isStopped) return;
    const { onFrozen, silenceMsMax, receivedBytes } = this.#init;
    const bytesBefore = receivedBytes();
    this.#isInRound = true;
    this.#wasHeard = false;
    if (!this.#isProbeOpen) void this.#sendProbe();
    const decide = (): void => {
      this.#isInRound = false;
      this.#isFrozen = !this.#wasHeard && receivedBytes() - bytesBefore < progressBytesMin;
      if (!this.#isFrozen) return this.start();
      this.probe();
      onFrozen();
    };
    // This process may itself have been blocked, so handle pending I/O before deciding.
    this.#schedule(silenceMsMax(), () => this.#schedule(0, decide));
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #check(): void {
    const { clock, silenceMsMax, silentSinceMs } = this.#init;
    const sinceMs = silentSinceMs();
    if (sinceMs === undefined) return;
    const leftMs = sinceMs + silenceMsMax() - clock.monotonicMs();
    if (leftMs <= 0) this.probe();
    else this.#schedule(Math.min(leftMs, silenceMsMax()), () => this.#check());
  }

  async #sendProbe(): Promise<void> {
    this.#isProbeOpen = true;
    try {
      await this.#init.probe();
      this.heard();
    } catch (thrown: unknown) {
      if (QuorateError.from(thrown).code !== 'READ_TIMEOUT') this.heard();
    }
    this.#isProbeOpen = false;
  }

  #schedule(delayMs: number, step: () => void): void {
    if (this.#isStopped) return;
    this.#timer?.cancel();
    this.#timer = this.#init.clock.schedule(delayMs, () => {
      this.#timer = undefined;
      step();
    });
  }
}
