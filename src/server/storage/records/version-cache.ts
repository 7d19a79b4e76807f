import type { Version } from '../../../model/version.ts';
import type { TableChange } from '../tables/tables.ts';

/** The cached state of a key. */
export interface KnownKey {
  /** The durable version; `undefined` if it is not cached. */
  durable: Version | undefined;
  /** The newest write that is not yet durable. */
  flight: InFlight | undefined;
}

/** A put or removal that was submitted to the tables and is not yet durable. */
export interface InFlight {
  readonly known: KnownKey;
  version: Version;
  readonly isRemoval: boolean;
  /** The queued put, which a newer record can replace until its transaction begins. */
  waiting: StoringChange | undefined;
  /** Assigned in the same synchronous call that creates this entry. */
  flushed: Promise<void> | undefined;
  /** The key, if the transaction also deletes its proposal. */
  settles: Uint8Array | undefined;
}

/** A put whose value may be replaced until its transaction begins. */
export interface StoringChange extends TableChange {
  value: Uint8Array;
}

/** Registers a key's newest write. `waiting` is the put, or `undefined` for a removal. */
export function markInFlight(
  known: KnownKey,
  version: Version,
  waiting: StoringChange | undefined,
): InFlight {
  const isRemoval = waiting === undefined;
  known.flight = {
    known,
    version,
    isRemoval,
    waiting,
    flushed: undefined,
    settles: undefined,
  };
  return known.flight;
}

/**
 * Caches the versions of recently used keys, so that a write need not read and verify the stored
 * record. Callers look an entry up once and mutate it in place.
 *
 * Two generations approximate LRU. A lookup promotes the key to the young generation. When that is
 * full it replaces the old one, whose keys are evicted unless they have a write in flight.
 */
export class VersionCache {
  readonly #generationMax: number;
  #young = new Map<string, KnownKey>();
  #old = new Map<string, KnownKey>();
  /** In-flight keys that the last rotation kept. They do not count toward the limit. */
  #carried = 0;

  /** @param generationMax keys per generation; writes in flight may exceed it. */
  constructor(generationMax: number) {
    this.#generationMax = generationMax;
  }

  find(mapKey: string): KnownKey | undefined {
    const young = this.#young.get(mapKey);
    if (young !== undefined) return young;
    const old = this.#old.get(mapKey);
    if (old !== undefined) this.#add(mapKey, old);
    return old;
  }

  /** Returns the key's entry, creating it if necessary. */
  of(mapKey: string): KnownKey {
    return this.find(mapKey) ?? this.#add(mapKey, { durable: undefined, flight: undefined });
  }

  #add(mapKey: string, known: KnownKey): KnownKey {
    if (this.#young.size >= this.#generationMax + this.#carried) this.#rotate();
    this.#young.set(mapKey, known);
    return known;
  }

  #rotate(): void {
    const evicted = this.#old;
    this.#old = this.#young;
    this.#young = new Map();
    for (const [mapKey, known] of evicted) {
      if (known.flight !== undefined) this.#young.set(mapKey, known);
    }
    this.#carried = this.#young.size;
  }
}
