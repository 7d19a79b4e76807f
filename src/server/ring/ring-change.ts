import { assert } from '../../base/assert.ts';
import { requiredAcks } from '../../model/consistency-level.ts';
import type { Token } from '../../model/partitioner.ts';
import { preferenceLists } from '../../model/placement.ts';
import { Ring, type RingChange, type RingInit, type TokenPlace } from '../../model/ring.ts';

/**
 * How a ring changes while it serves, as pure functions from one epoch to the next.
 *
 * Each token goes from its **old** replicas to its **next** ones through a stage in which it is
 * **joint**: requests need a majority of both, and who enters copies what the old ones hold. So requests
 * planned one stage apart always meet, and a replica refuses what was planned before that. No token ever
 * skips the joint stage, in either direction.
 */

/** Begins a change; no token moves yet. */
export function beginChange(ring: Ring, change: RingChange): Ring {
  assert(ring.change === undefined, 'one change at a time');
  return nextEpoch(ring, { change });
}

/**
 * Takes the next step of the change that is under way. If a node leaves with it, the last one is
 * {@link endChange}, once that node has handed over what others may lack.
 *
 * @param jointMax how many tokens may be joint at the same time.
 * @param isCopied whether all that enter a joint token hold what its old replicas held.
 * @returns `undefined` if there is nothing to do before more is copied.
 */
export function moveOn(
  ring: Ring,
  jointMax: number,
  isCopied: (token: Token) => boolean,
): Ring | undefined {
  const { change } = ring;
  if (change === undefined) return undefined;
  const goals = preferenceLists(change.owners, ring.replicationFactor, ring.targetZones);
  const epoch = ring.epoch + 1;
  let joint = 0;
  const settled = ring.places.map((place, token) => {
    if (place.next === undefined) return place;
    if (isCopied(token)) return placeOf(place.next, undefined, place, epoch);
    joint++;
    return place;
  });
  const places = settled.map((place, token) => {
    const goal = goals[token] ?? [];
    const isThere = place.next !== undefined || isSame(place.replicas, goal);
    if (isThere || change.isPaused || ring.placeOf(token).next !== undefined) return place;
    // Only the order differs: nobody enters.
    if (isSame([...place.replicas].sort(), [...goal].sort())) return { ...place, replicas: goal };
    return joint++ < jointMax ? placeOf(place.replicas, goal, place, epoch) : place;
  });
  if (places.some((place, token) => place !== ring.placeOf(token))) {
    return nextEpoch(ring, { change, places });
  }
  const isOver = places.every(({ replicas }, token) => isSame(replicas, goals[token] ?? []));
  if (!isOver) return undefined;
  if (change.leaver === undefined) return endChange(ring);
  return areTokensSettled(ring) ? undefined : nextEpoch(ring, { owners: change.owners, change });
}

/** Ends a change whose tokens are where they are to be. Who leaves is no node of the ring any more. */
export function endChange(ring: Ring): Ring {
  assert(ring.change !== undefined, 'there is a change');
  const { leaver, owners } = ring.change;
  const addresses = ring.addresses.filter(({ name }) => name !== leaver);
  const zones = new Map([...ring.targetZones].filter(([node]) => node !== leaver));
  return nextEpoch(ring, { addresses, owners, zones, change: undefined });
}

/**
 * Whether every token is where it stays: no abort can bring it back. A node that leaves still hands over then
 * what others may lack.
 */
export function areTokensSettled(ring: Ring): boolean {
  const { change, owners } = ring;
  if (change?.zones !== undefined) return false;
  return change === undefined || (isSame(change.owners, owners) && tokensLeft(ring) === 0);
}

/** Whether a node has nothing to do any more but to hand over what others may lack. */
export function isDeparting(ring: Ring, node: string): boolean {
  return ring.change?.leaver === node && areTokensSettled(ring);
}

/**
 * Turns a change back. Joint tokens return to their old replicas at once, for these hold whatever was
 * completed; those that have moved take the same way back, copies included.
 */
export function abortChange(ring: Ring): Ring {
  const { change } = ring;
  assert(change !== undefined, 'there is a change');
  const places = ring.places.map((place) => {
    return place.next === undefined
      ? place
      : placeOf(place.replicas, undefined, place, ring.epoch + 1);
  });
  const back = {
    ...change,
    owners: ring.owners,
    isPaused: false,
    leaver: undefined,
    zones: undefined,
  };
  return nextEpoch(ring, { change: back, places });
}

/**
 * Whether a change can end although a node is gone for good: it enters no token, and of those that have yet
 * to be copied a majority of the old replicas is left.
 */
export function canDoWithout(ring: Ring, node: string): boolean {
  const { change, places, replicationFactor, targetZones } = ring;
  if (change === undefined) return false;
  const gone = [...change.without, node];
  const goals = preferenceLists(change.owners, replicationFactor, targetZones);
  return places.every(({ replicas }, token) => {
    const goal = goals[token] ?? [];
    if (goal.every((each) => replicas.includes(each))) return true;
    const left = replicas.filter((each) => !gone.includes(each));
    const isEntering = goal.includes(node) && !replicas.includes(node);
    return !isEntering && left.length >= requiredAcks('QUORUM', replicas.length);
  });
}

/** Lets no further tokens begin to move. */
export function pauseChange(ring: Ring): Ring | undefined {
  const { change } = ring;
  assert(change !== undefined, 'there is a change');
  return change.isPaused ? undefined : nextEpoch(ring, { change: { ...change, isPaused: true } });
}

/** Goes on after a pause, or without a node: nobody waits for what only that one has. */
export function resumeChange(ring: Ring, gone?: string): Ring | undefined {
  const { change } = ring;
  assert(change !== undefined, 'there is a change');
  const isKnown = gone === undefined || change.without.includes(gone);
  if (isKnown && !change.isPaused) return undefined;
  const without = isKnown ? change.without : [...change.without, gone];
  return nextEpoch(ring, { change: { ...change, isPaused: false, without } });
}

/** How many tokens have yet to get the replicas that the change gives them. */
export function tokensLeft({ change, places, replicationFactor, targetZones }: Ring): number {
  if (change === undefined) return 0;
  const goals = preferenceLists(change.owners, replicationFactor, targetZones);
  return places.filter(
    ({ next, replicas }, token) => next !== undefined || !isSame(replicas, goals[token] ?? []),
  ).length;
}

/** How many tokens get other replicas with the change that is under way; 0 when it leads back. */
export function tokensMoving({
  change,
  owners,
  replicationFactor,
  zones,
  targetZones,
}: Ring): number {
  if (change === undefined) return 0;
  const before = preferenceLists(owners, replicationFactor, zones);
  const after = preferenceLists(change.owners, replicationFactor, targetZones);
  return before.filter((list, token) => !isSame(list, after[token] ?? [])).length;
}

/** Whether the change that is under way leads back to where it began. */
export function isTurnedBack({ change, owners }: Ring): boolean {
  if (change?.zones !== undefined) return false;
  return change !== undefined && change.leaver === undefined && isSame(change.owners, owners);
}

/** The next epoch of a ring, in which all that is not named is as before. */
export function nextEpoch(
  ring: Ring,
  changed: Partial<
    Pick<RingInit, 'addresses' | 'owners' | 'change' | 'places' | 'versionBaseline' | 'zones'>
  >,
): Ring {
  return new Ring({ ...ring, ...changed, epoch: ring.epoch + 1 });
}

/** A place with other lists, in which those that hold the token already stay what they are. */
function placeOf(
  replicas: readonly string[],
  next: readonly string[] | undefined,
  before: TokenPlace,
  epoch: number,
): TokenPlace {
  const enteredAt: Record<string, number> = {};
  for (const node of [...replicas, ...(next ?? [])]) {
    const isNew = !before.replicas.includes(node) && before.next?.includes(node) !== true;
    const since = isNew ? epoch : before.enteredAt[node];
    if (since !== undefined) enteredAt[node] = since;
  }
  return { replicas, next, changedAt: epoch, enteredAt };
}

function isSame(left: readonly string[], right: readonly string[]): boolean {
  return left.length === right.length && left.every((item, index) => item === right[index]);
}

/**
 * The next epoch with another version baseline. Every token counts as changed, so that replicas reject the ballots
 * of a coordinator that still derives versions from the previous baseline.
 */
export function withBaseline(ring: Ring, versionBaseline: bigint): Ring {
  const places = ring.places.map((place) => ({ ...place, changedAt: ring.epoch + 1 }));
  return nextEpoch(ring, { versionBaseline, places });
}
