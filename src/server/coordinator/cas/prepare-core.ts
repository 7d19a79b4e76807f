import { reached } from '../../../base/rare-paths.ts';
import { requiredAcks } from '../../../model/consistency-level.ts';
import { compareVersions, haveSameRoot, type Version } from '../../../model/version.ts';
import type { VersionedValue } from '../../../model/versioned-value.ts';
import { Proposer } from '../../paxos/proposer.ts';
import { NodeMap, NodeSet } from '../../protocol/node-set.ts';
import { byVersion, type Proposal } from '../../protocol/paxos-messages.ts';
import { isMet } from '../../protocol/quorum-tally.ts';
import type { ReplicaReply } from '../../protocol/replica-messages.ts';
import type { ReplicaPlan } from '../plan/replica-plan.ts';
import type { Fate } from './own-ballots.ts';

/** The next step of a conditional write, given the prepare replies so far. */
export type PrepareStep =
  /** More replies are needed. */
  | { readonly kind: 'wait' }
  /** This ballot cannot decide the write; retry with a new one. */
  | { readonly kind: 'again' }
  /** Some replicas lack the record or GC threshold that has passed the earlier attempt. */
  | { readonly kind: 'behind' }
  /** Some replicas withheld their promise because the condition failed on their record. */
  | { readonly kind: 'unpromised'; readonly base: Base }
  /** This record may be chosen, so it must be completed first. */
  | { readonly kind: 'finish'; readonly record: VersionedValue }
  /** The earlier attempt's version is still free; propose it again. */
  | { readonly kind: 'repeat'; readonly base: Base }
  /** The earlier attempt has taken effect. */
  | { readonly kind: 'applied' }
  /** No replica remembers the outcome of the earlier attempt. */
  | { readonly kind: 'forgotten' }
  /** The write may take the version after this base, if its condition holds. */
  | { readonly kind: 'judge'; readonly base: Base };

/** The state of the key that a write would replace. */
export interface Base {
  /** For an absent key, the GC threshold version, or `undefined` if there is none. */
  readonly version: Version | undefined;
  readonly record: VersionedValue | undefined;
  /** `false` if a large value was omitted from the record. */
  readonly hasFullValue: boolean;
  /** See `Leases.isRunning`. */
  readonly isLeaseRunning?: boolean | undefined;
}

/** The ballot under which the newest record of a key was chosen. */
export interface CachedBallot {
  readonly ballot: Version;
  /** Ring epoch in which the ballot was promised. */
  readonly epoch: number;
  readonly base: Base;
}

type Prepared = Extract<ReplicaReply, { readonly outcome: 'prepared' }>;

/**
 * Evaluates the replies to one Paxos prepare. Pure.
 *
 * The base of the write is the newest record that a majority reports. Three cases prevent proposing
 * on it directly:
 *
 * - An accepted proposal may already be chosen, and must be completed first.
 * - A replica at which the condition failed has not promised the ballot.
 * - The request has an earlier attempt: a record that it proposed without learning the outcome. It is
 *   bound to that version until the attempt can no longer take effect, or the write could apply twice.
 *   Each promise states what its replica remembers of the attempt (`known`).
 */
export class PrepareCore {
  readonly proposer: Proposer<Proposal>;
  readonly #plan: ReplicaPlan;
  readonly #asked: readonly string[];
  #prepared: NodeMap<Prepared>;
  readonly #failed: NodeSet;
  /** Whether {@link ignoreUnpromised} has discarded a reply. */
  hasIgnored = false;

  /** @param asked the replicas that can take part. */
  constructor(plan: ReplicaPlan, asked: readonly string[], ballot: Version) {
    this.#plan = plan;
    this.#asked = asked;
    this.#prepared = new NodeMap(plan.replicas);
    this.#failed = new NodeSet(plan.replicas);
    this.proposer = new Proposer(ballot, plan.quorums, asked, byVersion);
  }

  add(node: string, reply: Prepared): void {
    this.#prepared.set(node, reply);
    if (reply.isPromised) this.proposer.addPromise(node, reply.proposal);
  }

  /** Records a failure or refusal. @param promised the preempting ballot, if any. */
  addFailure(node: string, promised?: Version): void {
    this.#failed.add(node);
    this.proposer.addRefusal(node, promised);
  }

  hasReplied(node: string): boolean {
    return this.#prepared.has(node);
  }

  /**
   * Treats the replies without a promise as lost, so that a lagging replica costs no second prepare.
   *
   * @returns `false`, and changes nothing, unless the other replicas can still form a quorum.
   */
  ignoreUnpromised(): boolean {
    const mayPromise = (node: string) =>
      this.#prepared.get(node)?.isPromised ??
      (this.#asked.includes(node) && !this.#failed.has(node));
    if (!isMet(this.#plan.quorums, mayPromise)) return false;
    reached('cas: lagging replica withholds its promise');
    this.hasIgnored = true;
    const answers = this.answers();
    this.#prepared = new NodeMap(this.#plan.replicas);
    for (const [node, reply] of answers) {
      if (reply.isPromised) this.#prepared.set(node, reply);
      else this.addFailure(node);
    }
    return true;
  }

  /** The replies so far, as replies to a read. A record without its full value is omitted. */
  readReplies(): readonly (Pick<Prepared, 'version' | 'record'> & { readonly node: string })[] {
    return this.answers().map(([node, { version, record, hasFullValue }]) => ({
      node,
      version,
      record: hasFullValue ? record : undefined,
    }));
  }

  /** The replies so far. */
  answers(): readonly (readonly [node: string, reply: Prepared])[] {
    return this.#asked.flatMap((node) => {
      const reply = this.#prepared.get(node);
      return reply === undefined ? [] : [[node, reply] as const];
    });
  }

  /**
   * @param own the version of the earlier attempt, if any.
   * @param fate what this coordinator's own accept requests for that attempt have shown: a majority
   * (`chosen`), outstanding replies (`open`), or neither.
   * @param lost the ballots under which that attempt was certainly not chosen.
   */
  step(
    own: Version | undefined,
    fate: Fate = 'unknown',
    lost: readonly Version[] = [],
  ): PrepareStep {
    const { quorums } = this.#plan;
    if (!isMet(quorums, (node) => this.#prepared.has(node))) {
      const mayAnswer = (node: string) => this.#asked.includes(node) && !this.#failed.has(node);
      return isMet(quorums, mayAnswer) ? { kind: 'wait' } : { kind: 'again' };
    }
    const answers = this.answers().map(([, reply]) => reply);
    const base = answers.reduce(betterBase);
    if (!answers.every(({ isPromised }) => isPromised)) return { kind: 'unpromised', base };
    const { inherited } = this.proposer;
    if (inherited && compareVersions(inherited.record.version, base.version) > 0) {
      return { kind: 'finish', record: inherited.record };
    }
    if (own === undefined) return { kind: 'judge', base };
    if (compareVersions(base.version, own) < 0) return { kind: 'repeat', base };
    return this.#resolve(own, fate, lost) ?? { kind: 'judge', base };
  }

  /**
   * Whether an earlier attempt was never chosen and never will be. That takes a majority that never
   * accepted it, except under a ballot known to be lost, and a majority that can no longer accept it
   * because it holds that version or a newer one. For a joint token, only the old replicas have
   * this history.
   */
  #isExcluded(own: Version, lost: readonly Version[]): boolean {
    const [{ nodes } = { nodes: [] }] = this.#plan.quorums;
    const required = requiredAcks('QUORUM', nodes.length);
    const isMajority = (is: (reply: Prepared) => boolean) =>
      isMet([{ nodes, required }], (node) => {
        const reply = this.#prepared.get(node);
        return reply !== undefined && is(reply);
      });
    const isLost = (ballot: Version | undefined) =>
      lost.some((each) => compareVersions(each, ballot) === 0);
    return (
      isMajority(({ version }) => compareVersions(version, own) >= 0) &&
      isMajority(({ known, soleBallot }) => known === 'never' || isLost(soleBallot))
    );
  }

  /** Resolves an earlier attempt whose version is taken; `undefined` if it never took effect. */
  #resolve(own: Version, fate: Fate, lost: readonly Version[]): PrepareStep | undefined {
    const answers = this.answers().map(([, reply]) => reply);
    // A GC threshold that passes an uncommitted record discards it, even if it was chosen. A later
    // write can hide that threshold, so only the record's own chain proves that it took effect: the
    // record itself, or a conditional write that descends from it.
    const isInChain = ({ version }: Prepared) =>
      version !== undefined && haveSameRoot(version, own) && compareVersions(version, own) >= 0;
    const isChosen = fate === 'chosen' && answers.some(isInChain);
    if (isChosen || answers.some(({ known }) => known === 'chosen')) return { kind: 'applied' };
    if (answers.some(({ known }) => known === 'other')) return undefined;
    if (this.#isExcluded(own, lost)) return undefined;
    if (answers.some(({ version }) => compareVersions(version, own) < 0)) return { kind: 'behind' };
    if (fate === 'open') return { kind: 'again' };
    if (answers.length === this.#plan.replicas.length) return { kind: 'forgotten' };
    // The replicas that have not replied may know the outcome.
    return answers.length + this.#failed.size === this.#asked.length
      ? { kind: 'again' }
      : { kind: 'wait' };
  }
}

/** Prefers the newer record, and then the reply that knows more about a lease. */
function betterBase(left: Prepared, right: Prepared): Prepared {
  const order = compareVersions(left.version, right.version);
  if (order !== 0) return order < 0 ? right : left;
  // One replica whose timer has ended proves that the lease is free.
  const isLeaseRunning =
    (left.isLeaseRunning ?? right.isLeaseRunning) && (right.isLeaseRunning ?? true);
  return isLeaseRunning === left.isLeaseRunning ? left : { ...left, isLeaseRunning };
}
