import { encodeText, formatHex } from '../../base/bytes.ts';
import { areSameRanges, type KeyRange } from '../../model/key-range.ts';
import { murmur3 } from '../../model/murmur3.ts';
import type { WatchEvents, WatchQuery } from '../../model/range-request.ts';
import { decodePosition, encodePosition } from './watch-position.ts';

/**
 * Binds the positions of a watch to the ranges that its caller may read.
 *
 * If those are only part of the watched range, a position says nothing about the other keys. Its
 * replicas are therefore named `SCOPE/NODE`, where `SCOPE` is a hash of the readable ranges. A node
 * that applies other permissions, or whose release has no scopes, finds none of its replicas in such a
 * position and restarts the watch.
 *
 * @param watch starts the watch from a position without a scope.
 */
export function scopePositions(
  { range, position, readable = [range] }: WatchQuery,
  watch: (position: Uint8Array | undefined) => AsyncIterable<WatchEvents>,
): AsyncIterable<WatchEvents> {
  if (areSameRanges(readable, [range])) return watch(position);
  const bounds = readable.map(({ start, end }) => [formatHex(start), end && formatHex(end)]);
  const scope = `${murmur3(encodeText(bounds.join())).toString(36)}/`;
  return withScope(range, scope, () => watch(position && replaceScope(range, position, scope, '')));
}

async function* withScope(range: KeyRange, scope: string, watch: () => AsyncIterable<WatchEvents>) {
  for await (const events of watch()) {
    yield { ...events, position: replaceScope(range, events.position, '', scope) };
  }
}

/** Drops the replicas that are not in the scope `from`. */
function replaceScope(range: KeyRange, position: Uint8Array, from: string, to: string): Uint8Array {
  if (position.length === 0) return position;
  const { places, timeMs } = decodePosition(range, position);
  const renamed = [...places]
    .filter(([name]) => name.startsWith(from))
    .map(([name, place]) => [to + name.slice(from.length), place] as const);
  return encodePosition(range, { places: new Map(renamed), timeMs });
}
