import { describeCall } from './call-lines.ts';
import { expiriesOf, expiryGraceMs, mayBeGone, mayBeThere } from './expiry.ts';
import type { Call } from './history.ts';

/**
 * Checks that no get, at any level, returns data that was never written.
 *
 * A returned value must be unexpired and come from a put that did not fail and started before the
 * get ended. A returned version must belong to one write and always carry the same value. It may
 * read as absent only if it is a GC threshold, a tombstone or an expired value. An absence without
 * a version may be stale, but that is left to the version order check.
 *
 * @param calls all calls of one key.
 * @param judged the subset to check.
 * @returns one message per violation.
 */
export function inventionsIn(calls: readonly Call[], judged: readonly Call[] = calls): string[] {
  const values = new Values(calls);
  return judged
    .filter(({ outcome }) => outcome === 'ok')
    .flatMap((call) =>
      values.problemsOf(call).map((problem) => `${describeCall(call)}: ${problem}`),
    );
}

class Values {
  readonly #puts = new Map<string, Call>();
  readonly #expiries: ReadonlyMap<string, number>;
  /** The write that was acknowledged with each version. */
  readonly #writes = new Map<string, Call>();
  /** The value read or written under each version. */
  readonly #texts = new Map<string, string>();
  readonly #versions = new Map<string, string>();
  /** The earliest start of a delete whose version is unknown. */
  readonly #untoldDeleteMs: number;

  constructor(calls: readonly Call[]) {
    this.#expiries = expiriesOf(calls);
    let untoldDeleteMs = Number.POSITIVE_INFINITY;
    for (const call of calls) {
      const { kind, outcome, text, version, startMs } = call;
      if (kind === 'put' && text !== undefined) this.#puts.set(text, call);
      const isUntold = outcome !== 'failed' && version === '';
      if (kind === 'delete' && isUntold) untoldDeleteMs = Math.min(untoldDeleteMs, startMs);
      if (outcome !== 'ok' || version === '') continue;
      if (kind !== 'get' && !this.#writes.has(version)) this.#writes.set(version, call);
      if (text === undefined) continue;
      if (!this.#texts.has(version)) this.#texts.set(version, text);
      if (!this.#versions.has(text)) this.#versions.set(text, version);
    }
    this.#untoldDeleteMs = untoldDeleteMs;
  }

  problemsOf(call: Call): string[] {
    const { kind, text } = call;
    if (kind !== 'get') return this.#problemsOfVersion(call);
    if (text === undefined) return this.#problemsOfAbsence(call);
    return [...this.#problemsOfText(call, text), ...this.#problemsOfVersion(call)];
  }

  #problemsOfText({ startMs, endMs = startMs, expireTimeMs }: Call, text: string): string[] {
    const put = this.#puts.get(text);
    if (put === undefined) return ['nobody wrote that'];
    if (put.outcome === 'failed') return ['its put failed'];
    const problems: string[] = [];
    if (put.startMs > endMs) problems.push('its put began later');
    const expiryMs = this.#expiries.get(text);
    if (!mayBeThere(expiryMs, startMs)) problems.push(`it expired at ${expiryMs}`);
    if (expireTimeMs !== undefined && expiryMs !== undefined) {
      const isOther = Math.abs(expireTimeMs - expiryMs) > expiryGraceMs;
      if (put.expireTimeMs === undefined) problems.push('its put gave it no time to expire');
      else if (isOther) problems.push(`another call says that it expires at ${expiryMs}`);
    }
    return problems;
  }

  #problemsOfVersion(call: Call): string[] {
    const { version, text, kind } = call;
    if (version === '') return [];
    if (isThreshold(version)) return ['the version of a threshold holds nothing'];
    const problems: string[] = [];
    const write = this.#writes.get(version);
    if (kind !== 'get' && write !== call) problems.push(`the version of ${describe(write)}`);
    const other = this.#texts.get(version);
    if (other !== undefined && other !== text) problems.push(`its version holds "${other}"`);
    else if (kind === 'get' && write?.kind === 'delete')
      problems.push('its version is of a delete');
    const first = text === undefined ? version : this.#versions.get(text);
    if (first !== version) problems.push(`its version was ${first} before`);
    return problems;
  }

  #problemsOfAbsence({ version, startMs, endMs = startMs }: Call): string[] {
    if (version === '' || isThreshold(version)) return [];
    const text = this.#texts.get(version);
    if (text !== undefined) {
      const isGone = mayBeGone(this.#expiries.get(text), endMs);
      return isGone ? [] : [`its version holds "${text}"`];
    }
    const write = this.#writes.get(version);
    if (write !== undefined) return write.startMs > endMs ? ['its delete began later'] : [];
    const isExplained = this.#untoldDeleteMs <= endMs || this.#mayBeUntoldPut(endMs);
    return isExplained ? [] : ['nobody deleted it'];
  }

  /** Whether a put with an unknown version may have expired by `endMs`. */
  #mayBeUntoldPut(endMs: number): boolean {
    return [...this.#puts.values()].some(
      ({ text = '', startMs, outcome }) =>
        outcome !== 'failed' &&
        !this.#versions.has(text) &&
        startMs <= endMs &&
        mayBeGone(this.#expiries.get(text), endMs),
    );
  }
}

/** Whether a version denotes a GC threshold rather than a write. */
export function isThreshold(version: string): boolean {
  return version.endsWith('-!');
}

function describe(call: Call | undefined): string {
  return call === undefined ? 'nobody' : describeCall(call);
}
