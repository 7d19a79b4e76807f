import { keyAfter, mapKeyToBytes } from '../../base/bytes.ts';
import type { KeyRange } from '../../model/key-range.ts';
import type { Version } from '../../model/version.ts';

/** The version of a key that a feed has settled, flattened to save an object per key. */
export interface KnownKey extends Version {
  /** Watchers up to this generation have been sent this state. */
  readonly generation: number;
  /** The latest synchronization that found the key or in which it was read. */
  sync: number;
}

/** Heap bytes per entry, apart from the key's own. */
const knownKeyBytes = 200;
/** Far longer than a replica's report of an older version can be in transit. */
const deletedMs = 30_000;
const deletedKeysMax = 32 * 1024;

/** Every live key of a feed, and the keys that it found deleted in the last 30 to 60 s. */
export class KnownKeys {
  readonly live = new Map<string, KnownKey>();
  #liveBytes = 0;
  /** The least and the greatest key that has been live. */
  #bounds: [string, string] | undefined;
  #recent: DeletedKeys;
  #earlier: DeletedKeys;

  /** @param nowMs Unix time. */
  constructor(nowMs: number) {
    this.#recent = noDeletedKeys(nowMs);
    this.#earlier = noDeletedKeys(nowMs);
  }

  /** An estimate of the heap in use. */
  get bytes(): number {
    return this.#liveBytes + this.#recent.bytes + this.#earlier.bytes;
  }

  /** The Unix time from which deletions are remembered. */
  get deletedSinceMs(): number {
    return this.#earlier.sinceMs;
  }

  /** A range that contains all live keys; `undefined` if there has been none. */
  get range(): KeyRange | undefined {
    const [first, last] = this.#bounds?.map(mapKeyToBytes) ?? [];
    return first && last && { start: first, end: keyAfter(last) };
  }

  get(mapKey: string): KnownKey | undefined {
    return this.live.get(mapKey) ?? this.#recent.keys.get(mapKey) ?? this.#earlier.keys.get(mapKey);
  }

  set(mapKey: string, known: KnownKey, isLive: boolean): void {
    const bytes = knownKeyBytes + mapKey.length;
    if (isLive) {
      if (!this.live.has(mapKey)) this.#liveBytes += bytes;
      this.live.set(mapKey, known);
      this.#bounds ??= [mapKey, mapKey];
      if (mapKey < this.#bounds[0]) this.#bounds[0] = mapKey;
      if (mapKey > this.#bounds[1]) this.#bounds[1] = mapKey;
      return;
    }
    if (this.live.delete(mapKey)) this.#liveBytes -= bytes;
    if (!this.#recent.keys.has(mapKey)) this.#recent.bytes += bytes;
    this.#recent.keys.set(mapKey, known);
  }

  /** Forgets old deletions. Call it about once a second. */
  age(monotonicMs: number, realtimeMs: number): void {
    this.#recent.agedFromMs ??= monotonicMs;
    const isOld = monotonicMs >= this.#recent.agedFromMs + deletedMs;
    if (!isOld && this.#recent.keys.size < deletedKeysMax) return;
    this.#earlier = this.#recent;
    this.#recent = noDeletedKeys(realtimeMs);
  }
}

interface DeletedKeys {
  readonly keys: Map<string, KnownKey>;
  readonly sinceMs: number;
  agedFromMs?: number;
  bytes: number;
}

function noDeletedKeys(sinceMs: number): DeletedKeys {
  return { keys: new Map(), sinceMs, bytes: 0 };
}
