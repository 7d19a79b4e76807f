import { requiredAcks } from '../../../model/consistency-level.ts';
import { compareVersions, isThresholdVersion, type Version } from '../../../model/version.ts';
import type { VersionedValue } from '../../../model/versioned-value.ts';
import { Proposer } from '../../paxos/proposer.ts';
import { NodeMap, NodeSet } from '../../protocol/node-set.ts';
import { byVersion, type Proposal } from '../../protocol/paxos-messages.ts';
import { isMet } from '../../protocol/quorum-tally.ts';
import type { ReplicaReply } from '../../protocol/replica-messages.ts';
import type { ReplicaPlan } from '../plan/replica-plan.ts';
import type { Fate } from './own-ballots.ts';

/**
 * Decides how a conditional write goes on after it has asked the replicas to promise a ballot. Pure.
 *
 * The base of the write is the newest record in the answers of a majority. Three things can be in the
 * way. What another one has begun may be chosen already, and is finished first. A replica where the
 * condition did not hold has promised nothing. And if this request was tried before, it is bound to the
 * version of that try until it is certain that it can never take effect there: otherwise it could take
 * effect twice.
 */
export type PrepareStep =
  /** More answers are needed. */
  | { readonly kind: 'wait' }
  /** Too many replicas refused or failed: another ballot may do better. */
  | { readonly kind: 'again' }
  /** Some have promised nothing, since the condition did not hold for what they hold. */
  | { readonly kind: 'unpromised'; readonly base: Base }
  /** This may be chosen, and comes first. */
  | { readonly kind: 'finish'; readonly record: VersionedValue }
  /** Nothing is in the way of the version of the earlier try. */
  | { readonly kind: 'repeat'; readonly base: Base }
  /** The earlier try has taken effect. */
  | { readonly kind: 'applied' }
  /** Nobody can tell any more what became of the earlier try. */
  | { readonly kind: 'forgotten' }
  /** The write may take the version after this base, if its condition holds. */
  | { readonly kind: 'judge'; readonly base: Base };

/** What a write would take the place of. */
export interface Base {
  /** That of a floor for an absent key; `undefined` if it was never written. */
  readonly version: Version | undefined;
  readonly record: VersionedValue | undefined;
  /** Whether the record has its value. */
  readonly isWhole: boolean;
}

/** The ballot under which the newest record of a key was chosen. */
export interface CachedBallot {
  readonly ballot: Version;
  /** That of the ring whose replicas have promised it. */
  readonly epoch: number;
  readonly base: Base;
}

type Prepared = Extract<ReplicaReply, { readonly outcome: 'prepared' }>;

export class PrepareCore {
  readonly proposer: Proposer<Proposal>;
  readonly #plan: ReplicaPlan;
  readonly #asked: readonly string[];
  readonly #prepared: NodeMap<Prepared>;
  readonly #failed: NodeSet;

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

  /** A replica has not answered. @param promised the greater ballot that it has promised. */
  addFailure(node: string, promised?: Version): void {
    this.#failed.add(node);
    this.proposer.addRefusal(node, promised);
  }

  /** Who has answered what, which is as good as the answers to a read. */
  answers(): readonly (readonly [node: string, reply: Prepared])[] {
    return this.#asked.flatMap((node) => {
      const reply = this.#prepared.get(node);
      return reply === undefined ? [] : [[node, reply] as const];
    });
  }

  /**
   * @param own the version of the earlier try, if there was one.
   * @param fate what became of it under the ballots of this request.
   */
  step(own: Version | undefined, fate: Fate = 'unknown'): PrepareStep {
    const { quorums } = this.#plan;
    if (!isMet(quorums, (node) => this.#prepared.has(node))) {
      const mayAnswer = (node: string) => this.#asked.includes(node) && !this.#failed.has(node);
      return isMet(quorums, mayAnswer) ? { kind: 'wait' } : { kind: 'again' };
    }
    const answers = this.answers().map(([, reply]) => reply);
    const base = answers.reduce((left, right) =>
      compareVersions(left.version, right.version) < 0 ? right : left,
    );
    if (!answers.every(({ isPromised }) => isPromised)) return { kind: 'unpromised', base };
    const { inherited } = this.proposer;
    if (inherited && compareVersions(inherited.record.version, base.version) > 0) {
      return { kind: 'finish', record: inherited.record };
    }
    if (own === undefined) return { kind: 'judge', base };
    if (compareVersions(base.version, own) < 0) return { kind: 'repeat', base };
    return this.#resolve(own, fate, answers) ?? { kind: 'judge', base };
  }

  /**
   * Whether an earlier try has never been chosen, and never will be: a majority has not accepted it, but for
   * ballots that are known to be lost, and a majority accepts it no more, for it holds its version or a newer
   * one. Of a joint token only the old replicas know what was before.
   */
  #isExcluded(own: Version, isLost: boolean): boolean {
    const [{ nodes } = { nodes: [] }] = this.#plan.quorums;
    const required = requiredAcks('QUORUM', nodes.length);
    const isMajority = (is: (reply: Prepared) => boolean) =>
      isMet([{ nodes, required }], (node) => {
        const reply = this.#prepared.get(node);
        return reply !== undefined && is(reply);
      });
    return (
      isMajority(({ version }) => compareVersions(version, own) >= 0) &&
      isMajority(({ known }) => known === 'never' || (isLost && known === 'accepted-from-asker'))
    );
  }

  /** What became of an earlier try whose version is taken; `undefined` if it never took effect. */
  #resolve(own: Version, fate: Fate, answers: readonly Prepared[]): PrepareStep | undefined {
    // A floor that passes a record before it is stored takes it away, whoever has accepted it.
    const isCovered = answers.some(
      ({ version }) => isThresholdVersion(version) && compareVersions(version, own) > 0,
    );
    const isChosen = fate === 'chosen' && !isCovered;
    if (isChosen || answers.some(({ known }) => known === 'chosen')) return { kind: 'applied' };
    if (answers.some(({ known }) => known === 'other')) return undefined;
    if (this.#isExcluded(own, fate === 'lost')) return undefined;
    // What has passed it here, a newer record or a floor, will soon have passed it everywhere.
    const isBehind = answers.some(({ version }) => compareVersions(version, own) < 0);
    if (isBehind || fate === 'open') return { kind: 'again' };
    if (answers.length === this.#plan.replicas.length) return { kind: 'forgotten' };
    // The others may know.
    return answers.length + this.#failed.size === this.#asked.length
      ? { kind: 'again' }
      : { kind: 'wait' };
  }
}
