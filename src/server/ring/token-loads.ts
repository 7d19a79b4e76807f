import { tokenCount } from '../../model/partitioner.ts';

/** What there is of a token or of several, and how often it was called lately. */
export interface TokenLoad {
  readonly keys: number;
  readonly bytes: number;
  readonly calls: number;
}

export const noLoad: TokenLoad = { keys: 0, bytes: 0, calls: 0 };

/**
 * Packs the loads of all tokens, as nodes tell them each other with every ping. Each number takes one byte, a
 * logarithm: it may be a twentieth off, which does not matter where loads are weighed against each other.
 */
export function packLoads(loads: readonly TokenLoad[]): Uint8Array {
  const numbers = loads.flatMap(({ keys, bytes, calls }) => [keys, bytes, calls]);
  return Uint8Array.from(numbers, (number) => Math.round(Math.log2(1 + number) * stepsToDouble));
}

/** @returns nothing for what is no load of all tokens. */
export function unpackLoads(packed: Uint8Array): readonly TokenLoad[] {
  if (packed.length !== 3 * tokenCount) return [];
  const numberAt = (at: number) => 2 ** ((packed[at] ?? 0) / stepsToDouble) - 1;
  return Array.from({ length: tokenCount }, (_, token) => {
    const at = 3 * token;
    return { keys: numberAt(at), bytes: numberAt(at + 1), calls: numberAt(at + 2) };
  });
}

/** Up to 2^42 fits into a byte. */
const stepsToDouble = 6;

/** The loads of the tokens of a cluster: each replica counts the same keys, and each coordinator its own calls. */
export function mergeLoads(ofNodes: readonly (readonly TokenLoad[])[]): readonly TokenLoad[] {
  return Array.from({ length: tokenCount }, (_, token) =>
    ofNodes.reduce<TokenLoad>((all, loads) => {
      const { keys, bytes, calls } = loads[token] ?? noLoad;
      return {
        keys: Math.max(all.keys, keys),
        bytes: Math.max(all.bytes, bytes),
        calls: all.calls + calls,
      };
    }, noLoad),
  );
}

export function addLoads(left: TokenLoad, right: TokenLoad): TokenLoad {
  return {
    keys: left.keys + right.keys,
    bytes: left.bytes + right.bytes,
    calls: left.calls + right.calls,
  };
}
