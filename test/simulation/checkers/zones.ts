import { mayBeGone } from './expiry.ts';
import type { Register } from './register-search.ts';
import type { Step } from './steps.ts';

/**
 * A fast precheck using the zones of Gibbons and Korach ("Testing shared memories", 1997). Values
 * are unique, so the register holds each one continuously from its put to its last read: at least
 * from the earliest end of those steps to their latest start. Within that zone, no step can write
 * or read another value, or find the key absent.
 *
 * The full search also finds these violations, but is slow when many steps overlap. Only the full
 * search checks whether deletes or the initial state explain an absence.
 *
 * @returns whether any zone is violated.
 */
export function hasTornZone(register: Register): boolean {
  const { steps, expiries } = register;
  const zones = zonesOf(register);
  if (zones === undefined) return true;
  const held = zones.filter(({ heldMs, untilMs }) => heldMs < untilMs);
  const others = zones.filter(({ heldMs, untilMs }) => heldMs >= untilMs);
  held.sort((left, right) => left.heldMs - right.heldMs);
  const isOverlapping = held.some(({ heldMs }, index) => {
    const before = held[index - 1];
    return before !== undefined && heldMs < before.untilMs;
  });
  const isInside = (zone: Zone | undefined, startMs: number, endMs: number) =>
    zone !== undefined && zone.heldMs < startMs && endMs < zone.untilMs;
  const isTornBy = ({ startMs, endMs, isWrite }: Step) => {
    const zone = lastBefore(held, startMs);
    if (!isInside(zone, startMs, endMs)) return false;
    return isWrite || !mayBeGone(expiries.get(zone?.text ?? ''), endMs);
  };
  return (
    isOverlapping ||
    others.some(({ heldMs, untilMs }) => isInside(lastBefore(held, untilMs), untilMs, heldMs)) ||
    steps.some((step) => step.text === undefined && isTornBy(step))
  );
}

interface Zone {
  readonly text: string;
  /** The earliest end of a step with this value. */
  heldMs: number;
  /** The latest start of a step with this value. */
  untilMs: number;
}

/** The zone of each value, or `undefined` if a value was read before it was written. */
function zonesOf({ steps, uncertain }: Register): Zone[] | undefined {
  const zones = new Map<string, Zone>();
  const writes = steps.filter(({ isWrite }) => isWrite);
  for (const { text, startMs } of [...writes, ...uncertain]) {
    if (text === undefined) continue;
    zones.set(text, { text, heldMs: Number.POSITIVE_INFINITY, untilMs: startMs });
  }
  const putsMs = new Map([...zones].map(([text, { untilMs }]) => [text, untilMs] as const));
  for (const { text, startMs, endMs } of steps) {
    if (text === undefined) continue;
    const zone = zones.get(text);
    if (zone === undefined || endMs < (putsMs.get(text) ?? 0)) return undefined;
    zone.heldMs = Math.min(zone.heldMs, endMs);
    zone.untilMs = Math.max(zone.untilMs, startMs);
  }
  return [...zones.values()];
}

/** The last zone that starts before `timeMs`. */
function lastBefore(zones: readonly Zone[], timeMs: number): Zone | undefined {
  let low = 0;
  let high = zones.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((zones[middle]?.heldMs ?? timeMs) < timeMs) low = middle + 1;
    else high = middle;
  }
  return zones[low - 1];
}
