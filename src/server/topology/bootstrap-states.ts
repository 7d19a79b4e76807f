import { decodeText, encodeText } from '../../base/bytes.ts';
import type { Token } from '../../model/partitioner.ts';
import type { Ring } from '../../model/ring.ts';
import { metaChanges, readMeta } from '../storage/tables/meta-rows.ts';
import type { Tables } from '../storage/tables/tables.ts';

/** What this node has of a token that it holds or has held. */
export interface BootstrapState {
  /** The epoch in which it became a replica: what it has is from then on. */
  readonly enteredAt: number;
  /** Whether it has all that was written before. */
  readonly isWhole: boolean;
}

/**
 * Of which tokens this node has records, and since when. A node may be away while it stops being a replica
 * and becomes one again: then what it has is old, and only this tells.
 */
export class BootstrapStates {
  readonly #tables: Tables;
  #bootstrapStates: ReadonlyMap<Token, BootstrapState>;

  /** @param first the ring that the data was begun with: nothing else is noted until that has changed. */
  constructor(node: string, tables: Tables, first: Ring) {
    this.#tables = tables;
    const bytes = readMeta(tables, bootstrapStatesKey);
    this.#bootstrapStates = new Map(
      bytes === undefined
        ? first
            .tokensHeld(node)
            .tokens()
            .map((token) => [token, { enteredAt: 0, isWhole: true }])
        : decode(bytes),
    );
  }

  /** The tokens of which this node has or had records. */
  get tokens(): readonly Token[] {
    return [...this.#bootstrapStates.keys()];
  }

  of(token: Token): BootstrapState | undefined {
    return this.#bootstrapStates.get(token);
  }

  /** Changes what is known of some tokens, `undefined` if nothing is left of them. Settles when it is durable. */
  async set(
    tokens: readonly Token[],
    bootstrapStateOf: (token: Token) => BootstrapState | undefined,
  ): Promise<void> {
    const bootstrapStates = new Map(this.#bootstrapStates);
    for (const token of tokens) {
      const bootstrapState = bootstrapStateOf(token);
      if (bootstrapState === undefined) bootstrapStates.delete(token);
      else bootstrapStates.set(token, bootstrapState);
    }
    this.#bootstrapStates = bootstrapStates;
    await this.#tables.write(metaChanges(bootstrapStatesKey, encode(bootstrapStates)));
  }
}

/** The epoch in which a node became a replica of a token; 0 for the first one. */
export function enteredAt(ring: Ring, node: string, token: Token): number {
  return ring.placeOf(token).enteredAt[node] ?? 0;
}

const bootstrapStatesKey = encodeText('tenures');

/** The stored form of one token. Its member names are part of the data format. */
type StoredToken = readonly [number, { readonly enteredAt: number; readonly isWhole: boolean }];

function encode(states: ReadonlyMap<Token, BootstrapState>): Uint8Array {
  const stored = [...states].map(
    ([token, state]): StoredToken => [
      token,
      { enteredAt: state.enteredAt, isWhole: state.isWhole },
    ],
  );
  return encodeText(JSON.stringify(stored));
}

function decode(bytes: Uint8Array): readonly (readonly [Token, BootstrapState])[] {
  const stored: readonly StoredToken[] = JSON.parse(decodeText(bytes) ?? '');
  return stored.map(([token, row]) => [token, { enteredAt: row.enteredAt, isWhole: row.isWhole }]);
}
