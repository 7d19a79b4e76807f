import { formatHex, parseHex } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { murmur3 } from '../../model/murmur3.ts';
import { type Token, tokenCount } from '../../model/partitioner.ts';
import { preferenceLists } from '../../model/placement.ts';
import type { Ring } from '../../model/ring.ts';
import type { Zones } from '../../model/zones.ts';
import { carriedLoads, hasEnoughLoadData, type NodeLoad, ownersByLoad } from './even-load.ts';
import { balancedOwners, evenOwnersWith, spreadWithinZones } from './even-ring.ts';
import type { TokenLoad } from './token-loads.ts';

/**
 * A preview of a ring change, for the operator to confirm. The id is a function of the command and
 * the ring, so the server keeps no state between the preview and the confirmation.
 */
export interface RingPlan {
  readonly id: string;
  /** The request in command-line syntax. */
  readonly command: string;
  /** The owner of each token after the change. */
  readonly owners: readonly string[];
  /** The node that leaves the ring, if one does. */
  readonly leaver: string | undefined;
  /** All zone labels after the change, if it relabels nodes. */
  readonly zones?: Zones | undefined;
  /** The replication factor after the change, if it differs. */
  readonly replicationFactor?: number | undefined;
  readonly shares: readonly NodeShare[];
}

/** The effect of a change on one node. */
interface NodeShare {
  readonly node: string;
  readonly tokensOwned: number;
  readonly tokensOwnedAfter: number;
  /** How many tokens the node must stream from other nodes. */
  readonly tokensCopied: number;
  /** The load before and after the change, if the plan balances by load. */
  readonly load?: NodeLoad | undefined;
  readonly loadAfter?: NodeLoad | undefined;
}

/** An inclusive token range and its new owner. */
interface MoveRequest {
  readonly first: Token;
  readonly last: Token;
  readonly node: string;
}

/**
 * Plans to give a node some tokens.
 *
 * @throws QuorateError INVALID_ARGUMENT if the ring does not know the node, or nothing would change.
 */
export function planMove(ring: Ring, { first, last, node }: MoveRequest): RingPlan {
  if (first > last || last >= tokenCount) {
    throw QuorateError.invalid('first', `invalid range ${first}-${last}: tokens are 0 to 255`);
  }
  requireNode(ring, node);
  const owners = ring.owners.map((owner, token) =>
    token >= first && token <= last ? node : owner,
  );
  const range = first === last ? `${first}` : `${first}-${last}`;
  if (owners.every((owner, token) => owner === ring.owners[token])) {
    throw QuorateError.invalid('node', `${node} already owns tokens ${range}`);
  }
  const left = ring.nodes.find((other) => ring.owners.includes(other) && !owners.includes(other));
  if (left !== undefined) {
    const message = `${left} would own no tokens: leave it a token, or see quorate ring leave ${left}`;
    throw QuorateError.invalid('first', message);
  }
  return planOf(ring, `move ${range} ${node}`, owners);
}

/**
 * Plans a decommission. The node's tokens go to the nodes that own the fewest; no other token
 * changes owner.
 *
 * @throws QuorateError INVALID_ARGUMENT if the node is unknown or is the only owner.
 */
export function planLeave(ring: Ring, node: string): RingPlan {
  requireNode(ring, node);
  const before = ring.owners.at(ring.owners.indexOf(node) - 1) ?? node;
  const others = [...new Set(ring.owners)].filter((owner) => owner !== node);
  // Assigning clockwise from the predecessor streams the fewest tokens.
  const start = Math.max(0, others.indexOf(before));
  const recipients = [...others.slice(start), ...others.slice(0, start)];
  if (recipients.length === 0) {
    throw QuorateError.invalid(
      'node',
      `${node} is the only node: no other node can take over its keys`,
    );
  }
  const left = ring.owners.filter((owner) => owner === node).length;
  const assignments = assignEvenly(ring, recipients, left);
  const owners = ring.owners.map((owner) =>
    owner === node ? (assignments.shift() ?? owner) : owner,
  );
  return planOf(ring, `leave ${node}`, owners, { leaver: node });
}

/**
 * Plans to give an equal share of the ring to a node that owns no tokens.
 *
 * @throws QuorateError INVALID_ARGUMENT if the node is unknown or already owns tokens.
 */
export function planJoin(ring: Ring, node: string): RingPlan {
  requireTokenlessNode(ring, node);
  return planOf(ring, `join ${node}`, evenOwnersWith(ring, node));
}

/**
 * Plans to give all tokens of `replaced`, which leaves the ring, to a node that owns none.
 *
 * @throws QuorateError INVALID_ARGUMENT if either node is unknown or `node` already owns tokens.
 */
export function planReplace(ring: Ring, replaced: string, node: string): RingPlan {
  requireNode(ring, replaced);
  requireTokenlessNode(ring, node);
  const owners = ring.owners.map((owner) => (owner === replaced ? node : owner));
  return planOf(ring, `replace ${replaced} ${node}`, owners, { leaver: replaced });
}

/**
 * Plans to equalize the load of the token owners with few moves. With too little load data, it
 * equalizes their token counts instead.
 *
 * @param loads indexed by token.
 * @param planId the id of a plan to reproduce. Loads change constantly, so the id encodes the
 * moves.
 * @throws QuorateError INVALID_ARGUMENT if there is nothing to do.
 */
export function planBalance(ring: Ring, loads: readonly TokenLoad[], planId = ''): RingPlan {
  const isByLoad = hasEnoughLoadData(loads);
  const planned = parseMoves(planId, ring);
  const owners =
    planned ??
    (isByLoad
      ? ownersByLoad(ring, loads)
      : spreadWithinZones(ring, balancedOwners(ring), ring.zones));
  const moves = formatMoves(ring, owners);
  if (moves === '') {
    const message = isByLoad
      ? 'no move would significantly improve the load balance'
      : 'the tokens are already evenly distributed';
    throw QuorateError.invalid('action', message);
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

/** Encodes each reassigned run as three bytes in hex: first token, last token, node index. */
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

function parseMoves(planId: string, ring: Ring): readonly string[] | undefined {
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
function requireTokenlessNode(ring: Ring, node: string): void {
  if (!ring.nodes.includes(node)) {
    const message = `the ring has no node "${node}": start it first, with quorate replica ${node} --join host:port`;
    throw QuorateError.invalid('node', message);
  }
  const owned = ring.tokensOwned(node);
  if (owned === 0) return;
  throw QuorateError.invalid(
    'node',
    `${node} already owns ${owned} tokens: choose a node that owns none`,
  );
}

/** Picks a recipient for each of `count` tokens, favouring the nodes that own the fewest. */
function assignEvenly(ring: Ring, recipients: readonly string[], count: number): string[] {
  const owned = new Map(recipients.map((recipient) => [recipient, ring.tokensOwned(recipient)]));
  const given = new Map(recipients.map((recipient) => [recipient, 0]));
  for (let each = 0; each < count; each++) {
    const smallest = recipients.reduce((left, right) =>
      (owned.get(right) ?? 0) < (owned.get(left) ?? 0) ? right : left,
    );
    owned.set(smallest, (owned.get(smallest) ?? 0) + 1);
    given.set(smallest, (given.get(smallest) ?? 0) + 1);
  }
  return [...given].flatMap(([recipient, tokens]) => Array<string>(tokens).fill(recipient));
}

/** @throws QuorateError INVALID_ARGUMENT, which names the field, if the ring does not know a node. */
export function requireNode({ nodes }: Ring, node: string, field = 'node'): void {
  if (nodes.includes(node)) return;
  const message = `the ring has no node "${node}": use one of ${nodes.join(', ')}`;
  throw QuorateError.invalid(field, message);
}

/** The plan that leads to the given owners. */
export function planOf(
  ring: Ring,
  command: string,
  owners: readonly string[],
  settings: Partial<Pick<RingPlan, 'leaver' | 'zones' | 'replicationFactor'>> = {},
): RingPlan {
  const { leaver, zones = ring.zones, replicationFactor = ring.replicationFactor } = settings;
  const text = `${ring.origin} ${ring.epoch} ${command} ${owners.join()}`;
  const id = murmur3(new TextEncoder().encode(text)).toString(16).padStart(8, '0');
  const lists = preferenceLists(owners, replicationFactor, zones);
  const countOf = (list: readonly string[], node: string) =>
    list.filter((owner) => owner === node).length;
  const shares = ring.nodes.map((node) => ({
    node,
    tokensOwned: countOf(ring.owners, node),
    tokensOwnedAfter: countOf(owners, node),
    tokensCopied: lists.filter((list, token) => list.includes(node) && !ring.holds(node, token))
      .length,
  }));
  return { id, command, owners, ...settings, leaver, shares };
}
