import { decodeText, encodeText } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { KeyRange } from '../../model/key-range.ts';
import { murmur3 } from '../../model/murmur3.ts';
import type { ChangePosition } from '../protocol/watch-messages.ts';

/**
 * The resume position of a watch: for each replica, the offset in its change log up to which all
 * changes are settled. It is valid at every node.
 *
 * The encoding, `1 RANGE TIME NODE:RUN:NUMBER …`, is opaque to clients.
 */
export interface WatchPosition {
  readonly places: ReadonlyMap<string, ChangePosition>;
  /** All expiries before this Unix time in milliseconds have been delivered. */
  readonly timeMs: number;
}

/** A watch that resumes from this position restarts. */
export const lostPosition: WatchPosition = { places: new Map(), timeMs: 0 };

const formatVersion = '1';

export function encodePosition(range: KeyRange, position: WatchPosition): Uint8Array {
  const places = [...position.places].map(
    ([node, { runId, number }]) => `${node}:${runId.toString(16)}:${number}`,
  );
  const timeMs = Math.floor(position.timeMs);
  return encodeText([formatVersion, rangeHash(range), timeMs, ...places].join(' '));
}

/**
 * Decodes a position that a client sent.
 *
 * @throws QuorateError INVALID_ARGUMENT if it is malformed or belongs to another range.
 */
export function decodePosition(range: KeyRange, bytes: Uint8Array): WatchPosition {
  const [first, name, time = '', ...places] = (decodeText(bytes) ?? '').split(' ');
  if (first !== formatVersion) throw invalidPosition('was not returned by a watch');
  if (name !== rangeHash(range)) throw invalidPosition('belongs to a watch of different keys');
  if (!/^\d{1,15}$/.test(time)) throw invalidPosition('was not returned by a watch');
  return { places: new Map(places.map(parsePlace)), timeMs: Number(time) };
}

function parsePlace(place: string): readonly [string, ChangePosition] {
  const [, node, runId, number] = /^([^:]+):([0-9a-f]{1,16}):(\d{1,15})$/.exec(place) ?? [];
  if (node === undefined) throw invalidPosition('was not returned by a watch');
  return [node, { runId: BigInt(`0x${runId}`), number: Number(number) }];
}

function invalidPosition(problem: string): QuorateError {
  return QuorateError.invalid('position', `the position ${problem}: omit it to start a new watch`);
}

/** Binds a position to its key range. */
function rangeHash({ start, end }: KeyRange): string {
  return murmur3(Buffer.concat([start, end ?? new Uint8Array()])).toString(36);
}
