import { isLinearizable } from '../../../src/model/consistency-level.ts';
import { describeCall } from './call-lines.ts';
import { expiriesOf } from './expiry.ts';
import type { Call } from './history.ts';
import { inventionsIn, isThreshold } from './values.ts';
import { isExposedToLoss, type WeakLevelOptions } from './weak-levels.ts';

/** One replica's copy of a key after all calls and repairs have finished. */
export interface HeldCopy {
  readonly node: string;
  /** The version of the record or GC threshold; empty if the replica has neither. */
  readonly version: string;
  /** `undefined` for a tombstone or a missing record. */
  readonly text: string | undefined;
  readonly expireTimeMs?: number;
}

export interface SurvivalOptions extends WeakLevelOptions {
  /** When the replicas were inspected, on the history's clock. */
  readonly atMs: number;
}

/**
 * Checks durability and convergence. All replicas of a key must hold the same record, which a
 * client must have written. It must be at least as new as every acknowledged write and read result
 * at any level, which also rules out resurrecting deleted or expired values.
 *
 * A tombstone or expired value below another replica's GC threshold is equivalent to that
 * threshold.
 *
 * @param calls the calls of one key.
 * @returns one message per violation.
 */
export function lossesIn(
  calls: readonly Call[],
  held: readonly HeldCopy[],
  { atMs, ...loss }: SurvivalOptions,
): string[] {
  const expiries = expiriesOf(calls);
  const copies = held.map((copy) => asGet(copy, atMs, expiries));
  const gcThresholds = copies.filter(({ version }) => isThreshold(version));
  const threshold = newestOf(gcThresholds)?.version ?? '';
  const answers = copies.map((copy) =>
    copy.text === undefined && copy.version < threshold ? { ...copy, version: threshold } : copy,
  );
  const [first] = answers;
  if (first === undefined) return [];
  // Only the lost replica may have had a write at ONE, or a value that a weak read found.
  const isSure = (call: Call) =>
    isLinearizable(call.level) ||
    !isExposedToLoss(call, loss) ||
    (call.kind !== 'get' && call.level !== 'ONE');
  const known = newestOf(calls.filter((call) => call.outcome === 'ok' && isSure(call)));
  return [
    ...answers
      .filter(({ text, version }) => text !== first.text || version !== first.version)
      .map((other) => `${describe(other)}, but ${describe(first)}`),
    ...answers
      .filter(({ version }) => known !== undefined && version < known.version)
      .map((copy) => `${describe(copy)} after ${known && describeCall(known)}`),
    // Skip counters: the history does not contain the sum that an uncertain increment wrote.
    ...(calls.some(({ kind }) => kind === 'add')
      ? []
      : inventionsIn([...calls, ...copies], copies)),
  ];
}

/** Represents a copy as a get served by that replica alone. */
function asGet(copy: HeldCopy, atMs: number, expiries: ReadonlyMap<string, number>): Call {
  const { node, version, text } = copy;
  const expireTimeMs = copy.expireTimeMs ?? (text === undefined ? undefined : expiries.get(text));
  const isGone = expireTimeMs !== undefined && expireTimeMs <= atMs;
  return {
    client: node,
    key: '',
    kind: 'get',
    level: 'ONE',
    startMs: atMs,
    endMs: atMs,
    outcome: 'ok',
    text: isGone ? undefined : text,
    version,
    ...(expireTimeMs !== undefined && { expireTimeMs }),
  };
}

function newestOf(calls: readonly Call[]): Call | undefined {
  let newest: Call | undefined;
  for (const call of calls)
    if (newest === undefined || call.version > newest.version) newest = call;
  return newest;
}

function describe({ client, text, version }: Call): string {
  return `${client} holds ${text === undefined ? 'nothing' : `"${text}"`} as "${version}"`;
}
