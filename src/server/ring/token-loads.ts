import { tokenCount } from '../../model/partitioner.ts';

/** The data size and recent request count of one or more tokens. */
export interface TokenLoad {
  readonly keys: number;
  readonly bytes: number;
  readonly calls: number;
}

export const noLoad: TokenLoad = { keys: 0, bytes: 0, calls: 0 };

/**
 * Encodes the loads of all tokens for heartbeats. Each number is one byte on a logarithmic scale.
 * The error of about 5% is irrelevant for comparing loads.
 */
export function packLoads(loads: readonly TokenLoad[]): Uint8Array {
  const numbers = loads.flatMap(({ keys, bytes, calls }) => [keys, bytes, calls]);
  return Uint8Array.from(numbers, (number) => Math.round(Math.log2(1 + number) * stepsToDouble));
}

/** Decodes the output of {@link packLoads}; empty if the length is wrong. */
export function unpackLoads(packed: Uint8Array): readonly TokenLoad[] {
  if (packed.length !== 3 * tokenCount) return [];
  const numberAt = (at: number) => 2 ** ((packed[at] ?? 0) / stepsToDouble) - 1;
  return Array.from({ length: tokenCount }, (_, token) => {
    const at = 3 * token;
    return { keys: numberAt(at), bytes: numberAt(at + 1), calls: numberAt(at + 2) };
  });
}

/** With this resolution a byte covers values up to 2^42. */
const stepsToDouble = 6;

/**
 * Merges per-node loads. Sizes take the maximum, because replicas count the same keys. Requests are
 * summed, because each coordinator counts only its own.
 */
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
