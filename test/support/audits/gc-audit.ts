/**
 * Checks the premises of tombstone GC:
 *
 * - Every replica completes a step of a round before the next begins, and {@link PaxosRules} decide its outcome.
 * - A replica joins a round only with every record that it has acknowledged, not just its proposal.
 * - A GC threshold comes from a committed round, never decreases, and is closed on every replica.
 * - A replica adopts a threshold only if it agrees with all others about the records below it.
 * - No new record is stored below a closed timestamp, and no collected key returns.
 * - Only collected records are purged, and only expired values are dropped.
 */
import type { Token } from '../../../src/model/partitioner.ts';
import { TokenSet } from '../../../src/model/token-set.ts';
import { compareVersions, formatVersion, isThresholdVersion } from '../../../src/model/version.ts';
import { absentSince, madeAt, type VersionedValue } from '../../../src/model/versioned-value.ts';
import { expiryGraceMs } from '../../checkers/expiry.ts';
import { PaxosRules, type Vote } from '../../checkers/paxos-rules.ts';
import { type AuditedCluster, type AuditedKey, entryOf, isQuorum } from './audited-cluster.ts';
import type { AuditedNode, OnReply, RequestOf } from './audited-node.ts';
import type { RingAudit } from './ring-audit.ts';

/** In their order. A settle counts only after the close, which `gc-prepare` requests. */
const steps = ['gc-join', 'gc-open', 'repair-tokens', 'gc-prepare', 'gc-settle'] as const;
const leaderBallot = 1n;

interface Round {
  readonly tokens: TokenSet;
  readonly target: bigint;
  readonly replicas: readonly string[];
  /** Each step and replica that has completed it. */
  readonly completed: Set<string>;
  readonly rules: PaxosRules;
}

export class GcAudit {
  readonly #cluster: AuditedCluster;
  readonly #ring: RingAudit;
  readonly #rounds = new Map<bigint, Round>();
  /** By token, the highest threshold of any node. */
  readonly #highest = new Map<Token, bigint>();
  /** By copy and token, the highest durable threshold. */
  readonly #durable = new Map<string, bigint>();
  /** The puts and deletes that coordinators have sent, by version. */
  readonly #sent = new Set<string>();

  constructor(cluster: AuditedCluster, ring: RingAudit) {
    this.#cluster = cluster;
    this.#ring = ring;
  }

  observe(node: AuditedNode): void {
    node.onRequest(steps, (request) => this.#onStep(node, request));
    node.onRequest(['gc-promise', 'gc-commit', 'gc-abort'], (request) =>
      this.#onVote(node, request),
    );
    node.before(node.disk.gcVotes, 'set', ({ round, accepted, isCommit }) =>
      node.onFulfilled(() => {
        this.#rounds.get(round)?.rules.addDurable(node.name, voteOf(accepted, isCommit));
      }),
    );
    node.onRequest(['store', 'accept'], (request) => {
      const { version } = request.operation === 'accept' ? request.proposal : request.record;
      this.#sent.add(formatVersion(version));
      return undefined;
    });
    node.onStore((key, record) => node.report(this.#problemOfStoring(node, key, record), key));
    this.#observeThresholds(node);
    this.#observeRemovals(node);
  }

  #onStep(node: AuditedNode, request: RequestOf<(typeof steps)[number]>): OnReply | undefined {
    if (request.operation === 'gc-join') {
      const tokens = TokenSet.fromBytes(request.tokens);
      const replicas = node.ring.preferenceList(tokens.tokens()[0] ?? 0);
      const begun = { tokens, target: request.clock, replicas, completed: new Set<string>() };
      entryOf(this.#rounds, request.round, () => ({ ...begun, rules: new PaxosRules() }));
    }
    const { operation } = request;
    const round = this.#rounds.get(request.round);
    if (round === undefined) return undefined;
    const late = lateFor(round, steps.indexOf(operation));
    if (late && operation !== 'gc-settle') node.report(`is sent ${operation} before ${late}`);
    if (late) return undefined;
    const arrivedAtMs = node.host.monotonicMs();
    return (reply) => {
      if (reply.outcome !== 'thresholds' && !(reply.outcome === 'copying' && reply.isDone)) return;
      round.completed.add(`${operation} ${node.name}`);
      if (request.operation === 'gc-join')
        this.#checkJoined(node, TokenSet.fromBytes(request.tokens));
      // Every flush takes simulated time.
      const mustFlush = operation === 'gc-open' || operation === 'gc-prepare';
      if (mustFlush && node.host.monotonicMs() === arrivedAtMs)
        node.report(`completes ${operation} without a flush`);
    };
  }

  #checkJoined(node: AuditedNode, tokens: TokenSet): void {
    for (const key of this.#cluster.keysOf(tokens.tokens())) {
      const { version } = key.writes.get(node.copyOf(key.token))?.at(-1)?.record ?? {};
      if (version && node.parts.storage.proposals.isDoubted(key.key) && node.lacks(key, version))
        node.report(`joins a GC round with only a proposal of ${formatVersion(version)}`, key);
    }
  }

  #onVote(node: AuditedNode, request: RequestOf<'gc-promise' | 'gc-commit' | 'gc-abort'>) {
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
    const late = operation === 'gc-commit' && lateFor(round, steps.length);
    if (late) node.report(`is sent gc-commit before ${late}`);
    if (operation !== 'gc-promise')
      node.report(rules.addProposal(vote, (has) => isQuorum(round, has), clock !== leaderBallot));
    const onReply: OnReply = (reply) => {
      if (reply.outcome !== 'gc-vote') return;
      const accepted = reply.ballot === 0n ? undefined : voteOf(reply.ballot, reply.isCommit);
      node.report(operation === 'gc-promise' ? addPromise({ vote: accepted }) : addVote(vote));
    };
    return onReply;
  }

  #observeThresholds(node: AuditedNode): void {
    const { gcThresholds } = node.parts;
    const held = () => node.ring.tokensHeld(node.name).tokens();
    // A restored cluster starts with the thresholds of its snapshots.
    for (const token of held()) this.#noteHighest(token, gcThresholds.gcThresholdOf(token));
    const complete = held().filter((token) => node.parts.bootstrap.isBootstrapped(token));
    if (node.parts.rebuild === undefined) this.#checkClocks(node, complete);
    node.before(gcThresholds, 'raise', (tokens, clockOf) => {
      const raised = [...tokens].filter((token) => clockOf(token) > gcThresholds.newest.of(token));
      for (const token of raised) this.#onRaise(node, token, clockOf(token));
      return node.onFulfilled(() => this.#checkComplete(node, tokens));
    });
    node.before(gcThresholds, 'setClosedTimestamps', (tokens) => () => {
      this.#checkComplete(node, tokens);
    });
    node.before(gcThresholds, 'begin', (tokens) => () => this.#checkClosed(node, tokens));
  }

  #noteHighest(token: Token, threshold: bigint): boolean {
    const isHigher = threshold > (this.#highest.get(token) ?? 0n);
    if (isHigher) this.#highest.set(token, threshold);
    return isHigher;
  }

  #onRaise(node: AuditedNode, token: Token, threshold: bigint): void {
    if (this.#noteHighest(token, threshold)) {
      const isCommitted = [...this.#rounds.values()].some(
        ({ tokens, target, rules }) =>
          target === threshold && tokens.has(token) && rules.isChosen('commit'),
      );
      if (!isCommitted) node.report(`raises the GC threshold of token ${token} without a commit`);
      for (const other of this.#cluster.nodes.values()) this.#checkComplete(other, [token]);
    }
    // A rebuild adopts the thresholds first, and serves nothing until it has copied the records.
    if (node.parts.rebuild?.status().isOver === false || !node.ring.holds(node.name, token)) return;
    for (const key of this.#cluster.keysOf([token]))
      node.report(this.#disagreementOn(node, key, threshold), key);
  }

  #checkComplete(node: AuditedNode, tokens: Iterable<Token>): void {
    this.#checkClocks(
      node,
      [...tokens].filter((token) => node.isComplete(token)),
    );
  }

  #checkClocks(node: AuditedNode, tokens: readonly Token[]): void {
    this.#checkClosed(node, tokens);
    for (const token of tokens) {
      const name = `${node.copyOf(token)} ${token}`;
      const threshold = node.parts.gcThresholds.gcThresholdOf(token);
      if (threshold < (this.#durable.get(name) ?? 0n)) node.report('lowers a GC threshold');
      else this.#durable.set(name, threshold);
    }
  }

  #checkClosed(node: AuditedNode, tokens: readonly Token[]): void {
    const { gcThresholds } = node.parts;
    const isOpen = (token: Token) =>
      gcThresholds.closedTimestampOf(token) < (this.#highest.get(token) ?? 0n);
    if (tokens.some(isOpen)) node.report('admits writes below the GC threshold of another replica');
  }

  #disagreementOn(node: AuditedNode, key: AuditedKey, threshold: bigint): string | undefined {
    const found = node.inspect(() => ({ own: node.parts.storage.get(key.key) }));
    if (found === undefined) return undefined;
    const own = found.own && !isCollected(found.own, threshold) ? found.own : undefined;
    for (const { record, by } of this.#cluster.writesOf(key, node.ring)) {
      const isBehind = compareVersions(own?.version, record.version) < 0;
      if (!isBehind || record.version.clock >= threshold) continue;
      // A chain of conditional writes continues above the threshold under its old clock.
      const isWrong = isCollected(record, threshold)
        ? own !== undefined
        : (own === undefined || madeAt(record) < threshold) && !isDeleted(key, record, threshold);
      if (isWrong)
        return `adopts a GC threshold without ${formatVersion(record.version)} of ${by.name}`;
    }
    return undefined;
  }

  #problemOfStoring(
    node: AuditedNode,
    key: AuditedKey,
    record: VersionedValue,
  ): string | undefined {
    const { gcThresholds, storage } = node.parts;
    const closed = gcThresholds.closedTimestampOf(key.token);
    if (record.version.clock >= closed || isThresholdVersion(record.version)) return undefined;
    const found = node.inspect(() => ({ own: storage.get(key.key) }));
    if (!found || compareVersions(found.own?.version, record.version) >= 0) return undefined;
    const version = formatVersion(record.version);
    if (madeAt(record) < closed && this.#sent.has(version) && !key.records.has(version))
      return `is the first to store ${version}, below its closed timestamp`;
    const threshold = gcThresholds.gcThresholdOf(key.token);
    if (found.own || isCollected(record, threshold) || !node.isComplete(key.token))
      return undefined;
    return madeAt(record) < threshold ? `stores ${version} for a collected key` : undefined;
  }

  #observeRemovals(node: AuditedNode): void {
    const { gcThresholds, storage } = node.parts;
    const recordsOf = (keyed: Parameters<typeof storage.remove>[0]) =>
      keyed.flatMap(({ key, version }) => {
        const record = node.inspect(() => storage.get(key));
        const isHeld = record && compareVersions(record.version, version) === 0;
        return isHeld ? { key: node.keyOf(key), record } : [];
      });
    node.before(storage, 'remove', (keyed) => {
      for (const { key, record } of recordsOf(keyed)) {
        const threshold = gcThresholds.gcThresholdOf(key.token);
        if (!isCollected(record, threshold)) this.#ring.checkReleased(node, key, record);
      }
    });
    node.before(storage, 'dropValues', (keyed) => {
      for (const { key, record } of recordsOf(keyed)) {
        if ((record.value?.expireTimeMs ?? Infinity) > node.host.realtimeMs() - expiryGraceMs)
          node.report(`drops the value of ${formatVersion(record.version)} too early`, key);
      }
    });
  }
}

/** Names a replica that has not completed the step before the given one, if any. */
function lateFor({ replicas, completed }: Round, step: number): string | undefined {
  const previous = steps[step - 1];
  const late = previous && replicas.find((name) => !completed.has(`${previous} ${name}`));
  return late && `${late} has completed ${previous}`;
}

function isCollected(record: VersionedValue, threshold: bigint): boolean {
  return (absentSince(record) ?? threshold) < threshold;
}

/** The replica that stored a record may have its tombstone too, from a flush that a crash interrupted. */
function isDeleted(key: AuditedKey, { version }: VersionedValue, threshold: bigint): boolean {
  return [...key.records.values()].some(
    (later) => compareVersions(later.version, version) > 0 && isCollected(later, threshold),
  );
}

function voteOf(ballot: bigint, isCommit: boolean): Vote {
  return { ballot: { clock: ballot, node: 'gc' }, value: isCommit ? 'commit' : 'abort' };
}
