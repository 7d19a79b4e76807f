import type { Version } from '../../../model/version.ts';
import type { TableChange } from '../tables/tables.ts';

/** What is known of a key without a look at the disk. */
export interface KnownKey {
  /** The version of its record that is durable; `undefined` if only the disk knows. */
  durable: Version | undefined;
  /** The newest change of it that is not durable yet. */
  flight: InFlight | undefined;
}

/** A record that was handed to the tables, to be stored or removed, and is not durable yet. */
export interface InFlight {
  readonly known: KnownKey;
  version: Version;
  readonly isRemoval: boolean;
  /** The store, until its transaction begins: until then a newer record can take its place. */
  waiting: StoringChange | undefined;
  /** Set within the call that entered it. */
  flushed: Promise<void> | undefined;
  /** The key if its proposal goes with this. */
  settles: Uint8Array | undefined;
}

/** A store, whose record may be replaced until its transaction begins. */
export interface StoringChange extends TableChange {
  value: Uint8Array;
}

/** @param waiting the store; `undefined` for a removal. */
export function enterFlight(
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
 * Recently used keys, so that a store, or a comparison after a read, need not read and check the
 * whole record. Callers look a key up once and keep what they are given.
 *
 * Two generations of bounded size replace a list in order of use: a key that is used moves to the
 * young one; when that is full it becomes the old one, and the former old one is forgotten. A key
 * with a change in flight is never forgotten.
 */
export class KnownKeys {
  readonly #generationMax: number;
  #young = new Map<string, KnownKey>();
  #old = new Map<string, KnownKey>();

  /** @param generationMax how many keys one generation holds, besides those in flight. */
  constructor(generationMax: number) {
    this.#generationMax = generationMax;
  }

  /** What is known of a key, if it is known. */
  find(mapKey: string): KnownKey | undefined {
    const young = this.#young.get(mapKey);
    if (young !== undefined) return young;
    const old = this.#old.get(mapKey);
    if (old !== undefined) this.#add(mapKey, old);
    return old;
  }

  /** What is known of a key, which is known from now on. */
  of(mapKey: string): KnownKey {
    return this.find(mapKey) ?? this.#add(mapKey, { durable: undefined, flight: undefined });
  }

  #add(mapKey: string, known: KnownKey): KnownKey {
    if (this.#young.size >= this.#generationMax) this.#turn();
    this.#young.set(mapKey, known);
    return known;
  }

  #turn(): void {
    const forgotten = this.#old;
    this.#old = this.#young;
    this.#young = new Map();
    for (const [mapKey, known] of forgotten) {
      if (known.flight !== undefined) this.#young.set(mapKey, known);
    }
  }
}
