import { decodeText, encodeText } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { KeyRange } from '../../model/key-range.ts';
import { murmur3 } from '../../model/murmur3.ts';
import type { ChangePosition } from '../protocol/watch-messages.ts';

/**
 * Where a watch is: for each replica the place in its changes up to which all is settled. That means the
 * same at every node, so a watch can go on at any of them.
 *
 * As text it is `1 RANGE TIME NODE:MEMORY:NUMBER …`. Clients get its bytes and make nothing of them.
 */
export interface WatchPosition {
  readonly places: ReadonlyMap<string, ChangePosition>;
  /** Whatever had expired by then has been told; milliseconds since 1970. */
  readonly timeMs: number;
}

const form = '1';

export function encodePosition(range: KeyRange, position: WatchPosition): Uint8Array {
  const places = [...position.places].map(
    ([node, { memory, number }]) => `${node}:${memory.toString(16)}:${number}`,
  );
  const timeMs = Math.floor(position.timeMs);
  return encodeText([form, nameOf(range), timeMs, ...places].join(' '));
}

/**
 * The position in some bytes.
 *
 * @throws QuorateError INVALID_ARGUMENT if they are none, or that of other keys.
 */
export function decodePosition(range: KeyRange, bytes: Uint8Array): WatchPosition {
  const [first, name, time = '', ...places] = (decodeText(bytes) ?? '').split(' ');
  if (first !== form) throw wrongPosition('is none that a watch has told');
  if (name !== nameOf(range)) throw wrongPosition('comes from a watch of other keys');
  if (!/^\d{1,15}$/.test(time)) throw wrongPosition('is none that a watch has told');
  return { places: new Map(places.map(parsePlace)), timeMs: Number(time) };
}

function parsePlace(place: string): readonly [string, ChangePosition] {
  const [, node, memory, number] = /^([^:]+):([0-9a-f]{1,16}):(\d{1,15})$/.exec(place) ?? [];
  if (node === undefined) throw wrongPosition('is none that a watch has told');
  return [node, { memory: BigInt(`0x${memory}`), number: Number(number) }];
}

function wrongPosition(problem: string): QuorateError {
  return QuorateError.invalid('position', `the position ${problem}: leave it out to begin anew`);
}

/** Tells the keys of one watch from those of another. */
function nameOf({ start, end }: KeyRange): string {
  return murmur3(Buffer.concat([start, end ?? new Uint8Array()])).toString(36);
}
