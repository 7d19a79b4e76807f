import { keyAfter, mapKeyToBytes } from '../../base/bytes.ts';
import type { ClockReading } from '../../model/clock-reading.ts';
import type { KeyRange } from '../../model/key-range.ts';
import { type Clock, readClock } from '../../runtime/clock.ts';
import { KeyTable, type KnownKey } from './key-table.ts';

/** Far longer than a replica's report of an older version can be in transit. */
const deletedMs = 30_000;
const deletedBytesMax = 2 * 1024 * 1024;

/** Every live key of a feed, and the keys that it found deleted in the last 30 to 60 s. */
export class KnownKeys {
  readonly live = new KeyTable();
  readonly #clock: Clock;
  /** The least and the greatest key that has been live. */
  #bounds: [string, string] | undefined;
  #recent: DeletedKeys;
  #earlier: DeletedKeys;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#recent = noDeletedKeys(clock);
    this.#earlier = noDeletedKeys(clock);
  }

  /** An estimate of the heap in use. */
  get bytes(): number {
    return this.live.bytes + this.#recent.keys.bytes + this.#earlier.keys.bytes;
  }

  /** The Unix time from which deletions are remembered. */
  get deletedSinceMs(): number {
    return this.#earlier.realtimeMs;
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
    if (isLive) {
      this.live.set(mapKey, known);
      this.#bounds ??= [mapKey, mapKey];
      if (mapKey < this.#bounds[0]) this.#bounds[0] = mapKey;
      if (mapKey > this.#bounds[1]) this.#bounds[1] = mapKey;
      return;
    }
    this.live.delete(mapKey);
    this.age();
    this.#recent.keys.set(mapKey, known);
  }

  /** Forgets the earlier deletions once the recent ones are old or numerous. */
  age(): void {
    const { keys, monotonicMs } = this.#recent;
    if (this.#clock.monotonicMs() < monotonicMs + deletedMs && keys.bytes < deletedBytesMax) return;
    this.#earlier = this.#recent;
    this.#recent = noDeletedKeys(this.#clock);
  }
}

/** The keys deleted since a time. */
interface DeletedKeys extends ClockReading {
  readonly keys: KeyTable;
}

function noDeletedKeys(clock: Clock): DeletedKeys {
  return { keys: new KeyTable(), ...readClock(clock) };
}
