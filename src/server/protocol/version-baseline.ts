/**
 * Keeps versions and fencing tokens increasing across a restore.
 *
 * A conditional write normally takes the version directly after its base, so a restored cluster
 * would reissue every conditional version that was issued after the backup. To prevent that, the
 * ring holds a baseline: the clock at which the cluster was created or its snapshots were restored.
 * A chain of conditional writes that would start below the baseline starts at the baseline instead.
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
  // A GC threshold below the baseline does not supersede the record, so it must not reject it.
  const keyAbsentSince =
    origin.keyAbsentSince === undefined ? undefined : laterClock(origin.keyAbsentSince, baseline);
  return { version: firstVersion(baseline), value, origin: { ...origin, keyAbsentSince } };
}

/** Corrects the attempt that a client derives from `if_version` after losing a response. */
export function raiseAttempt(attempt: Attempt | undefined, baseline: bigint): Attempt | undefined {
  if (attempt === undefined || !startsBelow(attempt.version, baseline)) return attempt;
  const isFromCoordinator = attempt.madeAt > attempt.version.clock;
  if (isFromCoordinator) return attempt;
  return { ...attempt, version: firstVersion(baseline), madeAt: baseline };
}

/**
 * Whether a CAS expects a version that was replaced, or that a restore discarded. A retry that
 * finds its own version unused must still check this.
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
