import { formatVersion, parseVersion, versionWith } from '../../../src/model/version.ts';
import { describeCall } from './call-lines.ts';
import { expiriesOf, mayBeGone } from './expiry.ts';
import type { Call } from './history.ts';

/**
 * Fast version-based check of conditional writes. Each must have the immediate successor of the
 * version it replaced, and no call may have seen a different value under that base version.
 * Together with the version order check, this rules out an intervening write.
 *
 * @returns one message per invalid conditional write among the calls of one key.
 */
export function brokenConditionsIn(calls: readonly Call[]): string[] {
  const expiries = expiriesOf(calls);
  const holders = new Map<string, Call>();
  for (const call of calls) {
    const isTold = call.outcome === 'ok' && call.version !== '';
    const known = holders.get(call.version);
    if (isTold && (known === undefined || known.text === undefined)) {
      holders.set(call.version, call);
    }
  }
  return calls.flatMap((call) => {
    const { replaced, outcome, endMs = 0 } = call;
    const version = parseVersion(call.version);
    if (replaced === undefined || outcome !== 'ok' || version === undefined) return [];
    const { clock, node, number } = version;
    if (number === undefined) return [`${describeCall(call)}: a version after nothing`];
    const base = holders.get(formatVersion(versionWith(clock, node, number - 1)));
    const held = base?.text;
    const isRight =
      replaced.text === undefined
        ? held === undefined || mayBeGone(expiries.get(held), endMs)
        : base === undefined || held === undefined || held === replaced.text;
    return isRight ? [] : [`${describeCall(call)} instead of ${base && describeCall(base)}`];
  });
}
