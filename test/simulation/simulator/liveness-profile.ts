import { SeededRandom } from '../../support/simulated-time.ts';
import type { FaultKind } from './faults.ts';
import { type Profile, profileOf } from './profile.ts';
import { zonedSizes } from './zone-faults.ts';

export interface LivenessProfile extends Profile {
  /** Maximum round-trip time of a healthy link. */
  readonly roundTripMs: number;
  /** Probability that a healthy node restarts when the fault phase ends. */
  readonly restartShare: number;
  /** Whether the fault phase ends while a GC round is undecided. */
  readonly endsInGcRound: boolean;
  /** How long the permanent faults have lasted at the final probes. */
  readonly outageMs: number;
  /** Whether the disks of the healthy nodes fill up at the end. */
  readonly fillsDisks: boolean;
  /** Whether a range of tombstones, which one replica has missed, is due for early GC. */
  readonly hasFinishedJobs: boolean;
  /** Whether all clocks step before the faults, or once the permanent ones are in place. */
  readonly stepsClocks: 'never' | 'first' | 'last';
  /** A situation that the seed also checks, on a cluster of its own. */
  readonly situation: 'none' | 'busy ring' | 'slow disks';
}

const hourMs = 3_600_000;
const clockPhases = ['never', 'never', 'never', 'never', 'first', 'last'] as const;

/** The safety profile of a seed, with a lighter load and a cluster that tolerates a failure. */
export function livenessProfileOf(
  seed: number,
  wanted: Partial<LivenessProfile> = {},
): LivenessProfile {
  const random = new SeededRandom(seed * 2 + 7);
  const nodes =
    wanted.nodes ?? random.pick(wanted.hasZones ? zonedSizes : [3, 3, 3, 3, 3, 3, 4, 4, 5, 6]);
  const base = profileOf(seed, { nodes, bulkKeys: 0 });
  const extraKinds: readonly FaultKind[] = random.pick([[], [], ['ring'], ['corrupt-metadata']]);
  const isSteered = Object.keys(wanted).length > 0;
  return {
    ...base,
    // With uneven zones, three of five replicas may have to share one.
    replicationFactor: nodes >= 5 && !wanted.hasZones ? random.pick([3, 3, 5]) : 3,
    isMixed: false,
    clients: 5,
    durationMs: random.pick([1_500, 3_000]),
    restMsMax: 300,
    conditional: 0.6,
    counters: base.counters === 2 ? 2 : 1,
    lockers: 0,
    slowFlushes: 0,
    faultKinds: [...base.faultKinds, ...extraKinds],
    roundTripMs: random.pick([2, 2, 10, 60, 150, 300]),
    restartShare: random.pick([0, 0.5, 1]),
    endsInGcRound: random.fraction() < 0.3,
    outageMs: random.pick([0, 0, hourMs / 4, 4 * hourMs, 14 * 24 * hourMs]),
    fillsDisks: random.fraction() < 0.2,
    stepsClocks: random.pick(clockPhases),
    hasFinishedJobs: random.fraction() < 0.15,
    situation: isSteered ? 'none' : random.pick(['none', 'busy ring', 'slow disks'] as const),
    ...wanted,
  };
}
