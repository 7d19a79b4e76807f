import { isLinearizable } from '../../../src/model/consistency-level.ts';
import type { Call } from './history.ts';

/**
 * Brute-force linearizability check for one key: tries every order, with and without each uncertain
 * write. It is slow, but simple enough to serve as the oracle for the optimized search.
 */
export function hasOrder(calls: readonly Call[]): boolean {
  const judged = calls.filter(
    ({ kind, level, outcome }) =>
      outcome !== 'failed' && (kind !== 'get' || (isLinearizable(level) && outcome === 'ok')),
  );
  return canContinue(judged, undefined);
}

/** Whether the remaining calls can follow the put `held` (`undefined` if the key is absent). */
function canContinue(left: readonly Call[], held: Call | undefined): boolean {
  const certain = left.filter(isCertain);
  if (certain.length === 0) return true;
  return left.some((next) => {
    const comesLater = certain.some(({ endMs = 0 }) => endMs < next.startMs);
    const untilMs = Math.min(...certain.map(({ endMs = 0 }) => endMs));
    if (comesLater || (next.kind === 'get' && !isRight(next, held, untilMs))) return false;
    if (next.replaced !== undefined && !isReplaced(next.replaced, held, untilMs)) return false;
    const holds = next.kind === 'get' ? held : next.kind === 'put' ? next : undefined;
    return canContinue(
      left.filter((other) => other !== next),
      holds,
    );
  });
}

function isCertain({ kind, level, outcome }: Call): boolean {
  return kind === 'get' || (isLinearizable(level) && outcome === 'ok');
}

/** Whether the condition can hold for a write that takes effect by `untilMs`. */
function isReplaced(
  replaced: { readonly text: string | undefined },
  held: Call | undefined,
  untilMs: number,
): boolean {
  if (replaced.text !== undefined) return held?.text === replaced.text;
  return held === undefined || untilMs > (held.expireTimeMs ?? Number.POSITIVE_INFINITY) - 500;
}

function isRight({ text, startMs }: Call, held: Call | undefined, untilMs: number): boolean {
  const expireTimeMs = held?.expireTimeMs ?? Number.POSITIVE_INFINITY;
  if (text === undefined) return held === undefined || untilMs > expireTimeMs - 500;
  return held?.text === text && startMs < expireTimeMs + 500;
}
