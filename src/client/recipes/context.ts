import type { Clock } from '../../runtime/clock.ts';
import type { Random } from '../../runtime/random.ts';
import type { CallOptions, PutCondition } from '../keys/key-view.ts';
import type { Change, WatchOptions } from '../keys/range-options.ts';
import type { OpenWork } from '../routing/open-work.ts';
import type { KeyEntry, WriteOutcome } from '../transport/responses.ts';

/** Dependencies shared by a client's recipes: `lock`, `lead`, `claim` and `runOnce`. */
export interface RecipeContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly keys: ConditionalKeys;
  /** Running recipes, which the client stops when it closes. */
  readonly openWork: OpenWork;
  /** Identifies this process to operators, as `hostname:pid`. */
  readonly process: string;
}

/** The client methods that recipes use. */
export interface ConditionalKeys {
  getEntry(key: string): Promise<KeyEntry<unknown>>;
  put(
    key: string,
    value: unknown,
    options: CallOptions & PutCondition & { readonly ttlMs: number },
  ): Promise<WriteOutcome<unknown>>;
  delete(
    key: string,
    options: CallOptions & { readonly ifVersion: string },
  ): Promise<WriteOutcome<unknown>>;
  watch(
    range: { readonly key: string; readonly includeCurrent: true },
    options: WatchOptions,
  ): AsyncIterable<Pick<Change<unknown>, 'type'>>;
}

/** The stored value of a lease. */
export interface HeldValue {
  readonly holder: string;
}

export function isHeldBy(holder: string, { value }: KeyEntry<unknown>): boolean {
  return (
    typeof value === 'object' && value !== null && 'holder' in value && value.holder === holder
  );
}
