import { bytesToMapKey } from '../../../src/base/bytes.ts';
import type { Token } from '../../../src/model/partitioner.ts';
import type { Ring, TokenPlace } from '../../../src/model/ring.ts';
import type { VersionedValue } from '../../../src/model/versioned-value.ts';
import type { AuditedNode } from './audited-node.ts';

/** A record that a replica has stored. */
export interface StoredWrite {
  /** Without the bytes of its value. */
  readonly record: VersionedValue;
  readonly by: AuditedNode;
  /** The replica's ring epoch when it began the write. */
  readonly epoch: number;
  /** When the write began, and when it became durable; see {@link AuditedCluster.nextSequence}. */
  readonly begunAt: number;
  readonly durableAt: number;
}

/** What the replicas have stored of one key. */
export interface AuditedKey {
  readonly key: Uint8Array;
  readonly token: Token;
  /** By copy, oldest first; see {@link AuditedNode.copyOf}. */
  readonly writes: Map<string, StoredWrite[]>;
  /** Every record that a replica has begun to store, by version. */
  readonly records: Map<string, VersionedValue>;
  /** By node and version, when the write began that may have stored the record. */
  readonly begun: Map<string, number>;
}

/** What the audits of all nodes know about their cluster. */
export class AuditedCluster {
  readonly problems = new Set<string>();
  /** The latest process of each node. */
  readonly nodes = new Map<string, AuditedNode>();
  /** By epoch. */
  readonly rings = new Map<number, Ring>();
  /** The nodes in whose metadata a fault has flipped a bit. */
  readonly corruptNodes = new Set<string>();
  readonly #keys = new Map<string, AuditedKey>();
  readonly #keysByToken = new Map<Token, AuditedKey[]>();
  #sequence = 0;

  /** Orders events, including those of one simulated instant. */
  nextSequence(): number {
    return ++this.#sequence;
  }

  keyOf(key: Uint8Array, { partitioner }: Ring): AuditedKey {
    return entryOf(this.#keys, bytesToMapKey(key), () => {
      const token = partitioner.tokenOf(key);
      const added = {
        key: Uint8Array.from(key),
        token,
        writes: new Map(),
        records: new Map(),
        begun: new Map(),
      };
      entryOf(this.#keysByToken, token, () => []).push(added);
      return added;
    });
  }

  keysOf(tokens: readonly Token[]): readonly AuditedKey[] {
    return tokens.flatMap((token) => this.#keysByToken.get(token) ?? []);
  }

  /** The copies of a token that its replicas have in a ring, except those declared lost. */
  copiesOf(token: Token, ring: Ring): readonly string[] {
    return ring
      .preferenceList(token)
      .filter((name) => !ring.change?.without.includes(name))
      .flatMap((name) => this.nodes.get(name)?.copyOf(token, ring) ?? []);
  }

  /** The newest write of each of those copies, among the writes that satisfy `isCounted`. */
  writesOf(key: AuditedKey, ring: Ring, isCounted = (_write: StoredWrite) => true): StoredWrite[] {
    return this.copiesOf(key.token, ring).flatMap(
      (copy) => key.writes.get(copy)?.findLast(isCounted) ?? [],
    );
  }
}

/** Whether the nodes that satisfy `has` are a majority of the old and of the new replicas. */
export function isQuorum(
  { replicas, next = replicas }: Pick<TokenPlace, 'replicas' | 'next'>,
  has: (node: string) => boolean,
): boolean {
  return [replicas, next].every((nodes) => 2 * nodes.filter(has).length > nodes.length);
}

/** Returns an entry of a map, which it creates if necessary. */
export function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, create: () => Value): Value {
  const value = map.get(key) ?? create();
  map.set(key, value);
  return value;
}
