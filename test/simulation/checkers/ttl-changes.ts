import { formatVersion, parseVersion, versionWith } from '../../../src/model/version.ts';
import { describeCall } from './call-lines.ts';
import { expiryGraceMs, mayBeGone } from './expiry.ts';
import type { Call } from './history.ts';
import { backwardsIn } from './version-order.ts';

/** An applied Expire is recorded as a put of the value that it kept, and any other as a get. */
export interface TtlCall extends Call {
  readonly isExpire: boolean;
  /** When an applied Expire proposed its record. */
  readonly proposedMs?: number;
}

/**
 * Checks a key that receives gets, unconditional writes and Expire calls. An Expire repeats a value
 * under a new version, which the register checkers do not allow.
 *
 * @returns one message per violation.
 */
export function brokenTtlChangesIn(calls: readonly TtlCall[]): string[] {
  const known = calls.filter(({ outcome }) => outcome === 'ok');
  // Only an Expire reports its exact expiry time; a put's is known once a get has read it.
  const values = known.filter((call) => call.text !== undefined);
  const exact = values.filter(({ kind, isExpire }) => kind === 'get' || isExpire);
  const holders = new Map([...values, ...exact].map((call) => [call.version, call]));
  const problems = known.flatMap((call) => {
    const problem = problemOf(call, holders, exact);
    return problem === undefined ? [] : [`${describeCall(call)}: ${problem}`];
  });
  const changed = new Set(values.flatMap(({ version }) => (previousOf(version) ? version : [])));
  const possible = calls.filter(
    ({ isExpire, kind, outcome }) => isExpire && kind === 'put' && outcome !== 'failed',
  );
  if (changed.size > possible.length) problems.push('a failed Expire was applied');
  return [...problems, ...backwardsIn(calls)];
}

function problemOf(
  { version, text, endMs = 0, proposedMs }: TtlCall,
  holders: ReadonlyMap<string, TtlCall>,
  exact: readonly TtlCall[],
): string | undefined {
  const holder = holders.get(version);
  if (text === undefined) {
    const isLive = holder && exact.includes(holder) && !mayBeGone(holder.expireTimeMs, endMs);
    return isLive ? 'the value had not expired' : undefined;
  }
  if (holder?.text !== text) return 'its version holds another value';
  const base = holders.get(previousOf(version) ?? '');
  if (base === undefined) return undefined;
  if (base.text !== text) return `it overwrote ${describeCall(base)}`;
  const isRevived = (proposedMs ?? 0) > (base.expireTimeMs ?? Infinity) + expiryGraceMs;
  return isRevived ? `it revived a value that expired at ${base.expireTimeMs}` : undefined;
}

/** The version that a conditional write replaced; `undefined` for any other write. */
function previousOf(text: string): string | undefined {
  const { clock = 0n, node = '', number } = parseVersion(text) ?? {};
  return number === undefined ? undefined : formatVersion(versionWith(clock, node, number - 1));
}
