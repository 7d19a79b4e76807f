import { asBuffer } from '../base/bytes.ts';
import { clockToMs } from './version.ts';
import type { VersionedValue } from './versioned-value.ts';

/**
 * Recognizes leases: the records with which a process holds a lock, a leadership or a claim.
 *
 * A lease is a conditional put with a TTL under one of the reserved prefixes. It is recognized by its
 * content because 0.1.0 and 0.2.0 clients send no flag. Other records must not be included: after a
 * restart, an expired lease delays `if_absent` and garbage collection by up to one TTL.
 */

/** Forms the key of a lock's wait queue. As a suffix, it is covered by any role that grants the lock. */
export const waitersSuffix = '#quorate-waiters';

const claimPrefix = Buffer.from('claim:');
export const leasePrefixes: readonly Uint8Array[] = [
  Buffer.from('lock:'),
  Buffer.from('lead:'),
  claimPrefix,
];
/** A finished claim stores its result, which starts differently. */
const heldClaimStart = Buffer.from('{"holder":');

export function isLeaseKey(key: Uint8Array): boolean {
  if (!leasePrefixes.some((prefix) => startsWith(key, prefix))) return false;
  return !asBuffer(key).toString('latin1').endsWith(waitersSuffix);
}

/** The duration of a lease; `undefined` if the record is not one. */
export function leaseMsOf(key: Uint8Array, record: VersionedValue | undefined): number | undefined {
  const { origin, value } = record ?? {};
  if (origin === undefined || value?.expireTimeMs === undefined || value.isDropped)
    return undefined;
  if (!isLeaseKey(key)) return undefined;
  if (startsWith(key, claimPrefix) && !startsWith(value.bytes, heldClaimStart)) return undefined;
  // Earlier releases store no duration. The estimate is too short while the version clock leads.
  return origin.leaseMs ?? Math.max(0, value.expireTimeMs - clockToMs(origin.madeAt));
}

/** Adds the duration to the record of a conditional put, if that record is a lease. */
export function withLeaseMs(
  key: Uint8Array,
  record: VersionedValue,
  leaseMs: number,
): VersionedValue {
  if (record.origin === undefined || leaseMsOf(key, record) === undefined) return record;
  return { ...record, origin: { ...record.origin, leaseMs: Math.ceil(leaseMs) } };
}

function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  for (let at = 0; at < prefix.length; at++) if (bytes[at] !== prefix[at]) return false;
  return true;
}
