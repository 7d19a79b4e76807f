/**
 * Checks the premises of transactions:
 *
 * - A coordinator commits only after a quorum of each written key has acknowledged its intent.
 * - A transaction is applied only if a quorum of each key has confirmed its base after all those intents.
 * - A replica confirms no base below its own version, and none beside a newer proposal or another intent.
 * - A replica answers no linearizable read and casts no vote while it has an intent from before the request.
 * - A decision has one outcome, and no replica stores a transaction's record without a commit.
 * - A replica keeps an intent that it has acknowledged until the attempt has failed, or until it holds that
 *   version or a newer one. The exception is a recovery that cannot catch up for longer than any request lives.
 * - A commit is deleted only after a quorum has stored each of its records, or a newer one.
 * - No GC threshold passes a committed record that has not been stored.
 */
import { bytesToMapKey, formatHex } from '../../../src/base/bytes.ts';
import { requestLifeMsMax } from '../../../src/base/limits.ts';
import { isDecisionKey } from '../../../src/model/decision-key.ts';
import { isWithin, rangeUpTo } from '../../../src/model/key-range.ts';
import { TokenSet } from '../../../src/model/token-set.ts';
import type { TransactionResult, TransactionStep } from '../../../src/model/transaction.ts';
import {
  compareVersions,
  formatVersion,
  isThresholdVersion,
  type Version,
  versionAfter,
} from '../../../src/model/version.ts';
import { madeAt, type Value, type VersionedValue } from '../../../src/model/versioned-value.ts';
import type { HeldIntent } from '../../../src/server/storage/records/intents.ts';
import { decodeCommit } from '../../../src/server/transactions/decision.ts';
import { type AuditedCluster, type AuditedKey, entryOf, isQuorum } from './audited-cluster.ts';
import type { AuditedNode, OnReply } from './audited-node.ts';

/** A record in a commit. */
export interface CommittedWrite {
  readonly key: AuditedKey;
  readonly record: VersionedValue;
}

/** One attempt of a transaction, which has its own decision key. */
interface Attempt {
  /** When each node first acknowledged each intent; see {@link AuditedCluster.nextSequence}. */
  readonly holders: Map<AuditedKey, Map<string, number>>;
  /** When a quorum of every written key had done so. Set when the coordinator commits. */
  intendedAt?: number;
  /** The first decision that a replica has begun to store. */
  outcome?: string;
  /** Set once that is a commit. */
  writes?: readonly CommittedWrite[];
  /** Removals of intents that are violations if the attempt commits. */
  readonly earlyRemovals: string[];
}

const idHexLength = 32;

export class TransactionAudit {
  /** The records of every committed transaction. */
  readonly commits: (readonly CommittedWrite[])[] = [];
  readonly #cluster: AuditedCluster;
  /** By the request ID of its records, which is the end of its decision key. */
  readonly #attempts = new Map<string, Attempt>();
  /** By key and base, when the latest `intend` request that each node has confirmed arrived there. */
  readonly #confirmations = new Map<string, Map<string, number>>();
  readonly #unstored = new Set<CommittedWrite>();

  constructor(cluster: AuditedCluster) {
    this.#cluster = cluster;
  }

  /** Whether a transaction has made a record, which therefore needs no Paxos round on its own key. */
  hasMade({ origin }: VersionedValue): boolean {
    return origin !== undefined && this.#attempts.has(origin.requestId);
  }

  observe(node: AuditedNode): void {
    const { coordinator, gcThresholds, storage } = node.parts;
    this.#observeIntents(node);
    this.#observeConfirmations(node);
    this.#observeWaits(node);
    node.before(coordinator, 'transact', (steps) => {
      const startAt = this.#cluster.nextSequence();
      return node.onFulfilled((result: TransactionResult) => {
        if (result.isApplied) this.#checkValidated(node, steps, result.versions, startAt);
      });
    });
    node.before(coordinator, 'writeIf', ({ key, change }) => {
      if (!isDecisionKey(key) || change.kind !== 'write') return;
      const { condition, value } = change;
      const attempt = this.#attemptOf(key);
      if (value !== undefined) this.#checkIntended(node, attempt, writesIn(node, value));
      else if (condition.kind === 'version' && condition.version.number === 1)
        this.#checkStored(node, attempt.writes ?? []);
    });
    node.before(storage, 'applyBatch', (records) => {
      for (const { key, record } of records) {
        if (isDecisionKey(key)) this.#onDecision(node, key, record);
        else if (this.hasMade(record)) this.#checkCommitted(node, key, record);
      }
    });
    node.before(gcThresholds, 'raise', (tokens, clockOf) => {
      const raised = new Set(this.#unstored.size === 0 ? [] : tokens);
      for (const write of this.#unstored) {
        const { key, record } = write;
        if (isStored(write)) this.#unstored.delete(write);
        else if (raised.has(key.token) && isPassed(write, clockOf(key.token)))
          node.report(`passes the committed ${formatVersion(record.version)} in GC`, key);
      }
    });
  }

  #attemptOf(decisionKey: Uint8Array): Attempt {
    const requestId = formatHex(decisionKey).slice(-idHexLength);
    return entryOf(this.#attempts, requestId, () => ({ holders: new Map(), earlyRemovals: [] }));
  }

  #observeIntents(node: AuditedNode): void {
    const { intents } = node.parts.storage;
    const acknowledgedAtMs = new WeakMap<HeldIntent, number>();
    node.onRequest(['intend'], ({ intent }) => {
      if (intent === undefined) return undefined;
      const { holders } = this.#attemptOf(intent.decision.key);
      const key = node.keyOf(intent.key);
      return ({ outcome }) => {
        if (outcome !== 'ok') return;
        entryOf(holders, key, () => new Map()).getOrInsert(node.name, this.#cluster.nextSequence());
        const held = intents.find(intent);
        if (held) acknowledgedAtMs.getOrInsert(held, node.host.monotonicMs());
      };
    });
    node.before(intents, 'remove', (held) => {
      const heldMs = node.host.monotonicMs() - (acknowledgedAtMs.get(held) ?? -Infinity);
      if (heldMs >= requestLifeMsMax || !isHeld(node, held)) return;
      const key = node.keyOf(held.key);
      if (!node.isComplete(key.token) || !node.lacks(key, held.version)) return;
      const attempt = this.#attemptOf(held.decision.key);
      const version = formatVersion(held.version);
      const problem = `key ${formatHex(key.key)}: ${node.name} removes the intent of the committed ${version} before it holds that version`;
      if (attempt.writes === undefined) attempt.earlyRemovals.push(problem);
      else this.#cluster.problems.add(problem);
    });
  }

  #observeConfirmations(node: AuditedNode): void {
    const { storage } = node.parts;
    node.onRequest(['intend'], ({ key: bytes, base, intent }) => {
      const [key, arrivedAt] = [node.keyOf(bytes), this.#cluster.nextSequence()];
      const own = intent && storage.intents.find(intent);
      const others = storage.intents.of(bytes).filter((held) => held !== own);
      const stored = node.inspect(() => storage.newestVersionOf(bytes));
      const ballotOf = () => node.inspect(() => storage.proposalOf(bytes)?.ballot);
      const proposed = node.inspect(() => storage.proposalOf(bytes)?.record.version);
      const ballot = compareVersions(proposed, base) > 0 ? ballotOf() : undefined;
      return ({ outcome }) => {
        if (outcome !== 'ok') return;
        const report = (reason: string) =>
          node.report(`confirms the base ${formatVersion(base)} despite ${reason}`, key);
        if (compareVersions(stored, base) > 0) report(formatVersion(stored));
        if (others.some((held) => isHeld(node, held))) report('another intent');
        if (ballot && compareVersions(ballot, ballotOf()) === 0) report('a proposal');
        const nodes = entryOf(
          this.#confirmations,
          nameOf(bytes, intent?.version ?? versionAfter(base)),
          () => new Map<string, number>(),
        );
        nodes.set(node.name, Math.max(arrivedAt, nodes.get(node.name) ?? 0));
      };
    });
  }

  #observeWaits(node: AuditedNode): void {
    const { intents } = node.parts.storage;
    const requireRemoved = (
      operation: string,
      earlier: readonly HeldIntent[],
    ): OnReply | undefined => {
      if (earlier.length === 0) return undefined;
      return ({ outcome }) => {
        const held = earlier.find((intent) => isHeld(node, intent));
        if (held && ['ok', 'prepared', 'slice'].includes(outcome))
          node.report(`answers ${operation} despite an intent`, node.keyOf(held.key));
      };
    };
    node.onRequest(['prepare', 'accept'], ({ operation, key }) =>
      requireRemoved(operation, intents.of(key)),
    );
    node.onRequest(['read-value', 'read-version'], ({ operation, epoch, key, passesIntents }) =>
      requireRemoved(operation, epoch === undefined || passesIntents ? [] : intents.of(key)),
    );
    node.onRequest(['read-slice'], (request) => {
      const { operation, epoch, passesIntents, range, tokens, isReverse } = request;
      if (epoch === undefined || passesIntents) return undefined;
      const earlier = intents.all();
      return (reply) => {
        const last = reply.outcome === 'slice' ? reply.last : undefined;
        const covered = last === undefined ? range : rangeUpTo(range, last, isReverse);
        const isRead = ({ key }: HeldIntent) =>
          isWithin(key, covered) && TokenSet.fromBytes(tokens).has(node.keyOf(key).token);
        requireRemoved(operation, earlier.filter(isRead))?.(reply);
      };
    });
  }

  #checkIntended(node: AuditedNode, attempt: Attempt, writes: readonly CommittedWrite[]): void {
    for (const { key, record } of writes) {
      const holders = attempt.holders.get(key) ?? new Map<string, number>();
      const isQuorumAt = (at: number) =>
        this.#isQuorumInAnyRing(node, key, (name) => (holders.get(name) ?? Infinity) <= at);
      const intendedAt = holders.values().find(isQuorumAt);
      if (intendedAt === undefined)
        node.report(`commits ${formatVersion(record.version)} without a quorum of intents`, key);
      attempt.intendedAt = Math.max(attempt.intendedAt ?? 0, intendedAt ?? 0);
    }
  }

  /** @param startAt when the call started, which is all that precedes the validation of a read-only one. */
  #checkValidated(
    node: AuditedNode,
    steps: readonly TransactionStep[],
    versions: readonly (Version | undefined)[],
    startAt: number,
  ): void {
    const first = steps.findIndex(({ write }) => write !== undefined);
    const written = steps[first] && node.keyOf(steps[first].key);
    const requestId = written?.records.get(formatVersion(versions[first]))?.origin?.requestId;
    const intendedAt = this.#attempts.get(requestId ?? '')?.intendedAt ?? startAt;
    for (const [index, { key, write }] of steps.entries()) {
      const next = write === undefined ? versionAfter(versions[index]) : versions[index];
      const nodes = this.#confirmations.get(nameOf(key, next));
      const hasConfirmed = (name: string) => (nodes?.get(name) ?? 0) > intendedAt;
      if (!this.#isQuorumInAnyRing(node, node.keyOf(key), hasConfirmed))
        node.report('applies a transaction whose base no quorum has validated', node.keyOf(key));
    }
  }

  #checkStored(node: AuditedNode, writes: readonly CommittedWrite[]): void {
    for (const { key, record } of writes) {
      const hasStored = (name: string) =>
        [...key.writes.values()].some((stored) =>
          stored.some(
            (write) =>
              write.by.name === name && compareVersions(write.record.version, record.version) >= 0,
          ),
        ) || this.#cluster.nodes.get(name)?.lacks(key, record.version) !== true;
      if (!isStored({ key, record }) || !this.#isQuorumInAnyRing(node, key, hasStored))
        node.report(`deletes a commit before ${formatVersion(record.version)} is stored`, key);
    }
  }

  #isQuorumInAnyRing(node: AuditedNode, key: AuditedKey, has: (name: string) => boolean): boolean {
    const rings = [node.ring, ...this.#cluster.rings.values()];
    return rings.some((ring) => isQuorum(ring.placeOf(key.token), has));
  }

  #onDecision(
    node: AuditedNode,
    key: Uint8Array,
    { version, value, origin }: VersionedValue,
  ): void {
    if (version.number !== 1) {
      if (value !== undefined) node.report('stores a commit that is not its first decision');
      return;
    }
    const attempt = this.#attemptOf(key);
    const kind = value === undefined ? 'abort' : 'commit';
    const outcome = `${kind} ${formatVersion(version)} of request ${origin?.requestId}`;
    attempt.outcome ??= outcome;
    if (attempt.outcome !== outcome)
      node.report(`stores the ${outcome} after the ${attempt.outcome}`, node.keyOf(key));
    if (value === undefined || attempt.writes !== undefined) return;
    attempt.writes = writesIn(node, value);
    this.commits.push(attempt.writes);
    for (const write of attempt.writes) this.#unstored.add(write);
    for (const problem of attempt.earlyRemovals) this.#cluster.problems.add(problem);
  }

  #checkCommitted(node: AuditedNode, bytes: Uint8Array, { version, origin }: VersionedValue): void {
    const isSame = ({ key, record }: CommittedWrite) =>
      bytesToMapKey(key.key) === bytesToMapKey(bytes) &&
      compareVersions(record.version, version) === 0;
    if (!this.#attempts.get(origin?.requestId ?? '')?.writes?.some(isSame))
      node.report(`stores ${formatVersion(version)} without a commit`, node.keyOf(bytes));
  }
}

/** Names a base by its successor. */
function nameOf(key: Uint8Array, successor: Version | undefined): string {
  return `${formatHex(key)} ${formatVersion(successor)}`;
}

function isHeld(node: AuditedNode, intent: HeldIntent): boolean {
  return node.parts.storage.intents.find(intent) === intent;
}

function writesIn(node: AuditedNode, commit: Value): CommittedWrite[] {
  const owned = { ...commit, bytes: Uint8Array.from(commit.bytes) };
  return (decodeCommit(owned) ?? []).map(({ key, record }) => ({ key: node.keyOf(key), record }));
}

/** Whether any replica has begun to store a record, or a later write of its key. */
function isStored({ key, record }: CommittedWrite): boolean {
  return key.records
    .values()
    .some(
      ({ version }) =>
        !isThresholdVersion(version) && compareVersions(version, record.version) >= 0,
    );
}

/** Whether a threshold would hide a record. A chain of conditional writes continues under its old clock. */
function isPassed({ record }: CommittedWrite, threshold: bigint): boolean {
  const isCreate = record.version.number === 1 && record.origin?.keyAbsentSince !== undefined;
  return madeAt(record) < threshold || (isCreate && record.version.clock < threshold);
}
