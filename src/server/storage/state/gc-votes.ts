import { asBuffer, encodeText } from '../../../base/bytes.ts';
import type { Token } from '../../../model/partitioner.ts';
import { metaChanges, readMeta } from '../tables/meta-rows.ts';
import type { Tables } from '../tables/tables.ts';

/** Paxos acceptor state for the outcome of one tombstone GC round. */
export interface GcVote {
  readonly round: bigint;
  readonly tokens: readonly Token[];
  /** The GC threshold that the tokens get if the round commits. */
  readonly threshold: bigint;
  /** The replicas of the tokens when the round began, leader first. */
  readonly acceptors: readonly string[];
  readonly promised: bigint;
  /** Ballot under which `isCommit` was accepted; 0 if no outcome was. */
  readonly accepted: bigint;
  readonly isCommit: boolean;
}

type EncodedVote = [string, readonly Token[], string, readonly string[], string, string, boolean];

const rowKey = encodeText('gc-votes');
const format = 1;

/**
 * The undecided GC rounds of this node, in one `meta` row that exists only while there are any.
 * Changes are visible at once and durable when their promise resolves.
 */
export class GcVotes {
  readonly #tables: Tables;
  readonly #votes = new Map<bigint, GcVote>();

  constructor(tables: Tables) {
    this.#tables = tables;
    const bytes = readMeta(tables, rowKey);
    if (bytes === undefined) return;
    const [version, votes] = JSON.parse(asBuffer(bytes).toString()) as [number, EncodedVote[]];
    // An acceptor without state abstains, so ignoring a later format is safe.
    if (version !== format) return;
    for (const vote of votes.map(decode)) this.#votes.set(vote.round, vote);
  }

  all(): readonly GcVote[] {
    return [...this.#votes.values()];
  }

  get(round: bigint): GcVote | undefined {
    return this.#votes.get(round);
  }

  /** @throws StorageError. */
  set(vote: GcVote): Promise<void> {
    this.#votes.set(vote.round, vote);
    return this.#write();
  }

  /** @throws StorageError. */
  delete(round: bigint): Promise<void> {
    this.#votes.delete(round);
    return this.#write();
  }

  #write(): Promise<void> {
    const votes = this.all().map(encode);
    const value = votes.length === 0 ? undefined : encodeText(JSON.stringify([format, votes]));
    return this.#tables.write(metaChanges(rowKey, value));
  }
}

function encode(vote: GcVote): EncodedVote {
  const { round, tokens, threshold, acceptors, promised, accepted, isCommit } = vote;
  return [`${round}`, tokens, `${threshold}`, acceptors, `${promised}`, `${accepted}`, isCommit];
}

function decode(encoded: EncodedVote): GcVote {
  const [round, tokens, threshold, acceptors, promised, accepted, isCommit] = encoded;
  return {
    round: BigInt(round),
    tokens,
    threshold: BigInt(threshold),
    acceptors,
    promised: BigInt(promised),
    accepted: BigInt(accepted),
    isCommit,
  };
}
