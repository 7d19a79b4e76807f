import { keyAfter } from '../../base/bytes.ts';
import type { KeyRange } from '../../model/key-range.ts';
import { isGoneBy, isLasting } from '../../model/record-layout.ts';
import { sleep } from '../../runtime/clock.ts';
import { expiryTimerBytes } from './expiries.ts';
import type { WatchComponents } from './feed-context.ts';
import { keyEntryBytes } from './key-table.ts';

/** Live keys, and the memory that a feed needs for them. */
export interface KeyCount {
  readonly keys: number;
  readonly bytes: number;
}

export const noKeys: KeyCount = { keys: 0, bytes: 0 };

/** Records scanned per event loop iteration: about 5 ms. */
const sliceRecords = 16 * 1024;
const timeoutMs = 2_000;

/**
 * Counts the live keys of a range in the local replica, which is ten times faster than a feed learns
 * them. The replica may have missed deletes, so a key from each slice is checked at QUORUM.
 *
 * @param onCount receives the running total, a lower bound, and returns whether to continue.
 */
export async function estimateKeys(
  { clock, coordinator, storage }: WatchComponents,
  range: KeyRange,
  onCount: (count: KeyCount) => boolean,
): Promise<void> {
  let [keys, bytes] = [0, 0];
  for (let start: Uint8Array | undefined = range.start; start !== undefined;) {
    const nowMs = clock.realtimeMs();
    const slice: KeyRange = { start, end: range.end };
    let sample: Uint8Array | undefined;
    let scanned = 0;
    start = undefined;
    storage.skim(slice, (key, record) => {
      if (!isGoneBy(record, nowMs)) {
        keys++;
        bytes += key.length + keyEntryBytes + (isLasting(record) ? 0 : expiryTimerBytes);
        sample = key;
      }
      if (++scanned === sliceRecords) start = keyAfter(key);
      return start === undefined;
    });
    const request = { level: 'QUORUM', timeoutMs, isExplained: false } as const;
    const read = sample && coordinator.get({ ...request, key: sample }).catch(() => undefined);
    const [found] = await Promise.all([read, sleep(clock, 0)]);
    const isStale = sample !== undefined && found?.record?.value === undefined;
    if (isStale || !onCount({ keys, bytes })) return;
  }
}
