/** The settings of the dense mode's seeds. */
import { SeededRandom } from '../../support/simulated-time.ts';
import type { FaultKind } from './faults.ts';
import { isUnsteered, type Profile, profileOf } from './profile.ts';
import type { RunOptions } from './run-seed.ts';

export function denseProfileOf({ seed, profile }: RunOptions, random: SeededRandom): Profile {
  const drawn = stallingProfileOf(seed, random);
  const isLossy = profile?.isLossy ?? (seed % 3 !== 0 && isUnsteered(profile));
  if (isLossy) {
    const choices = new SeededRandom(seed * 2 + 77_001);
    const lossy = withLosses(drawn, choices);
    return { ...(isUnsteered(profile) ? withBackgroundWork(lossy, choices) : lossy), ...profile };
  }
  return { ...(seed % 4 === 3 ? withBareQuorum(drawn) : drawn), ...profile };
}

function stallingProfileOf(seed: number, random: SeededRandom): Profile {
  const nodes = random.pick([3, 3, 3, 3, 3, 3, 4, 5]);
  return {
    ...profileOf(seed),
    nodes,
    replicationFactor: nodes === 5 ? 5 : 3,
    mode: random.pick(['BOTH', 'BOTH', 'NONE'] as const),
    clients: 3 + random.below(6),
    restMsMax: random.pick([2, 10, 40]),
    timeoutsMs: random.pick([[2_000], [5_000], [150, 500, 2_000]]),
    delayMsMax: random.pick([1, 3, 10]),
    flushMsMax: random.pick([2, 8, 25]),
    faults: 8 + random.below(17),
    faultKinds: random.pick([
      ['slow'],
      ['slow', 'slow', 'slow', 'kill', 'kill-all'],
      ['slow', 'slow', 'kill', 'kill-all', 'reset', 'pause'],
    ] as const),
    faultMsMax: 2_000,
    lingerMs: 0,
    hasZookeeper: false,
    keys: [7],
    counters: 0,
    isMixed: false,
    expiring: 0,
    largeValues: 0,
    listers: 0,
    watchers: 0,
    lockers: 0,
  };
}

/**
 * One replica is down. A single refusal then defeats a ballot, and the next proposer inherits its proposal.
 * Some calls time out within a few rounds, before they learn of that.
 */
function withBareQuorum(profile: Profile): Profile {
  return {
    ...profile,
    hasBareQuorum: true,
    nodes: 3,
    replicationFactor: 3,
    timeoutsMs: [60, 150, 500],
    // Every fault now affects the whole quorum.
    faultKinds: ['slow'],
    faultMsMax: 500,
  };
}

function withLosses(profile: Profile, random: SeededRandom): Profile {
  const chance = (share: number) => random.fraction() < share;
  const nodes = random.pick([3, 3, 3, 3, 3, 4, 4, 5]);
  const optional: readonly FaultKind[] = ['stall', 'cut', 'isolate', 'pause', 'full', 'lose-disk'];
  return {
    ...profile,
    isLossy: true,
    nodes,
    replicationFactor: nodes === 5 ? random.pick([3, 5]) : 3,
    // Repair hides most stale replicas before a read finds them.
    mode: random.pick(['NONE', 'NONE', 'BOTH'] as const),
    clients: 3 + random.below(8),
    restMsMax: random.pick([5, 20, 60, 200]),
    timeoutsMs: random.pick([[2_000], [2_000], [150, 500, 2_000]]),
    flushMsMax: random.pick([2, 8, 25, 50]),
    faults: 0,
    faultKinds: [
      ...(['kill', 'kill'] as const),
      ...optional.filter(() => chance(0.4)),
      ...(nodes > 3 ? (['ring', 'ring', 'ring'] as const) : []),
    ],
    largeValues: random.pick([0, 0.5, 1, 1]),
    isMixed: chance(0.15),
    expiring: chance(0.15) ? 0.3 : 0,
    listers: chance(0.15) ? 1 : 0,
    watchers: chance(0.15) ? 2 : 0,
    lockers: chance(0.1) ? 3 : 0,
  };
}

/** Adds the protocols that run beside the calls: GC rounds, hint replays, watches and renewals. */
function withBackgroundWork(profile: Profile, random: SeededRandom): Profile {
  const chance = (share: number) => random.fraction() < share;
  const { faultKinds, mode, watchers } = profile;
  const hasGc = chance(0.35);
  const hasRing = faultKinds.includes('ring');
  const hasWatchers = watchers > 0 || chance(0.2);
  const isRenewed = chance(0.15);
  const hasHints = mode !== 'NONE' || chance(0.25);
  return {
    ...profile,
    ...(hasGc && { gcAgeMs: 700 }),
    ...((hasGc || hasRing || hasWatchers) && { quietKeys: 24 }),
    // One TTL is about as long as a read. The other exceeds the margin within which reads may disagree.
    ...(isRenewed && { renewedTtlMs: random.pick([40, 700]), expiring: 1 }),
    mode: hasHints && mode === 'NONE' ? 'HINTED-HANDOFF' : mode,
    faultKinds: [
      ...faultKinds,
      // A pause makes a read slow, and a link that returns starts a replay of hints.
      ...(isRenewed ? (['pause', 'pause'] as const) : []),
      ...(hasHints ? (['reset', 'reset'] as const) : []),
    ],
    watchers: hasWatchers ? 2 : 0,
  };
}
