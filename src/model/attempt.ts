import { expireTimeMsMax } from '../base/limits.ts';
import {
  batchSizeMax,
  formatVersion,
  parseVersion,
  type Version,
  versionAfter,
} from './version.ts';
import type { ValueKind } from './versioned-value.ts';

/**
 * The proposal of a conditional write whose outcome is uncertain. The client sends it back with a
 * retry. The request stays bound to this version until the coordinator proves that it can never
 * commit there.
 */
export interface Attempt {
  /** The proposed version. */
  readonly version: Version;
  readonly requestId: string;
  /** The hybrid clock at which the record was created. */
  readonly madeAt: bigint;
  /** See `Origin.keyAbsentSince`. */
  readonly keyAbsentSince: bigint | undefined;
  readonly expireTimeMs: number | undefined;
  /** The proposed result of an increment, whose input may since have been overwritten. */
  readonly sum: { readonly kind: ValueKind; readonly number: bigint } | undefined;
  /** Set for a batched increment. The other fields then describe the whole batch. */
  readonly share?: BatchShare;
}

/** The position of an increment in its batch: the number and the total of the increments after it. */
export interface BatchShare {
  readonly laterCount: number;
  readonly laterSum: bigint;
}

/** The attempt to assume for a compare-and-set on `base` that received no response. */
export function assumedAttempt(base: Version, requestId: string): Attempt {
  return {
    version: versionAfter(base),
    requestId,
    madeAt: base.clock,
    keyAbsentSince: undefined,
    expireTimeMs: undefined,
    sum: undefined,
  };
}

/** Encodes an attempt as text that is opaque to clients. */
export function formatAttempt(attempt: Attempt): string {
  const { version, requestId, madeAt, keyAbsentSince, expireTimeMs, sum, share } = attempt;
  const prefix = share ? `${share.laterCount}:${share.laterSum}:` : '';
  const sumText = sum && `${sum.kind}${sum.number}`;
  const parts = [madeAt.toString(16), keyAbsentSince?.toString(16), expireTimeMs, sumText];
  const known = parts.map((part) => (part === undefined ? '' : String(part)));
  return prefix + [formatVersion(version), ...known, requestId].join('/');
}

/** Decodes the output of {@link formatAttempt}; `undefined` if the text is malformed. */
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
  const [, versionText = '', madeAt, keyAbsentSince, expireTimeMs, kind, number, requestId = ''] =
    found ?? [];
  const version = parseVersion(versionText);
  if (version?.number === undefined || !isRequestId(requestId)) return undefined;
  // The text is client input, so reject numbers that cannot be stored or serialized.
  if (version.number > numberMax || Number(expireTimeMs) > expireTimeMsMax) return undefined;
  return {
    version,
    requestId,
    madeAt: BigInt(`0x${madeAt}`),
    keyAbsentSince: keyAbsentSince ? BigInt(`0x${keyAbsentSince}`) : undefined,
    expireTimeMs: expireTimeMs ? Number(expireTimeMs) : undefined,
    sum: number ? { kind: kind as ValueKind, number: BigInt(number) } : undefined,
  };
}

/** No key is written that often. */
const numberMax = 2 ** 48;

/** Whether a text is a valid request id: 1 to 64 printable ASCII characters. */
export function isRequestId(text: string): boolean {
  return /^[!-~]{1,64}$/.test(text);
}
