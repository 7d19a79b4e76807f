/**
 * Checks the premises of a GC round:
 *
 * - Every replica completes a step before the next begins, and {@link PaxosRules} decide the outcome.
 * - No replica opens a round while it may hold an acknowledged record only as a proposal, which the round does not copy.
 * - Before the commit, each replica has listed what it stored below the target while the round was open.
 */
import type { Token } from '../../../src/model/partitioner.ts';
import { TokenSet } from '../../../src/model/token-set.ts';
import {
  compareVersions,
  formatVersion,
  isThresholdVersion,
  type Version,
} from '../../../src/model/version.ts';
import { madeAt } from '../../../src/model/versioned-value.ts';
import { PaxosRules, type Vote } from '../../simulation/checkers/paxos-rules.ts';
import {
  type AuditedCluster,
  type AuditedKey,
  entryOf,
  isQuorum,
  type StoredWrite,
} from './audited-cluster.ts';
import type { AuditedNode, OnReply, RequestOf } from './audited-node.ts';

/** In their order. A settle counts only after the close, which `gc-prepare` requests. */
const steps = ['gc-join', 'gc-open', 'repair-tokens', 'gc-prepare', 'gc-settle'] as const;
const leaderBallot = 1n;

interface Round {
  readonly tokens: TokenSet;
  readonly target: bigint;
  readonly replicas: readonly string[];
  /** For each step and replica that has completed it, when the step took effect. */
  readonly completed: Map<string, number>;
  /** By replica, the versions that it has listed. */
  readonly listed: Map<string, Map<AuditedKey, Version>>;
  readonly rules: PaxosRules;
}

export class GcRoundAudit {
  readonly #cluster: AuditedCluster;
  readonly #rounds = new Map<bigint, Round>();

  constructor(cluster: AuditedCluster) {
    this.#cluster = cluster;
  }

  observe(node: AuditedNode): void {
    node.onRequest(['gc-join'], (request) => this.#onJoin(node, request));
    node.onRequest(['gc-open'], (request) => this.#onOpen(node, request));
    node.onRequest(steps, (request) => this.#onStep(node, request));
    node.onRequest(['gc-promise', 'gc-commit', 'gc-abort'], (request) =>
      this.#onVote(node, request),
    );
    node.onRequest(['gc-list'], (request) => (reply) => {
      const round = this.#rounds.get(request.round);
      if (round === undefined || reply.outcome !== 'listed') return;
      const listed = entryOf(round.listed, node.name, () => new Map());
      for (const { key, version } of reply.keys) listed.set(node.keyOf(key), version);
    });
    node.before(node.disk.gcVotes, 'set', ({ round, accepted, isCommit }) =>
      node.onFulfilled(() => {
        this.#rounds.get(round)?.rules.addDurable(node.name, voteOf(accepted, isCommit));
      }),
    );
  }

  isCommitted(token: Token, threshold: bigint): boolean {
    return [...this.#rounds.values()].some(
      ({ tokens, target, rules }) =>
        target === threshold && tokens.has(token) && rules.isChosen('commit'),
    );
  }

  #onJoin(node: AuditedNode, request: RequestOf<'gc-join'>): undefined {
    const tokens = TokenSet.fromBytes(request.tokens);
    entryOf(this.#rounds, request.round, () => ({
      tokens,
      target: request.clock,
      replicas: node.ring.preferenceList(tokens.tokens()[0] ?? 0),
      completed: new Map(),
      listed: new Map(),
      rules: new PaxosRules(),
    }));
  }

  #onOpen(node: AuditedNode, request: RequestOf<'gc-open'>): OnReply {
    const tokens = this.#rounds.get(request.round)?.tokens;
    const doubted = node.parts.storage.proposals.doubtedKeys().map((key) => node.keyOf(key));
    return ({ outcome }) => {
      const key = doubted.find(({ token }) => tokens?.has(token));
      if (key && outcome === 'thresholds')
        node.report('opens a GC round with the key in doubt', key);
    };
  }

  #onStep(node: AuditedNode, request: RequestOf<(typeof steps)[number]>): OnReply | undefined {
    const { operation } = request;
    const round = this.#rounds.get(request.round);
    if (round === undefined) return undefined;
    const late = lateFor(round, steps.indexOf(operation));
    if (late && operation !== 'gc-settle') node.report(`is sent ${operation} before ${late}`);
    if (late) return undefined;
    const [arrivedAt, arrivedAtMs] = [this.#cluster.nextSequence(), node.host.monotonicMs()];
    return (reply) => {
      if (reply.outcome !== 'thresholds' && !(reply.outcome === 'copying' && reply.isDone)) return;
      // Writes that arrive together with an open may be admitted before it, and stored after it.
      const at = operation === 'gc-open' ? this.#cluster.nextSequence() : arrivedAt;
      round.completed.set(`${operation} ${node.name}`, at);
      // Every flush takes simulated time.
      const mustFlush = operation === 'gc-open' || operation === 'gc-prepare';
      if (mustFlush && node.host.monotonicMs() === arrivedAtMs)
        node.report(`completes ${operation} without a flush`);
    };
  }

  #onVote(
    node: AuditedNode,
    request: RequestOf<'gc-promise' | 'gc-commit' | 'gc-abort'>,
  ): OnReply | undefined {
    const { operation, clock } = request;
    const round = this.#rounds.get(request.round);
    if (round === undefined) return undefined;
    const { rules } = round;
    const vote = voteOf(clock, operation === 'gc-commit');
    const { addPromise, addVote } = rules.beginReply(
      node.name,
      node.diskId,
      node.diskId,
      vote.ballot,
    );
    if (operation === 'gc-commit' && !rules.isProposed()) this.#checkSettled(node, round);
    if (operation !== 'gc-promise')
      node.report(rules.addProposal(vote, (has) => isQuorum(round, has), clock !== leaderBallot));
    return (reply) => {
      if (reply.outcome !== 'gc-vote') return;
      const accepted = reply.ballot === 0n ? undefined : voteOf(reply.ballot, reply.isCommit);
      node.report(operation === 'gc-promise' ? addPromise({ vote: accepted }) : addVote(vote));
    };
  }

  #checkSettled(node: AuditedNode, round: Round): void {
    const late = lateFor(round, steps.length);
    if (late) node.report(`is sent gc-commit before ${late}`);
    if (late || round.replicas.length === 1) return;
    for (const key of this.#cluster.keysOf(round.tokens.tokens())) {
      for (const { record, by } of this.#cluster.writesOf(key, node.ring, (it) =>
        mustList(round, it),
      )) {
        if (compareVersions(round.listed.get(by.name)?.get(key), record.version) < 0)
          node.report(
            `is sent gc-commit before ${by.name} has listed ${formatVersion(record.version)}`,
            key,
          );
      }
    }
  }
}

/** Whether a write changed the history below a round's target, at a time when its copy may have missed that. */
function mustList({ completed, target }: Round, { record, by, begunAt }: StoredWrite): boolean {
  const [openedAt = 0, closedAt = 0] = ['gc-open', 'gc-prepare'].map((step) =>
    completed.get(`${step} ${by.name}`),
  );
  // A threshold that a read writes back is no write of the key.
  if (isThresholdVersion(record.version)) return false;
  const isOld = madeAt(record) < target || (record.origin?.keyAbsentSince ?? target) < target;
  return isOld && record.version.clock < target && begunAt > openedAt && begunAt < closedAt;
}

/** Names a replica that has not completed the step before the given one, if any. */
function lateFor({ replicas, completed }: Round, step: number): string | undefined {
  const previous = steps[step - 1];
  const late = previous && replicas.find((name) => !completed.has(`${previous} ${name}`));
  return late && `${late} has completed ${previous}`;
}

function voteOf(ballot: bigint, isCommit: boolean): Vote {
  return { ballot: { clock: ballot, node: 'gc' }, value: isCommit ? 'commit' : 'abort' };
}
