/**
 * Checks a key whose value shows every change that was ever applied to it, such as a list to which
 * each update appends a unique ID. Unlike a plain sum, such a value cannot hide a doubled change
 * behind another change with an unknown outcome.
 */
import type { Call } from './history.ts';

export interface LedgerChange extends Pick<Call, 'startMs' | 'outcome'> {
  readonly id: string;
  readonly endMs: number;
}

/** The changes that a linearizable read or an acknowledged change found in the value. */
export interface LedgerView {
  readonly startMs: number;
  readonly endMs: number;
  readonly ids: readonly string[];
}

/** @returns one message per violation. */
export function brokenLedgerIn(
  changes: readonly LedgerChange[],
  views: readonly LedgerView[],
): string[] {
  const byId = new Map(changes.map((change) => [change.id, change]));
  const problems = new Set<string>();
  /** When each change was first known to be applied. */
  const knownMs = new Map<string, number>();
  for (const { id, outcome, endMs } of changes) if (outcome === 'ok') knownMs.set(id, endMs);
  for (const { ids, endMs } of views) {
    const seen = new Set<string>();
    for (const id of ids) {
      const change = byId.get(id);
      if (seen.has(id)) problems.add(`${id} took effect twice`);
      if (change === undefined || change.startMs > endMs) problems.add(`${id} was never requested`);
      if (change?.outcome === 'failed') problems.add(`${id} was reported as not applied, but was`);
      seen.add(id);
      knownMs.set(id, Math.min(endMs, knownMs.get(id) ?? endMs));
    }
  }
  let smaller: readonly string[] = [];
  for (const view of views.toSorted((left, right) => left.ids.length - right.ids.length)) {
    const ids = new Set(view.ids);
    for (const [id, ms] of knownMs) {
      if (ms < view.startMs && !ids.has(id)) problems.add(`${id} was applied, but is lost`);
    }
    const forked = smaller.find((id) => !ids.has(id));
    if (forked !== undefined) problems.add(`${forked} is missing from a value with other changes`);
    smaller = view.ids;
  }
  return [...problems];
}
