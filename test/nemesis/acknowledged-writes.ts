import { isLinearizable } from '../../src/model/consistency-level.ts';
import type { Call } from '../simulation/checkers/history.ts';

/** One version of a key. `text` is `undefined` for a tombstone. */
export type KeyState = Pick<Call, 'version' | 'text'>;

/** Tracks the newest write of each key that a quorum has acknowledged in growing histories. */
export class AcknowledgedWrites {
  /** Each history with the number of its calls that have been read. */
  readonly #cursors: Map<readonly Call[], number>;
  readonly #newest = new Map<string, KeyState>();

  constructor(histories: readonly (readonly Call[])[]) {
    this.#cursors = new Map(histories.map((calls) => [calls, 0]));
  }

  /** The newest acknowledged write of each key at this moment. */
  now(): ReadonlyMap<string, KeyState> {
    for (const [calls, cursor] of this.#cursors) {
      for (const call of calls.slice(cursor)) {
        const { key, kind, outcome, level, version } = call;
        if (kind === 'get' || outcome !== 'ok' || !isLinearizable(level)) continue;
        if (version > (this.#newest.get(key)?.version ?? '')) this.#newest.set(key, call);
      }
      this.#cursors.set(calls, calls.length);
    }
    return new Map(this.#newest);
  }

  /**
   * The further writes that a backup of one instant must have, if it began after the last {@link now}:
   * those that were acknowledged before any of its puts began.
   */
  impliedBy(backup: ReadonlyMap<string, KeyState>): ReadonlyMap<string, KeyState> {
    const recent = [...this.#cursors].flatMap(([calls, cursor]) => calls.slice(cursor));
    const lastStartMs = recent
      .filter(({ key, kind, text, version }) => {
        const found = backup.get(key);
        return kind === 'put' && found?.version === version && found.text === text;
      })
      .reduce((latestMs, { startMs }) => Math.max(latestMs, startMs), Number.NEGATIVE_INFINITY);
    const earlier = recent.filter(({ endMs }) => endMs !== undefined && endMs < lastStartMs);
    return new AcknowledgedWrites([earlier]).now();
  }
}

/** One message for each acknowledged write that a backup neither contains nor supersedes. */
export function omissionsIn(
  backup: ReadonlyMap<string, KeyState>,
  acknowledged: ReadonlyMap<string, KeyState>,
): string[] {
  const describe = ({ text, version }: KeyState) => `${text ?? 'a tombstone'} at ${version}`;
  return [...acknowledged].flatMap(([key, write]) => {
    const found = backup.get(key);
    if (found === undefined) return `key ${key}: ${describe(write)} is missing`;
    const isSame = found.version === write.version && found.text === write.text;
    if (isSame || found.version > write.version) return [];
    return `key ${key}: ${describe(found)} instead of ${describe(write)}`;
  });
}
