/** Tracks the version and expiry that an edit starts from, so that saving loses neither. */
import { isLinearizable } from '../src/model/consistency-level.ts';
import { isError, type KeyRequest, type Outcome } from './key-call.ts';

/** The state of a key that the user last saw. */
export interface EditBase {
  readonly key: string;
  /** `undefined` if the key was absent. */
  readonly version: string | undefined;
  /** By the browser's clock; `undefined` if the value never expires. */
  readonly expiresAtMs: number | undefined;
}

/** The TTL choice that keeps the current expiry time. */
export const keepTtl = 'keep';

/** The base after a call. Live updates do not move the base of an open editor: they are conflicts. */
export function nextBase(
  base: EditBase | undefined,
  { request, result, isUpdate }: Outcome,
  isEditing: boolean,
): EditBase | undefined {
  if (isError(result) || (isUpdate && isEditing)) return base;
  const { verb, key, ttl } = request;
  const { version, found, expireTime, clockOffsetMs = 0 } = result;
  if (verb === 'read') {
    const expiresAtMs = found && expireTime ? Date.parse(expireTime) - clockOffsetMs : undefined;
    return { key, version: found ? version : undefined, expiresAtMs };
  }
  if (verb === 'delete' || base?.key !== key) return undefined;
  const expiresAtMs = ttl === '' ? undefined : Date.now() + Number.parseFloat(ttl) * 1_000;
  return { key, version, expiresAtMs };
}

/** Adds the remaining TTL and, at the levels that support CAS, the condition to a write. */
export function asEdit(request: KeyRequest, base: EditBase | undefined): KeyRequest {
  if (request.verb !== 'write' || base?.key !== request.key) return request;
  const { version, expiresAtMs = Number.POSITIVE_INFINITY } = base;
  const remainingMs = expiresAtMs - Date.now();
  const ttl = request.ttl === keepTtl ? `${(remainingMs / 1_000).toFixed(3)}s` : request.ttl;
  if (!isLinearizable(request.level)) return { ...request, ttl };
  const isAbsent = version === undefined || remainingMs <= 0;
  return { ...request, ttl, condition: isAbsent ? { ifAbsent: true } : { ifVersion: version } };
}
