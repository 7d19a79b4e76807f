/**
 * Tracks the other process, or peer, that registers the same key during a reload.
 *
 * The key holds only the application's value, so a peer is recognized by the TTL of its writes: that
 * of this registration, or of the previous foreign write. The entry that the first write replaces
 * proves nothing, because its process may have crashed. Any other write counts as manual, and the
 * next renewal overwrites it.
 *
 * Both processes keep renewing, which tells each that the other is alive and keeps the key present
 * if either crashes. The older process renews with the newer one's value. The first to close does
 * not delete the key, but hands it over: it stores the peer's value with a shorter TTL.
 *
 * After an outage, two of three processes can both take the older role, and would then copy the value of
 * a crashed third one from each other forever. No process copies while it sees a third one writing.
 */

import { isDeepStrictEqual } from 'node:util';
import type { StoredEntry } from '../../locks/context.ts';
import { parseVersion } from '../../model/version.ts';
import type { Clock } from '../../runtime/clock.ts';

/** The value and TTL of a write. */
export interface RegistrationWrite {
  readonly value: unknown;
  readonly ttlMs: number;
}

/** The part of its TTL within which a live peer renews, with a margin for retries. */
const graceFraction = 0.6;
/** How far clock skew and latency may move an observed TTL, as a part of the expected TTL. */
const ttlTolerance = 0.15;
/** The part of its TTL within which a live peer renews without retries. */
const proofFraction = 0.4;
/** How long closing may wait for that renewal. Fits in the grace period of a closing client. */
const proofMsMax = 4_000;
/** How many renewals in a row must find several foreign writes. One may do so with a single peer. */
const crowdedRenewalsMin = 2;

/** Decides what a registration writes, from the entries that its conditional writes find. */
export class RegistrationOverlap {
  readonly #clock: Clock;
  readonly #own: RegistrationWrite;
  /** The latest write of another process, unless it was a handover. */
  #foreign: StoredEntry | undefined;
  /** When the author of an unrecognized write would renew it. */
  #proofAtMs = Number.NaN;
  #peer: RegistrationWrite | undefined;
  /** Whether the latest write of another process was the peer's renewal. */
  #isPeerRenewing = false;
  /** When the overlap ends, unless the peer writes again. */
  #endsAtMs = Number.NEGATIVE_INFINITY;
  #isOlder = false;
  /** The consecutive timely renewals that have found several foreign writes. */
  #crowdedRenewals = 0;
  #writtenAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, own: RegistrationWrite) {
    this.#clock = clock;
    this.#own = own;
  }

  /** The peer's latest write, while the peer seems to be alive. */
  get peer(): RegistrationWrite | undefined {
    return this.#isPeerRenewing && this.#clock.monotonicMs() < this.#endsAtMs
      ? this.#peer
      : undefined;
  }

  /** The write that renews the key. */
  get renewal(): RegistrationWrite {
    const { peer } = this;
    const copies = this.#isOlder && this.#crowdedRenewals < crowdedRenewalsMin;
    return peer !== undefined && copies ? { ...this.#own, value: peer.value } : this.#own;
  }

  /** The write that leaves the key to the peer; `undefined` if there is no peer. */
  get handover(): RegistrationWrite | undefined {
    const { peer } = this;
    return peer && { ...peer, ttlMs: this.#graceMs(peer) };
  }

  /** The time until a possible peer must have renewed; `undefined` if that is not worth waiting for. */
  get proofInMs(): number | undefined {
    const inMs = this.#proofAtMs - this.#clock.monotonicMs();
    return inMs > 0 && inMs <= proofMsMax ? inMs : undefined;
  }

  /** Whether a closing peer has left an entry to this registration. */
  isHandover(entry: StoredEntry): boolean {
    const values = [this.#own.value, this.#peer?.value];
    return (
      hasTtl(entry, this.#own.ttlMs * graceFraction) &&
      values.some((value) => isDeepStrictEqual(entry.value, value))
    );
  }

  /**
   * Records an entry that another process has written.
   *
   * @param isFirstWrite whether the entry precedes this registration.
   */
  observe(entry: StoredEntry, isFirstWrite: boolean): void {
    const nowMs = this.#clock.monotonicMs();
    const isHandover = !isFirstWrite && this.isHandover(entry);
    const hasOwnTtl = hasTtl(entry, this.#own.ttlMs);
    const isRenewal = !isHandover && (hasOwnTtl || renews(entry, this.#foreign));
    // A predecessor's entry may be a handover, whose TTL is shorter than that of its process.
    const mayBeHandover = hasTtl(entry, this.#own.ttlMs * graceFraction);
    const ttlMs = mayBeHandover ? this.#own.ttlMs : ttlOf(entry);
    this.#isPeerRenewing = isRenewal && !isFirstWrite;
    this.#foreign = isHandover ? undefined : entry;
    this.#proofAtMs =
      this.#isPeerRenewing || isHandover ? Number.NaN : nowMs + ttlMs * proofFraction;
    if (isHandover) this.#endsAtMs = nowMs;
    if (!isRenewal && !(isFirstWrite && ttlMs > 0)) return;
    this.#peer = { value: entry.value, ttlMs: ttlOf(entry) };
    // Roles last for the whole overlap. If both processes copied values, a manual write would stay.
    if (nowMs >= this.#endsAtMs) this.#isOlder = !isFirstWrite;
    this.#isOlder &&= hasOwnTtl && !isDeepStrictEqual(entry.value, this.#own.value);
    this.#endsAtMs = nowMs + this.#graceMs(this.#peer);
  }

  /** Records a write of this registration. `previousVersion` is empty for the first. */
  observeOwn(previousVersion: string, version: string): void {
    const nowMs = this.#clock.monotonicMs();
    const isTimely = nowMs - this.#writtenAtMs < this.#graceMs(this.#own);
    this.#writtenAtMs = nowMs;
    // The writes during a stall or an outage say nothing about the number of processes.
    if (!isTimely) return;
    const foreignWrites = numberOf(version) - numberOf(previousVersion) - 1;
    this.#crowdedRenewals = foreignWrites > 1 ? this.#crowdedRenewals + 1 : 0;
  }

  /** Bounded, because repeated manual writes with a long TTL may have been mistaken for a peer. */
  #graceMs(peer: RegistrationWrite): number {
    return Math.min(peer.ttlMs * graceFraction, this.#own.ttlMs);
  }
}

/** The TTL with which a registration may have written an entry; NaN if none can have written it. */
function ttlOf({ value, version, writeTimeMs, expireTimeMs }: StoredEntry): number {
  // Registrations write only conditionally, and only such writes have a number in their version.
  const isManual = parseVersion(version)?.number === undefined;
  return value === undefined || isManual ? Number.NaN : Number(expireTimeMs) - Number(writeTimeMs);
}

/** Each conditional write of a key has the next number in its version. */
function numberOf(version: string): number {
  return parseVersion(version)?.number ?? Number.NaN;
}

/** Whether an entry has the TTL of an earlier one, and follows it no sooner than a renewal would. */
function renews(entry: StoredEntry, earlier: StoredEntry | undefined): boolean {
  if (earlier === undefined || !hasTtl(entry, ttlOf(earlier))) return false;
  return Number(entry.writeTimeMs) - Number(earlier.writeTimeMs) >= ttlOf(earlier) / 4;
}

function hasTtl(entry: StoredEntry, ttlMs: number): boolean {
  return Math.abs(ttlOf(entry) - ttlMs) < ttlMs * ttlTolerance;
}
