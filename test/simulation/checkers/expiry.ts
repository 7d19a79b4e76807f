import type { Call } from './history.ts';

/** Reads may disagree within this margin of the expiry time. */
export const expiryGraceMs = 500;

/**
 * Maps each expiring value of one key to its expiry time. Gets take precedence: they report the
 * stored time, whereas a put with a late or lost response gives only an estimate.
 */
export function expiriesOf(calls: readonly Call[]): ReadonlyMap<string, number> {
  const expiries = new Map<string, number>();
  for (const isGet of [false, true]) {
    for (const { kind, outcome, text, expireTimeMs } of calls) {
      if (text === undefined || expireTimeMs === undefined) continue;
      if (isGet ? kind === 'get' && outcome === 'ok' : kind === 'put') {
        expiries.set(text, expireTimeMs);
      }
    }
  }
  return expiries;
}

/** Whether a get that ended at `endMs` may treat the value as expired. */
export function mayBeGone(expireTimeMs: number | undefined, endMs: number): boolean {
  return expireTimeMs !== undefined && endMs > expireTimeMs - expiryGraceMs;
}

/** Whether a get that started at `startMs` may still return the value. */
export function mayBeThere(expireTimeMs: number | undefined, startMs: number): boolean {
  return expireTimeMs === undefined || startMs < expireTimeMs + expiryGraceMs;
}
