/**
 * Recognizes leases: the records with which a process holds a lock, a leadership or a claim.
 *
 * A lease is a conditional put with a TTL under one of the reserved prefixes. It is recognized by its
 * content, so that any client can write one. Other records must not be included: after a
 * crash, an expired lease can delay `if_absent` and garbage collection by up to one TTL.
 */
import { asBuffer, startsWith } from '../base/bytes.ts';
import { waitersSuffix } from './queue-state.ts';
import { clockToMs } from './version.ts';
import type { VersionedValue } from './versioned-value.ts';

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

/** A lease is timed for at most this long, which bounds the delay that a crash causes. */
export const leaseMsMax = 60 * 60 * 1_000;

/**
 * The duration is stored in the low 11 bits of the record's write time: a marker bit, then an index
 * into `durationsMs`. The other five bits of the hybrid clock's counter still order the writes within
 * one millisecond.
 */
const durationBits = 0x7ffn;
const durationMarker = 0x400;
const durationsMs = [
  ...Array.from({ length: 480 }, (_, index) => 125 * (index + 1)),
  ...Array.from({ length: 354 }, (_, index) => 70_000 + 10_000 * index),
];

/** From here on the steps are too coarse, and the expiry time minus the write time refines them. */
const coarseMsMin = 60_000;
/** Added to that difference, because the write time may come from a clock that is slightly ahead. */
const estimateMarginMs = 250;

/** The duration for which replicas time a lease. */
export interface LeaseDuration {
  readonly ms: number;
  /** If not, the TTL may be longer, and the lease must also have expired by the wall clock. */
  readonly isExact: boolean;
}

/** `undefined` if the record is not a lease. */
export function leaseDurationOf(
  key: Uint8Array,
  record: VersionedValue | undefined,
): LeaseDuration | undefined {
  const { origin, value } = record ?? {};
  if (origin === undefined || value?.expireTimeMs === undefined || value.isDropped)
    return undefined;
  if (!isLeaseKey(key)) return undefined;
  if (startsWith(key, claimPrefix) && !startsWith(value.bytes, heldClaimStart)) return undefined;
  const storedMs = durationsMs[Number(origin.madeAt & durationBits) - durationMarker];
  // Earlier releases store no duration. This estimate is too short while the version clock leads.
  const estimateMs = value.expireTimeMs - clockToMs(origin.madeAt);
  const ms = durationOf(storedMs ?? 0, estimateMs);
  return { ms: Math.min(ms, leaseMsMax), isExact: storedMs !== undefined && ms < leaseMsMax };
}

/**
 * The earliest write time from `clock` on that gives a lease a duration of at least `ttlMs`. A long TTL
 * is rounded down if the record's expiry time makes up the difference, as it does unless clocks step.
 */
export function leaseWriteTime(clock: bigint, ttlMs: number, expireTimeMs = 0): bigint {
  const above = durationsMs.findIndex((ms) => ms >= Math.min(ttlMs, leaseMsMax));
  const belowMs = durationsMs[above - 1] ?? 0;
  // The write time may fall into the next millisecond.
  const estimateMs = expireTimeMs - clockToMs(clock) - 1;
  const roundsDown = belowMs >= coarseMsMin && durationOf(belowMs, estimateMs) >= ttlMs;
  return (
    clock + ((BigInt(durationMarker + (roundsDown ? above - 1 : above)) - clock) & durationBits)
  );
}

function durationOf(storedMs: number, estimateMs: number): number {
  return Math.max(storedMs, estimateMs + (storedMs >= coarseMsMin ? estimateMarginMs : 0));
}
