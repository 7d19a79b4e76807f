import {
  batchSizeMax,
  formatVersion,
  parseVersion,
  type Version,
  versionAfter,
} from './version.ts';
import type { ValueKind } from './versioned-value.ts';

/**
 * How far a conditional write had come when its outcome became uncertain. Whoever repeats the request
 * hands it back: it is bound to its version until it is proved that it can never take effect there.
 */
export interface Attempt {
  /** The version that it was to get. */
  readonly version: Version;
  readonly requestId: string;
  /** The hybrid clock at which the record was made. */
  readonly madeAt: bigint;
  /** See Origin. */
  readonly restsOn: bigint | undefined;
  readonly expireTimeMs: number | undefined;
  /** What an addition was to store: the number that it was made from may be gone. */
  readonly sum: { readonly kind: ValueKind; readonly number: bigint } | undefined;
  /** Set for a batched increment. The other fields then describe the whole batch. */
  readonly share?: BatchShare;
}

/** The position of an increment in its batch: the number and the total of the increments after it. */
export interface BatchShare {
  readonly laterCount: number;
  readonly laterSum: bigint;
}

/** How far a write that requires a version can have come at most, if nothing was heard of it. */
export function unheardAttempt(base: Version, requestId: string): Attempt {
  return {
    version: versionAfter(base),
    requestId,
    madeAt: base.clock,
    restsOn: undefined,
    expireTimeMs: undefined,
    sum: undefined,
  };
}

/** The attempt as text that clients keep and do not look into. */
export function formatAttempt(attempt: Attempt): string {
  const { version, requestId, madeAt, restsOn, expireTimeMs, sum, share } = attempt;
  const prefix = share ? `${share.laterCount}:${share.laterSum}:` : '';
  const sumText = sum && `${sum.kind}${sum.number}`;
  const parts = [madeAt.toString(16), restsOn?.toString(16), expireTimeMs, sumText];
  const known = parts.map((part) => (part === undefined ? '' : String(part)));
  return prefix + [formatVersion(version), ...known, requestId].join('/');
}

/** The attempt in what {@link formatAttempt} returned; `undefined` for any other text. */
export function parseAttempt(text: string): Attempt | undefined {
  const [prefix = '', count, sum = ''] = /^(\d{1,4}):(-?\d{1,19}):/.exec(text) ?? [];
  const attempt = parseWithoutShare(text.slice(prefix.length));
  if (attempt === undefined || count === undefined) return attempt;
  // A retry appends the count to the request id, which must stay valid.
  if (Number(count) >= batchSizeMax || !isRequestId(`${attempt.requestId}.${count}`))
    return undefined;
  return { ...attempt, share: { laterCount: Number(count), laterSum: BigInt(sum) } };
}

function parseWithoutShare(text: string): Attempt | undefined {
  const found =
    /^([^/]+)\/([0-9a-f]{1,16})\/([0-9a-f]{0,16})\/(\d{0,15})\/(?:(text|bytes|json)(-?\d{1,19}))?\/(.+)$/.exec(
      text,
    );
  const [, versionText = '', madeAt, restsOn, expireTimeMs, kind, number, requestId = ''] =
    found ?? [];
  const version = parseVersion(versionText);
  if (version?.number === undefined || !isRequestId(requestId)) return undefined;
  // Anybody can make such a text, with numbers that could not be stored or shown.
  if (version.number > numberMax || Number(expireTimeMs) > expireTimeMsMax) return undefined;
  return {
    version,
    requestId,
    madeAt: BigInt(`0x${madeAt}`),
    restsOn: restsOn ? BigInt(`0x${restsOn}`) : undefined,
    expireTimeMs: expireTimeMs ? Number(expireTimeMs) : undefined,
    sum: number ? { kind: kind as ValueKind, number: BigInt(number) } : undefined,
  };
}

/** JSON has no timestamps after the year 9999: one such value would end every watch in JSON. */
const expireTimeMsMax = 253_402_300_799_999;

/** No key is written that often. */
const numberMax = 2 ** 48;

/** Whether a text may name a request: 1 to 64 printable ASCII characters. */
export function isRequestId(text: string): boolean {
  return /^[!-~]{1,64}$/.test(text);
}
