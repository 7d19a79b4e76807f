import { pipelineBytesMax, pipelineCallsMax } from '../../../base/limits.ts';

/**
 * How many calls and bytes of one pipeline a node holds, from reading a call until the client has taken
 * its answer. The
 * size of an answer is known only once it is there, so an expected one counts as the largest of late:
 * otherwise a client that asks for thousands of large values without reading them would fill the
 * memory.
 */
export class PipelineWindow {
  #calls = 0;
  #bytes = 0;
  #expectedBytes = firstExpectedBytes;

  /** Whether one more call may be taken. */
  get hasCapacity(): boolean {
    return this.#calls < pipelineCallsMax && this.#bytes < pipelineBytesMax;
  }

  /** How many bytes it holds once it has taken one more call. */
  get nextBytes(): number {
    return this.#bytes + this.#expectedBytes;
  }

  /** A call is taken. */
  take(callBytes: number): number {
    const bytes = callBytes + this.#expectedBytes;
    this.#calls++;
    this.#bytes += bytes;
    return bytes;
  }

  /** The answer to a call is there. @param reserved what {@link take} returned. */
  answered(reserved: number, bytes: number): void {
    this.#bytes += bytes - reserved;
    const forgotten = this.#expectedBytes * forgetting;
    this.#expectedBytes = Math.max(bytes, Math.floor(forgotten));
  }

  /** The client has taken answers. */
  release(calls: number, bytes: number): void {
    this.#calls -= calls;
    this.#bytes -= bytes;
  }
}

/** Until the first answers show their size. */
const firstExpectedBytes = 256 * 1024;
const forgetting = 0.95;
