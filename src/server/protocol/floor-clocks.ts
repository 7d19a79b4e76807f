import { assert } from '../../base/assert.ts';
import { type Token, tokenCount } from '../../model/partitioner.ts';
import { laterClock } from '../../model/version.ts';

const clockBytes = 8;

/** The length of {@link FloorClocks} in bytes: a clock for each token. */
export const floorsBytes = tokenCount * clockBytes;

/** A hybrid clock for each token, 0 for none. Immutable. */
export class FloorClocks {
  readonly #clocks: BigUint64Array;
  /** The highest clock of any token. */
  readonly highest: bigint;

  private constructor(clocks: BigUint64Array) {
    this.#clocks = clocks;
    this.highest = clocks.reduce(laterClock);
  }

  /** Decodes what {@link toBytes} returns. */
  static fromBytes(bytes: Uint8Array): FloorClocks {
    assert(bytes.length === floorsBytes, 'the clocks of all tokens have 2,048 bytes');
    const view = new DataView(bytes.buffer, bytes.byteOffset);
    const clocks = new BigUint64Array(tokenCount);
    return new FloorClocks(clocks.map((_, token) => view.getBigUint64(token * clockBytes)));
  }

  of(token: Token): bigint {
    return this.#clocks[token] ?? 0n;
  }

  /** A copy with new clocks for some tokens. */
  with(tokens: Iterable<Token>, clockOf: (token: Token) => bigint): FloorClocks {
    const clocks = this.#clocks.slice();
    for (const token of tokens) clocks[token] = clockOf(token);
    return new FloorClocks(clocks);
  }

  /** For each token the later of the two clocks. */
  latest(other: FloorClocks): FloorClocks {
    return new FloorClocks(
      this.#clocks.map((clock, token) => {
        const others = other.of(token);
        if (clock < others) return others;
        return clock;
      }),
    );
  }

  /** The clocks in token order, big-endian. */
  toBytes(): Uint8Array {
    const bytes = new Uint8Array(floorsBytes);
    const view = new DataView(bytes.buffer);
    for (const [token, clock] of this.#clocks.entries()) {
      view.setBigUint64(token * clockBytes, clock);
    }
    return bytes;
  }
}

/** No token has a clock. */
export const noFloors: FloorClocks = FloorClocks.fromBytes(new Uint8Array(floorsBytes));
