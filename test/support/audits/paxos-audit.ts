import type { Token } from '../../../src/model/partitioner.ts';
import { compareVersions, formatVersion, type Version } from '../../../src/model/version.ts';
import type { Proposal } from '../../../src/server/protocol/paxos-messages.ts';
import { visibleVersion } from '../../../src/server/storage/records/visible-version.ts';
import { covers, PaxosRules, type Vote } from '../../simulation/checkers/paxos-rules.ts';
import { type AuditedCluster, type AuditedKey, entryOf, isQuorum } from './audited-cluster.ts';
import type { AuditedNode, OnReply, RequestOf } from './audited-node.ts';
import type { TransactionAudit } from './transaction-audit.ts';

/**
 * Applies {@link PaxosRules} to conditional writes, and checks that their promises and votes survive a
 * restart and move to a new replica with their token.
 */
export class PaxosAudit {
  readonly #cluster: AuditedCluster;
  readonly #transactions: TransactionAudit;
  readonly #rules = new Map<AuditedKey, PaxosRules>();
  /** The ring epoch of each acknowledged vote. */
  readonly #epochs = new WeakMap<Vote, number>();

  constructor(cluster: AuditedCluster, transactions: TransactionAudit) {
    this.#transactions = transactions;
    this.#cluster = cluster;
  }

  observe(node: AuditedNode): void {
    const { storage } = node.parts;
    node.onRequest(['prepare'], (request) => this.#onPrepare(node, request));
    node.onRequest(['accept'], (request) => this.#onAccept(node, request));
    node.onRequest(['accept-batch'], ({ ballot, epoch, records }) => {
      for (const { key, record } of records)
        this.#addProposal(node, node.keyOf(key), voteOf({ ballot, record }), epoch, false);
      return undefined;
    });
    const addDurable = (proposals: readonly (Proposal & { readonly key: Uint8Array })[]) => {
      for (const proposal of proposals)
        this.#rules.get(node.keyOf(proposal.key))?.addDurable(node.name, voteOf(proposal));
    };
    addDurable(storage.proposals.list(new Uint8Array(), 2 ** 20).found);
    node.before(storage, 'propose', (proposals) => (proposed: Promise<void>) => {
      // A repeated accept waits for the flush itself, which ends a moment before the call does.
      const [first] = proposals;
      const flushed = first && storage.accepting(first.key, first.record.version);
      node.onFulfilled(() => addDurable(proposals))(flushed ?? proposed);
    });
    node.onStore((key, record) => {
      const { version, origin } = record;
      const rules = this.#rules.get(key);
      // An import stores records that another cluster has chosen.
      if (!origin || key.records.has(formatVersion(version)) || !rules?.isProposed(version)) return;
      if (this.#transactions.hasMade(record)) {
        if (rules.isDecided(version))
          node.report(`stores a transaction's ${formatVersion(version)} over a chosen value`, key);
      } else if (!rules.isChosen(origin.requestId, version))
        node.report(`stores ${formatVersion(version)}, which no quorum has accepted`, key);
    });
    storage.corrupt.onFound((bytes) => {
      const key = node.keyOf(bytes);
      this.#rules.get(key)?.forget(node.copyOf(key.token));
    });
    for (const [key, rules] of this.#rules) {
      const promised = rules.promisedBy(node.diskId);
      if (compareVersions(node.disk.promises.of(key.key), promised) < 0)
        node.report(`restarts without its promise of ballot ${formatVersion(promised)}`, key);
    }
  }

  /** Call when a new replica has copied joint tokens. */
  checkCopied(node: AuditedNode, tokens: readonly Token[]): void {
    const { ring } = node;
    const { gcThresholds, storage } = node.parts;
    for (const key of this.#cluster.keysOf(tokens)) {
      const { changedAt } = ring.placeOf(key.token);
      const report = node.inspect(() => {
        const proposal = storage.proposalOf(key.key);
        const passed = visibleVersion(storage, key.key, gcThresholds.gcThresholdOf(key.token));
        return { vote: proposal && voteOf(proposal), passed };
      });
      for (const copy of this.#cluster.copiesOf(key.token, ring)) {
        const vote = this.#rules.get(key)?.latestVoteOf(copy);
        if (!report || !vote || (this.#epochs.get(vote) ?? 0) >= changedAt) continue;
        if (!covers(report, vote))
          node.report(`has not copied the vote for ${formatVersion(vote.slot)}`, key);
        if (node.disk.promises.of(key.key).clock < vote.ballot.clock)
          node.report(`has not copied the promise of ballot ${formatVersion(vote.ballot)}`, key);
      }
    }
  }

  #onPrepare(node: AuditedNode, { key: bytes, ballot }: RequestOf<'prepare'>): OnReply {
    const key = node.keyOf(bytes);
    const { addPromise } = this.#beginReply(node, key, ballot);
    return (reply) => {
      if (reply.outcome !== 'prepared' || !reply.isPromised) return;
      const vote = reply.proposal && voteOf(reply.proposal);
      node.report(addPromise({ vote, passed: reply.version }), key);
    };
  }

  #onAccept(node: AuditedNode, request: RequestOf<'accept'>): OnReply {
    const { ballot, epoch = node.ring.epoch, proposal: record } = request;
    const key = node.keyOf(request.key);
    const vote = voteOf({ ballot, record });
    const { addVote } = this.#beginReply(node, key, ballot);
    this.#addProposal(node, key, vote, epoch, true);
    // A crash may turn a conditional write back into a proposal.
    const stored = key.writes
      .get(node.copyOf(key.token))
      ?.findLast((write) => write.by === node || !write.record.origin)?.record.version;
    return (reply) => {
      if (reply.outcome !== 'ok') return;
      this.#epochs.set(vote, epoch);
      node.report(addVote(vote), key);
      if (compareVersions(stored, record.version) >= 0)
        node.report(`accepts ${formatVersion(record.version)} over ${formatVersion(stored)}`, key);
    };
  }

  /** @param needsPromises `false` for a batch, whose promises are not observed. */
  #addProposal(
    node: AuditedNode,
    key: AuditedKey,
    vote: Vote,
    epoch: number | undefined,
    needsPromises: boolean,
  ): void {
    const place = (this.#cluster.rings.get(epoch ?? 0) ?? node.ring).placeOf(key.token);
    const rules = entryOf(this.#rules, key, () => new PaxosRules());
    node.report(
      rules.addProposal(vote, (has) => isQuorum(place, has), needsPromises),
      key,
    );
  }

  #beginReply(node: AuditedNode, key: AuditedKey, ballot: Version) {
    const rules = entryOf(this.#rules, key, () => new PaxosRules());
    return rules.beginReply(node.name, node.diskId, node.copyOf(key.token), ballot);
  }
}

function voteOf({ ballot, record: { version, origin } }: Proposal): Vote {
  return { ballot, slot: version, value: origin?.requestId ?? '' };
}
