import { decodeText, encodeText } from '../../base/bytes.ts';
import type { Token } from '../../model/partitioner.ts';
import type { Ring } from '../../model/ring.ts';
import { metaChanges, readMeta } from '../storage/tables/meta-rows.ts';
import type { Tables } from '../storage/tables/tables.ts';

/** The state of the local data for a token that this node replicates or used to replicate. */
export interface BootstrapState {
  /** The epoch in which this node became a replica. The local data dates from then. */
  readonly enteredAt: number;
  /** Whether bootstrap is complete, so that the node also has all earlier writes. */
  readonly isBootstrapped: boolean;
}

/**
 * Persists the tokens for which this node has data, and since which epoch. A node can lose and
 * regain a token while it is down, and only the entry epoch then reveals that its data is stale.
 */
export class BootstrapStates {
  readonly #tables: Tables;
  #states: ReadonlyMap<Token, BootstrapState>;

  /**
   * @param first the data directory's initial ring, which implies the states until one is saved.
   */
  constructor(node: string, tables: Tables, first: Ring) {
    this.#tables = tables;
    const bytes = readMeta(tables, bootstrapStatesKey);
    this.#states = new Map(
      bytes === undefined
        ? first
            .tokensHeld(node)
            .tokens()
            .map((token) => [token, { enteredAt: 0, isBootstrapped: true }])
        : decode(bytes),
    );
  }

  /** The tokens of which this node has or had records. */
  get tokens(): readonly Token[] {
    return [...this.#states.keys()];
  }

  of(token: Token): BootstrapState | undefined {
    return this.#states.get(token);
  }

  /** Durably updates the state of some tokens. `undefined` means that no local data remains. */
  async set(
    tokens: readonly Token[],
    stateOf: (token: Token) => BootstrapState | undefined,
  ): Promise<void> {
    const states = new Map(this.#states);
    for (const token of tokens) {
      const state = stateOf(token);
      if (state === undefined) states.delete(token);
      else states.set(token, state);
    }
    this.#states = states;
    await this.#tables.write(metaChanges(bootstrapStatesKey, encode(states)));
  }
}

/** The epoch in which a node became a replica of a token; 0 if it has been one from the start. */
export function enteredAt(ring: Ring, node: string, token: Token): number {
  return ring.placeOf(token).enteredAt[node] ?? 0;
}

/** The row name is part of the data format. */
const bootstrapStatesKey = encodeText('tenures');

/** The stored form of one token. Its member names are part of the data format. */
type StoredToken = readonly [number, { readonly enteredAt: number; readonly isWhole: boolean }];

function encode(states: ReadonlyMap<Token, BootstrapState>): Uint8Array {
  const stored = [...states].map(
    ([token, state]): StoredToken => [
      token,
      { enteredAt: state.enteredAt, isWhole: state.isBootstrapped },
    ],
  );
  return encodeText(JSON.stringify(stored));
}

function decode(bytes: Uint8Array): readonly (readonly [Token, BootstrapState])[] {
  const stored: readonly StoredToken[] = JSON.parse(decodeText(bytes) ?? '');
  return stored.map(([token, row]) => [
    token,
    { enteredAt: row.enteredAt, isBootstrapped: row.isWhole },
  ]);
}
