import type { DataOrigin } from './codecs/frames.ts';

/**
 * Whether a node still has the data that its peers know. A node that has lost writes it
 * acknowledged, or returns with an old copy of its data, must not take part in quorums: reads would
 * go back in time.
 *
 * 1. Each data directory has a random id. A node remembers the ids of its peers' data as long as
 *    its own data lasts, and refuses a peer that comes with other data, except under rule 2.
 * 2. Data that is being rebuilt answers no reads yet, so it may replace any other. Peers tell the
 *    node the ids of the data that they knew before. The node keeps these ids for good and shows
 *    them to everybody, so that a peer that was away during the rebuild finds the id it knows among
 *    them. No clock is needed to say which of two directories is newer.
 * 3. Data that was replaced can never return, not even to finish its own rebuild.
 * 4. Data gets a mark when its node starts to serve, and another one every hour. A mark is a number
 *    and random bits. Peers remember the latest mark and refuse data without it, which is an old
 *    copy of the directory. The number alone would not do, since an old copy in use reaches the
 *    same number. It only tells which marks are too old to be in the list.
 *
 * A start that is refused makes no mark. Otherwise an old copy that is started again and again
 * would finally push the missing mark out of the list. A copy made from a running node within the
 * last hour cannot be told from the original.
 */

/** What a node remembers of a peer's data. */
export interface KnownData {
  readonly id: string;
  readonly replaced: readonly string[];
  /** The latest mark; 0 if there was none. */
  readonly mark: bigint;
}

/** What a node remembers of its peers' data, as long as its own data lasts. */
export interface PeerDataBook {
  knownOf(node: string): KnownData | undefined;
  /** Saves it; durable when it returns. */
  remember(node: string, known: KnownData): void;
  /** Forgets it: the node joins the ring anew, perhaps after it has left, and comes with other data. */
  forget(node: string): void;
}

/** What a node keeps about its own data, next to the data. */
export interface OwnData {
  readonly origin: DataOrigin;
  /** The id of the cluster; empty until {@link joinCluster}. */
  readonly clusterId: string;
  /** The cluster lineage of the snapshot that this data was restored from, if any. */
  readonly lineage?: string | undefined;
  /** Saves the id; resolves when it is durable. */
  joinCluster(clusterId: string): Promise<void>;
  /** Saves the ids of data that this data has replaced; in {@link origin} once durable. */
  addReplaced(ids: readonly string[]): void;
  /** Adds the next mark; in {@link origin} once durable. */
  mark(chance: bigint): void;
}

/** Why data is refused; see the rules. */
export type DataFault = 'in-memory' | 'other' | 'replaced' | 'old-copy';

/** A mark is a number followed by this many random bits. */
const chanceBits = 40n;

/** The mark after another one, or the first one after 0. */
export function nextMark(last: bigint, chance: bigint): bigint {
  return (((last >> chanceBits) + 1n) << chanceBits) | BigInt.asUintN(Number(chanceBits), chance);
}

/** Compares a node's data with what is known of that node; `undefined` if it is acceptable. */
export function judgeData(data: DataOrigin, known: KnownData | undefined): DataFault | undefined {
  if (known === undefined) return undefined;
  if (data.id === known.id) return lacksMark(data.marks, known.mark) ? 'old-copy' : undefined;
  if (data.id === '') return 'in-memory';
  if (known.replaced.includes(data.id)) return 'replaced';
  return data.isRebuilding || data.replaced.includes(known.id) ? undefined : 'other';
}

function lacksMark(marks: readonly bigint[], mark: bigint): boolean {
  const [first = 0n] = marks;
  const isInReach = mark >> chanceBits >= first >> chanceBits;
  return mark !== 0n && isInReach && !marks.includes(mark);
}

/** What to remember of data that was accepted; returns `known` itself if there is nothing new. */
export function learnData(data: DataOrigin, known: KnownData | undefined): KnownData | undefined {
  if (data.id === '') return known;
  const replaced = [...new Set([...formerIds(data.id, known), ...data.replaced])];
  const mark = data.marks.at(-1) ?? 0n;
  const isKnown =
    known?.id === data.id && known.mark === mark && known.replaced.length === replaced.length;
  return isKnown ? known : { id: data.id, replaced, mark };
}

/** The ids of a node's former data. */
export function formerIds(id: string, known: KnownData | undefined): readonly string[] {
  if (known === undefined) return [];
  return known.id === id ? known.replaced : [...known.replaced, known.id];
}
