import type { ClockReading } from '../../model/clock-reading.ts';

/**
 * Compares this node's wall clock with its peers' clocks, using ping samples. Pure: callers pass
 * the time in.
 *
 * A clock is trusted when a majority of the nodes, including this one, agrees with it. A sample
 * locates the peer's clock only to within half the round trip, so a peer disagrees only if the
 * whole interval exceeds the skew limit. A step of the local clock invalidates every sample.
 *
 * While most nodes are down, requests may also rely on a clock that one peer confirms and none
 * disputes. For a node that starts alone, a confirmation from its previous run can replace that peer.
 */

/** Maximum tolerated clock skew. */
export const clockSkewMsMax = 250;
/** A slower sample can prove that clocks disagree, but not that they agree. */
const sampleRoundTripMsMax = 600;
/** A change of this size between wall and monotonic time is a step rather than a slew. */
const clockStepMsMin = 50;
/** Uncertainty that a sample gains per millisecond of age. */
const sampleAgingRate = 0.01;
/** Time after a start or step within which every reachable peer has answered a ping. */
const samplingMs = 1_500;

const clocksForMedianMin = 3;

/**
 * - `apart`: the local clock is beyond the skew limit from the median of at least three clocks, itself
 *   included. Blocks all writes.
 * - `uncompared`: too few peers confirm the clock. Blocks last-write-wins writes (ONE, TWO, THREE).
 * - `agrees`: does not itself block writes. Quorum writes still fail if `isAheadOfAll`, and TTLs need
 *   `isTrusted`.
 */
export type ClockVerdict = 'agrees' | 'uncompared' | 'apart';

interface Sample {
  readonly aheadMs: number;
  readonly uncertaintyMs: number;
  readonly takenAtMs: number;
  readonly isLive: boolean;
}

interface Assessment {
  readonly isApart: boolean;
  readonly hasMajority: boolean;
  /** Whether any peer's last sample disagrees. */
  readonly isDisputed: boolean;
  /** Whether enough reachable nodes agree to form a quorum of one key's replicas. */
  readonly hasReplicaQuorum: boolean;
}

export class ClockMonitor {
  #nodeCount: number;
  #replicaCount: number;
  /** The best recent sample of each peer since the last local step. */
  readonly #samples = new Map<string, Sample>();
  #hasStepped = false;
  #stepBaseMs: number;
  #samplingSinceMs: number;
  #trustedAloneUntilMs = Number.NEGATIVE_INFINITY;
  #assessment: Assessment | undefined;

  /** @param otherNodes number of other nodes in the ring. */
  constructor(start: ClockReading, otherNodes: number) {
    this.#stepBaseMs = baseMs(start);
    this.#samplingSinceMs = start.monotonicMs;
    this.#nodeCount = otherNodes + 1;
    this.#replicaCount = this.#nodeCount;
  }

  /** Updates the ring's nodes, including this one. Removed nodes no longer count. */
  followRing(nodes: readonly string[], replicaCount: number): void {
    this.#nodeCount = nodes.length;
    this.#replicaCount = replicaCount;
    for (const node of this.#samples.keys()) if (!nodes.includes(node)) this.#samples.delete(node);
    this.#assessment = undefined;
  }

  /** Accepts an earlier confirmation until a monotonic time, a step or a disagreeing sample. */
  trustAloneUntil(monotonicMs: number): void {
    this.#trustedAloneUntilMs = monotonicMs;
  }

  /**
   * Records a peer's wall time, read between `sent` and `received`.
   *
   * @returns whether the sample is usable.
   */
  addSample(
    node: string,
    otherRealtimeMs: number,
    sent: ClockReading,
    received: ClockReading,
  ): boolean {
    const roundTripMs = received.monotonicMs - sent.monotonicMs;
    const sample: Sample = {
      aheadMs: otherRealtimeMs - (sent.realtimeMs + roundTripMs / 2),
      uncertaintyMs: roundTripMs / 2,
      takenAtMs: received.monotonicMs,
      isLive: true,
    };
    if (roundTripMs > sampleRoundTripMsMax && isNear(sample, 0)) return false;
    if (isStepBetween(sent, received)) return false;
    this.#noticeStep(received);
    this.#stepBaseMs = baseMs(received);
    if (!isNear(sample, 0)) this.#trustedAloneUntilMs = Number.NEGATIVE_INFINITY;
    const previous = this.#samples.get(node);
    if (previous?.isLive && isMorePrecise(previous, sample)) return true;
    this.#samples.set(node, sample);
    this.#assessment = undefined;
    return true;
  }

  /** Marks a peer unreachable. Its last sample still counts for or against the local clock. */
  forget(node: string): void {
    const sample = this.#samples.get(node);
    if (sample !== undefined) this.#samples.set(node, { ...sample, isLive: false });
    this.#assessment = undefined;
  }

  /** How far a live peer's clock is ahead of the local one; `undefined` if unknown. */
  aheadMs(node: string): number | undefined {
    const sample = this.#samples.get(node);
    return sample?.isLive ? sample.aheadMs : undefined;
  }

  verdict(now: ClockReading): ClockVerdict {
    const { isApart, hasMajority } = this.#assess(now);
    if (isApart) return 'apart';
    // Two nodes have no majority to decide which clock is wrong, so skew only blocks expiry.
    const isComparedPair = this.#nodeCount === 2 && this.#samples.size === 1;
    if (hasMajority || isComparedPair) return 'agrees';
    return this.isConfirmedByLivePeer(now) || this.#isTrustedWithoutQuorum(now)
      ? 'agrees'
      : 'uncompared';
  }

  /** Whether a majority of all nodes confirms the clock, as garbage collection requires. */
  isConfirmedByMajority(now: ClockReading): boolean {
    const { isApart, hasMajority } = this.#assess(now);
    return hasMajority && !isApart;
  }

  /**
   * Whether a quorum confirms the clock. A key can have a quorum while most nodes are down, so a
   * majority of the reachable nodes suffices if it is as large as a replica quorum.
   */
  isConfirmedByQuorum(now: ClockReading): boolean {
    const { isApart, hasMajority, hasReplicaQuorum } = this.#assess(now);
    return !isApart && (hasMajority || (hasReplicaQuorum && !this.#isSampling(now)));
  }

  /** Whether requests may set and evaluate TTLs. */
  isTrusted(now: ClockReading): boolean {
    return this.isConfirmedByQuorum(now) || this.#isTrustedWithoutQuorum(now);
  }

  /** Whether the clock is trusted, and a reachable peer still agrees with it. */
  isConfirmedByLivePeer(now: ClockReading): boolean {
    const agrees = (sample: Sample) => sample.isLive && isNear(sample, 0);
    return this.isTrusted(now) && [...this.#samples.values()].some(agrees);
  }

  isDisputed(now: ClockReading): boolean {
    return this.#assess(now).isDisputed;
  }

  /** Whether a peer or the previous run confirms the clock, and no peer has disagreed so far. */
  isUnopposed(now: ClockReading): boolean {
    if (this.isDisputed(now)) return false;
    const isInherited = !this.#hasStepped && now.monotonicMs < this.#trustedAloneUntilMs;
    return this.#samples.size > 0 || isInherited;
  }

  /** Whether the clock may be so far ahead that a ballot made from it would block later ones. */
  mayBeFarAhead(now: ClockReading): boolean {
    if (this.isTrusted(now)) return false;
    const isResampling = this.#hasStepped && this.#isSampling(now);
    return isResampling || this.aheadOfOthersMs() > 2 * clockSkewMsMax;
  }

  /** How far the local clock is ahead of the peers' median; negative if behind. */
  aheadOfOthersMs(): number {
    return -median([...this.#samples.values()].map(({ aheadMs }) => aheadMs));
  }

  /** Whether the clock leads every live peer by more than the limit, which blocks quorum writes. */
  isAheadOfAll(): boolean {
    const live = [...this.#samples.values()].filter(({ isLive }) => isLive);
    return live.length > 0 && live.every((sample) => provenAheadMs(sample) < -clockSkewMsMax);
  }

  /** Whether the only live peer disagrees, so that either clock may be the wrong one. */
  isAlarming(): boolean {
    const live = [...this.#samples.values()].filter(({ isLive }) => isLive);
    return live.length === 1 && countNear(live, 0) === 0;
  }

  #isTrustedWithoutQuorum(now: ClockReading): boolean {
    return this.isUnopposed(now) && !this.#isSampling(now);
  }

  #isSampling(now: ClockReading): boolean {
    return now.monotonicMs - this.#samplingSinceMs < samplingMs;
  }

  #noticeStep(now: ClockReading): void {
    if (Math.abs(baseMs(now) - this.#stepBaseMs) < clockStepMsMin) return;
    this.#stepBaseMs = baseMs(now);
    this.#samplingSinceMs = now.monotonicMs;
    this.#hasStepped = true;
    this.#samples.clear();
    this.#assessment = undefined;
  }

  #assess(now: ClockReading): Assessment {
    this.#noticeStep(now);
    if (this.#assessment !== undefined) return this.#assessment;
    const all = [localSample, ...this.#samples.values()];
    const live = all.filter(({ isLive }) => isLive);
    // A wrong clock does not become right because its peers are unreachable.
    const compared = live.length >= clocksForMedianMin ? live : all;
    const medianMs =
      compared.length >= clocksForMedianMin ? median(compared.map(provenAheadMs)) : 0;
    const isMajorityNear = (aheadMs: number) => countNear(all, aheadMs) > this.#nodeCount / 2;
    this.#assessment = {
      isApart: Math.abs(medianMs) > clockSkewMsMax,
      hasMajority: isMajorityNear(0) || isMajorityNear(medianMs),
      isDisputed: countNear(all, 0) < all.length,
      hasReplicaQuorum: countNear(live, 0) > Math.max(this.#replicaCount, live.length) / 2,
    };
    return this.#assessment;
  }
}

const localSample: Sample = { aheadMs: 0, uncertaintyMs: 0, takenAtMs: 0, isLive: true };

/** Whether the wall clock was stepped between two readings. */
export function isStepBetween(earlier: ClockReading, later: ClockReading): boolean {
  return Math.abs(baseMs(later) - baseMs(earlier)) >= clockStepMsMin;
}

function baseMs({ realtimeMs, monotonicMs }: ClockReading): number {
  return realtimeMs - monotonicMs;
}

/** The offset closest to zero that is consistent with the sample. */
function provenAheadMs({ aheadMs, uncertaintyMs }: Sample): number {
  return Math.sign(aheadMs) * Math.max(0, Math.abs(aheadMs) - uncertaintyMs);
}

function isNear(sample: Sample, aheadMs: number): boolean {
  return Math.abs(sample.aheadMs - aheadMs) - sample.uncertaintyMs <= clockSkewMsMax;
}

function countNear(samples: readonly Sample[], aheadMs: number): number {
  return samples.filter((sample) => isNear(sample, aheadMs)).length;
}

/** Whether the older interval lies inside the newer one: a slow ping must not hide known skew. */
function isMorePrecise(older: Sample, newer: Sample): boolean {
  const agedMs = older.uncertaintyMs + (newer.takenAtMs - older.takenAtMs) * sampleAgingRate;
  return Math.abs(older.aheadMs - newer.aheadMs) + agedMs < newer.uncertaintyMs;
}

function median(values: readonly number[]): number {
  const sorted = [...values].sort((left, right) => left - right);
  const upper = sorted[Math.floor(sorted.length / 2)] ?? 0;
  const lower = sorted[Math.floor((sorted.length - 1) / 2)] ?? 0;
  return (upper + lower) / 2;
}
