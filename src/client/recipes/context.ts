import type { Clock } from '../../runtime/clock.ts';
import type { Random } from '../../runtime/random.ts';
import type { CallOptions, PutCondition } from '../keys/key-view.ts';
import type { Change, WatchOptions } from '../keys/range-options.ts';
import type { OpenWork } from '../routing/open-work.ts';
import type { KeyEntry, WriteOutcome } from '../transport/responses.ts';

/** What the recipes are made of: keys with conditions, time and chance. */
export interface RecipeContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly keys: ConditionalKeys;
  /** What has to stop when the client closes. */
  readonly openWork: OpenWork;
  /** Tells people which process holds a lock, such as `web-3:4711`. */
  readonly process: string;
}

/** The calls of a client that recipes make. */
export interface ConditionalKeys {
  get(key: string): Promise<unknown>;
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

/** A value that says whose it is. */
export interface HeldValue {
  readonly holder: string;
}

export function isHeldBy(holder: string, { value }: KeyEntry<unknown>): boolean {
  return (
    typeof value === 'object' && value !== null && 'holder' in value && value.holder === holder
  );
}
