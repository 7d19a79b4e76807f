/**
 * Keeps versions and fencing tokens increasing across a restore.
 *
 * A conditional write normally takes the version directly after its base, so a restored cluster
 * would reissue every conditional version that was issued after the backup. To prevent that, the
 * ring holds a baseline: the clock at which the cluster was created or its snapshots were restored.
 *
 * Consecutive conditional writes of a key form a chain: their versions share a clock and a node, and
 * count `number` up from 1. A chain that would start below the baseline starts at the baseline instead.
 * Restores turn conditional records into plain ones, so every restored or absent key starts a chain.
 *
 * Paxos requires every coordinator to give a version the same successor. The baseline is therefore
 * fixed before the first request (see `cluster-founding.ts`), and imports never move it. No new put
 * falls between a version and its successor, because hybrid clocks start above the baseline.
 */
import { reached } from '../../base/rare-paths.ts';
import type { Attempt } from '../../model/attempt.ts';
import type { ConditionalChange } from '../../model/request.ts';
import { baselineNode, compareVersions, laterClock, type Version } from '../../model/version.ts';
import type { VersionedValue } from '../../model/versioned-value.ts';

/** Moves a proposed conditional record to the baseline if it starts a chain below it. */
export function raiseRecord(record: VersionedValue, baseline: bigint): VersionedValue {
  const { version, value, origin } = record;
  if (origin === undefined || !startsBelow(version, baseline)) return record;
  reached('cas: chain starts at the baseline');
  // A GC threshold above `keyAbsentSince` makes replicas reject the write. A threshold below the
  // baseline must not do so, because the raised version is newer than that threshold.
  const keyAbsentSince =
    origin.keyAbsentSince === undefined ? undefined : laterClock(origin.keyAbsentSince, baseline);
  return { version: firstVersion(baseline), value, origin: { ...origin, keyAbsentSince } };
}

/**
 * Corrects an attempt: the proposal of unknown outcome that a client names when it retries a write.
 *
 * A client that lost the response assumes the successor of `if_version`, without knowing that the
 * coordinator would have raised it. Such an attempt is recognized by a write time (`madeAt`) equal to
 * its version's clock, and the corrected one keeps that property. An attempt that a coordinator created
 * has a later write time and names the version that was really proposed, so it stays unchanged.
 */
export function raiseAttempt(attempt: Attempt | undefined, baseline: bigint): Attempt | undefined {
  if (attempt === undefined || !startsBelow(attempt.version, baseline)) return attempt;
  const isFromCoordinator = attempt.madeAt > attempt.version.clock;
  if (isFromCoordinator) return attempt;
  return { ...attempt, version: firstVersion(baseline), madeAt: baseline };
}

/**
 * Whether a CAS expects a version that was replaced, or that a restore discarded. A retry must check
 * this even if its attempt's version is still free: all plain versions below the baseline have the
 * same successor, so a free successor does not prove that the expected version is current.
 */
export function expectsStaleVersion(
  change: ConditionalChange,
  current: Version | undefined,
  baseline: bigint,
): boolean {
  if (change.kind !== 'write' || change.condition.kind !== 'version') return false;
  const expected = change.condition.version;
  const order = compareVersions(expected, current);
  return order < 0 || (order > 0 && expected.clock < baseline);
}

function startsBelow({ clock, number }: Version, baseline: bigint): boolean {
  return number === 1 && clock < baseline;
}

function firstVersion(baseline: bigint): Version {
  return { clock: baseline, node: baselineNode, number: 1 };
}
