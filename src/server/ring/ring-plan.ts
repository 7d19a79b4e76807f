import { formatHex, parseHex } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { murmur3 } from '../../model/murmur3.ts';
import { type Token, tokenCount } from '../../model/partitioner.ts';
import { preferenceLists } from '../../model/placement.ts';
import type { Ring } from '../../model/ring.ts';
import type { Zones } from '../../model/zones.ts';
import { carriedLoads, isTelling, type NodeLoad, ownersByLoad } from './even-load.ts';
import { balancedOwners, evenOwnersWith, spreadWithinZones } from './even-ring.ts';
import type { TokenLoad } from './token-loads.ts';

/**
 * What a change of the ring would do, worked out before anybody agrees to it. The same wish on the same ring
 * always has the same id, so nothing has to be kept between the plan and the word to carry it out.
 */
export interface RingPlan {
  readonly id: string;
  /** The wish in the words of the command line. */
  readonly command: string;
  /** The owner of each token when all is done. */
  readonly owners: readonly string[];
  /** The node that leaves the ring, if one does. */
  readonly leaver: string | undefined;
  /** All zone labels after the change, if it relabels nodes. */
  readonly zones?: Zones | undefined;
  readonly shares: readonly NodeShare[];
}

/** What a change means for a node. */
interface NodeShare {
  readonly node: string;
  readonly tokensOwned: number;
  readonly tokensOwnedAfter: number;
  /** How many tokens it has to copy from others. */
  readonly tokensCopied: number;
  /** What it carries now, and then, if the plan goes by that. */
  readonly load?: NodeLoad | undefined;
  readonly loadAfter?: NodeLoad | undefined;
}

/** Tokens that are to have another owner, both ends included. */
interface MoveWish {
  readonly first: Token;
  readonly last: Token;
  readonly node: string;
}

/**
 * Plans to give a node some tokens.
 *
 * @throws QuorateError INVALID_ARGUMENT if the ring does not know the node, or nothing would change.
 */
export function planMove(ring: Ring, { first, last, node }: MoveWish): RingPlan {
  if (first > last || last >= tokenCount) {
    throw QuorateError.invalid('first', `tokens are 0 to 255, and ${first}-${last} are none`);
  }
  requireNode(ring, node);
  const owners = ring.owners.map((owner, token) =>
    token >= first && token <= last ? node : owner,
  );
  const range = first === last ? `${first}` : `${first}-${last}`;
  if (owners.every((owner, token) => owner === ring.owners[token])) {
    throw QuorateError.invalid('node', `${node} owns the tokens ${range} already`);
  }
  const left = ring.nodes.find((other) => ring.owners.includes(other) && !owners.includes(other));
  if (left !== undefined) {
    const message = `${left} would own nothing any more: leave it a token, or see quorate ring leave ${left}`;
    throw QuorateError.invalid('first', message);
  }
  return planOf(ring, `move ${range} ${node}`, owners);
}

/**
 * Plans that a node leaves the ring. Its tokens go to the others, so that these own as equal parts as that
 * allows; no other token gets another owner.
 *
 * One node leaves at a time. So whatever majority of its old replicas holds a write, each majority of the next
 * ones has one of them, and those that stay have nothing to copy.
 *
 * @throws QuorateError INVALID_ARGUMENT if the ring does not know the node, or has no other.
 */
export function planLeave(ring: Ring, node: string): RingPlan {
  requireNode(ring, node);
  const before = ring.owners.at(ring.owners.indexOf(node) - 1) ?? node;
  const others = [...new Set(ring.owners)].filter((owner) => owner !== node);
  // Clockwise from the node before: in that order the fewest tokens have to be copied.
  const start = Math.max(0, others.indexOf(before));
  const heirs = [...others.slice(start), ...others.slice(0, start)];
  if (heirs.length === 0) {
    throw QuorateError.invalid('node', `${node} is the only node: nobody could take its keys`);
  }
  const left = ring.owners.filter((owner) => owner === node).length;
  const gifts = evenGifts(ring, heirs, left);
  const owners = ring.owners.map((owner) => (owner === node ? (gifts.shift() ?? owner) : owner));
  return planOf(ring, `leave ${node}`, owners, { leaver: node });
}

/**
 * Plans that a node which owns nothing gets an equal part.
 *
 * @throws QuorateError INVALID_ARGUMENT if the ring does not know the node, or if it owns tokens.
 */
export function planJoin(ring: Ring, node: string): RingPlan {
  requireNewcomer(ring, node);
  return planOf(ring, `join ${node}`, evenOwnersWith(ring, node));
}

/**
 * Plans that a node which owns nothing gets exactly the tokens of another, which leaves the ring.
 *
 * @throws QuorateError INVALID_ARGUMENT if the ring does not know one of them, or the newcomer owns tokens.
 */
export function planReplace(ring: Ring, replaced: string, node: string): RingPlan {
  requireNode(ring, replaced);
  requireNewcomer(ring, node);
  const owners = ring.owners.map((owner) => (owner === replaced ? node : owner));
  return planOf(ring, `replace ${replaced} ${node}`, owners, { leaver: replaced });
}

/**
 * Plans that all nodes which own tokens carry about as much, with few moves. As long as too little is known of
 * the loads, they get equally many tokens.
 *
 * @param loads of all tokens.
 * @param planId of the plan that is to be made again. Loads change all the time, so it names the moves.
 * @throws QuorateError INVALID_ARGUMENT if there is nothing to do.
 */
export function planBalance(ring: Ring, loads: readonly TokenLoad[], planId = ''): RingPlan {
  const isByLoad = isTelling(loads);
  const planned = movesIn(planId, ring);
  const owners =
    planned ??
    (isByLoad
      ? ownersByLoad(ring, loads)
      : spreadWithinZones(ring, balancedOwners(ring), ring.zones));
  const moves = formatMoves(ring, owners);
  if (moves === '') {
    const sentence = isByLoad
      ? 'no move would make the load much more even'
      : 'all nodes own equally many tokens already';
    throw QuorateError.invalid('action', sentence);
  }
  const plan = planOf(ring, 'balance', owners);
  const id = `${plan.id}-${moves}`;
  if (!isByLoad) return { ...plan, id };
  const [before, after] = [ring.owners, owners].map((each) => carriedLoads(ring, each, loads));
  const shares = plan.shares.map((share) => {
    return { ...share, load: before?.get(share.node), loadAfter: after?.get(share.node) };
  });
  return { ...plan, id, shares };
}

/** The tokens that get another owner: for each run of them its first, its last and the number of the node. */
function formatMoves(ring: Ring, owners: readonly string[]): string {
  const moves: [first: Token, last: Token, node: number][] = [];
  for (const [token, owner] of owners.entries()) {
    if (owner === ring.owners[token]) continue;
    const node = ring.nodes.indexOf(owner);
    const last = moves.at(-1);
    if (last?.[1] === token - 1 && last[2] === node) last[1] = token;
    else moves.push([token, token, node]);
  }
  return formatHex(Uint8Array.from(moves.flat()));
}

function movesIn(planId: string, ring: Ring): readonly string[] | undefined {
  const moves = parseHex(planId.split('-')[1] ?? '');
  if (moves === undefined || moves.length === 0) return undefined;
  const owners = [...ring.owners];
  for (let at = 0; at + 2 < moves.length; at += 3) {
    const [first = 0, last = 0, node = 0] = moves.subarray(at, at + 3);
    owners.fill(ring.nodes[node] ?? ring.ownerOf(first), first, last + 1);
  }
  return owners;
}

/** @throws QuorateError INVALID_ARGUMENT if a node has not joined the ring, or owns tokens already. */
function requireNewcomer(ring: Ring, node: string): void {
  if (!ring.nodes.includes(node)) {
    const message = `the ring has no node "${node}": start it first, with quorate replica ${node} --join host:port`;
    throw QuorateError.invalid('node', message);
  }
  const owned = ring.tokensOwned(node);
  if (owned === 0) return;
  throw QuorateError.invalid(
    'node',
    `${node} owns ${owned} tokens already: name a node without any`,
  );
}

/** Who gets each of some tokens, so that those who own the fewest get the most. */
function evenGifts(ring: Ring, heirs: readonly string[], count: number): string[] {
  const owned = new Map(heirs.map((heir) => [heir, ring.tokensOwned(heir)]));
  const given = new Map(heirs.map((heir) => [heir, 0]));
  for (let each = 0; each < count; each++) {
    const poorest = heirs.reduce((left, right) =>
      (owned.get(right) ?? 0) < (owned.get(left) ?? 0) ? right : left,
    );
    owned.set(poorest, (owned.get(poorest) ?? 0) + 1);
    given.set(poorest, (given.get(poorest) ?? 0) + 1);
  }
  return [...given].flatMap(([heir, tokens]) => Array<string>(tokens).fill(heir));
}

/** @throws QuorateError INVALID_ARGUMENT, which names the field, if the ring does not know a node. */
export function requireNode({ nodes }: Ring, node: string, field = 'node'): void {
  if (nodes.includes(node)) return;
  const message = `the ring has no node "${node}": say one of ${nodes.join(', ')}`;
  throw QuorateError.invalid(field, message);
}

/** The plan that leads to the given owners. */
export function planOf(
  ring: Ring,
  command: string,
  owners: readonly string[],
  { leaver, zones }: Partial<Pick<RingPlan, 'leaver' | 'zones'>> = {},
): RingPlan {
  const text = `${ring.origin} ${ring.epoch} ${command} ${owners.join()}`;
  const id = murmur3(new TextEncoder().encode(text)).toString(16).padStart(8, '0');
  const lists = preferenceLists(owners, ring.replicationFactor, zones ?? ring.zones);
  const countOf = (list: readonly string[], node: string) =>
    list.filter((owner) => owner === node).length;
  const shares = ring.nodes.map((node) => ({
    node,
    tokensOwned: countOf(ring.owners, node),
    tokensOwnedAfter: countOf(owners, node),
    tokensCopied: lists.filter((list, token) => list.includes(node) && !ring.holds(node, token))
      .length,
  }));
  return { id, command, owners, leaver, zones, shares };
}
