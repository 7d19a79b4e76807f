import { assert } from '../../base/assert.ts';
import { type Token, tokenCount } from '../../model/partitioner.ts';
import { laterClock } from '../../model/version.ts';

const clockBytes = 8;

/** The length of {@link GcThresholds} in bytes: a clock for each token. */
export const thresholdsBytes = tokenCount * clockBytes;

/** A hybrid clock for each token, 0 for none. Immutable. */
export class GcThresholds {
  readonly #clocks: BigUint64Array;
  /** The highest clock of any token. */
  readonly highest: bigint;

  private constructor(clocks: BigUint64Array) {
    this.#clocks = clocks;
    this.highest = clocks.reduce(laterClock);
  }

  /** Decodes what {@link toBytes} returns. */
  static fromBytes(bytes: Uint8Array): GcThresholds {
    assert(bytes.length === thresholdsBytes, 'the clocks of all tokens have 2,048 bytes');
    const view = new DataView(bytes.buffer, bytes.byteOffset);
    const clocks = new BigUint64Array(tokenCount);
    return new GcThresholds(clocks.map((_, token) => view.getBigUint64(token * clockBytes)));
  }

  of(token: Token): bigint {
    return this.#clocks[token] ?? 0n;
  }

  /** A copy with new clocks for some tokens. */
  with(tokens: Iterable<Token>, clockOf: (token: Token) => bigint): GcThresholds {
    const clocks = this.#clocks.slice();
    for (const token of tokens) clocks[token] = clockOf(token);
    return new GcThresholds(clocks);
  }

  /** For each token the later of the two clocks. */
  latest(other: GcThresholds): GcThresholds {
    return new GcThresholds(
      this.#clocks.map((clock, token) => {
        const others = other.of(token);
        if (clock < others) return others;
        return clock;
      }),
    );
  }

  /** The clocks in token order, big-endian. */
  toBytes(): Uint8Array {
    const bytes = new Uint8Array(thresholdsBytes);
    const view = new DataView(bytes.buffer);
    for (const [token, clock] of this.#clocks.entries()) {
      view.setBigUint64(token * clockBytes, clock);
    }
    return bytes;
  }
}

/** No token has a clock. */
export const noThresholds: GcThresholds = GcThresholds.fromBytes(new Uint8Array(thresholdsBytes));
