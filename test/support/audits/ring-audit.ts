/**
 * Checks the premises of ring changes:
 *
 * - Each epoch has one ring, chosen by {@link PaxosRules}. No disk returns to an earlier one.
 * - A token changes its replicas only through a joint stage, which ends once the new replicas have copied it.
 * - Such a copy includes everything that the old replicas began to store before that stage.
 * - A replica serves no request that was planned for other replicas, and lists no token for a new replica
 *   ahead of such a write that it will still acknowledge.
 * - A former replica deletes a record only once the move is final, and all replicas have the record.
 */
import { createHash } from 'node:crypto';
import { compareBytes } from '../../../src/base/bytes.ts';
import type { Token } from '../../../src/model/partitioner.ts';
import { firstEpoch, type Ring, type TokenPlace } from '../../../src/model/ring.ts';
import { TokenSet } from '../../../src/model/token-set.ts';
import { compareVersions, formatVersion, type Version } from '../../../src/model/version.ts';
import type { VersionedValue } from '../../../src/model/versioned-value.ts';
import type { RingVote } from '../../../src/server/protocol/topology-messages.ts';
import { PaxosRules, type Vote } from '../../simulation/checkers/paxos-rules.ts';
import { type AuditedCluster, type AuditedKey, entryOf, isQuorum } from './audited-cluster.ts';
import type { AuditedNode, OnReply, RequestOf } from './audited-node.ts';
import type { PaxosAudit } from './paxos-audit.ts';

/** A write or a vote that a replica has not answered yet. */
interface OpenWrite {
  readonly key: AuditedKey;
  readonly version: Version;
  readonly epoch: number;
  isOvertaken: boolean;
}

const writes = ['store', 'replicate', 'accept'] as const;
const reads = ['read-value', 'read-version', 'query-version', 'prepare'] as const;
const scans = ['list', 'digest', 'list-proposals', 'read-slice'] as const;

export class RingAudit {
  readonly #cluster: AuditedCluster;
  readonly #paxos: PaxosAudit;
  /** By the epoch whose successor is decided. */
  readonly #rules = new Map<number, PaxosRules>();
  /** By disk. */
  readonly #epochs = new Map<string, number>();
  /** Each node, token and joint stage for which the node has reported a complete copy. */
  readonly #copied = new Set<string>();

  constructor(cluster: AuditedCluster, paxos: PaxosAudit) {
    this.#cluster = cluster;
    this.#paxos = paxos;
  }

  observe(node: AuditedNode): void {
    this.#onRing(node);
    node.parts.ring.onChange(() => node.host.isDead || this.#onRing(node));
    node.onRequest(['promise-ring', 'accept-ring'], (request) => this.#onVote(node, request));
    node.onRequest([...writes, ...reads], ({ key, epoch }) =>
      this.#checkFence(node, epoch, () => [node.keyOf(key).token]),
    );
    node.onRequest([...scans], ({ tokens, epoch }) =>
      this.#checkFence(node, epoch, () => TokenSet.fromBytes(tokens).tokens()),
    );
    node.onRequest(['query-clock', 'watch'], ({ epoch }) =>
      this.#checkFence(node, epoch, () => [...node.ring.places.keys()]),
    );
    node.onRequest(['read-bootstrapped'], () => (reply) => {
      if (reply.outcome === 'bootstrapped') this.#onCopied(node, TokenSet.fromBytes(reply.tokens));
    });
    this.#observeScans(node);
  }

  /** Call when a node deletes a record that GC has not collected. */
  checkReleased(node: AuditedNode, key: AuditedKey, record: VersionedValue): void {
    const { ring } = node;
    const version = formatVersion(record.version);
    if (ring.holds(node.name, key.token)) {
      if (node.isComplete(key.token)) node.report(`deletes ${version} of its own token`, key);
      return;
    }
    if (ring.change && ring.owners.join() !== ring.change.owners.join())
      node.report(`deletes ${version} while the change can be aborted`, key);
    for (const name of ring.holdersOf(key.token)) {
      const holder = this.#cluster.nodes.get(name);
      if (
        !holder?.isComplete(key.token) ||
        holder.parts.rebuild ||
        ring.change?.without.includes(name)
      )
        continue;
      const isTooOld =
        record.version.clock < holder.parts.gcThresholds.closedTimestampOf(key.token);
      if (!isTooOld && lacksAnyTrace(holder, key, record.version))
        node.report(`hands off ${version}, which ${name} lacks`, key);
    }
  }

  #onRing(node: AuditedNode): void {
    const { ring } = node;
    const { epoch } = ring;
    if (epoch < (this.#epochs.get(node.diskId) ?? 0)) node.report(`returns to epoch ${epoch}`);
    this.#epochs.set(node.diskId, epoch);
    const known = this.#cluster.rings.get(epoch);
    if (known === undefined || epoch === firstEpoch) this.#cluster.rings.set(epoch, ring);
    else if (nameOf(known) !== nameOf(ring)) node.report(`has another ring for epoch ${epoch}`);
    const before = this.#cluster.rings.get(epoch - 1);
    if (known !== undefined || before === undefined) return;
    const rules = this.#rules.get(epoch - 1);
    if (rules?.isProposed() && !rules.isChosen(nameOf(ring)))
      node.report(`adopts a ring for epoch ${epoch} that no majority has accepted`);
    const problems = [...ring.places.keys()].map((token) =>
      this.#problemOfMove(token, before, ring),
    );
    node.report(problems.find((problem) => problem !== undefined));
  }

  #problemOfMove(token: Token, before: Ring, after: Ring): string | undefined {
    const [from, to] = [before.placeOf(token), after.placeOf(token)];
    const moves = `moves token ${token} in epoch ${after.epoch}`;
    if (membersOf(from.replicas) === membersOf(to.replicas)) return undefined;
    if (membersOf(from.next) !== membersOf(to.replicas)) return `${moves} without a joint stage`;
    // If the list shrinks, a majority of the old replicas need not include a majority of those that stay.
    const mustCopy = (name: string) =>
      !from.replicas.includes(name) ||
      (to.replicas.length < from.replicas.length && !before.change?.without.includes(name));
    const late = to.replicas.find(
      (name) => mustCopy(name) && !this.#copied.has(`${name} ${token} ${from.changedAt}`),
    );
    return late && `${moves} before ${late} has copied it`;
  }

  #onVote(node: AuditedNode, request: RequestOf<'promise-ring' | 'accept-ring'>): OnReply {
    const { epoch = 0, vote: sent } = request;
    const rules = entryOf(this.#rules, epoch, () => new PaxosRules());
    const replicas = [...new Set((this.#cluster.rings.get(epoch) ?? node.ring).owners)];
    const vote = voteOf(sent);
    const isNew = (rules.promisedBy(node.diskId)?.clock ?? 0n) < sent.ballot.clock;
    const arrivedAtMs = node.host.monotonicMs();
    const { addPromise, addVote } = rules.beginReply(
      node.name,
      node.diskId,
      node.diskId,
      sent.ballot,
    );
    if (vote) node.report(rules.addProposal(vote, (has) => isQuorum({ replicas }, has)));
    return (reply) => {
      if (reply.outcome !== 'ring-promised') return;
      // Every flush takes simulated time.
      if (
        (isNew || vote) &&
        node.disk.kind === 'durable' &&
        node.host.monotonicMs() === arrivedAtMs
      )
        node.report(`votes on the ring after epoch ${epoch} without a flush`);
      if (vote) rules.addDurable(node.name, vote);
      node.report(vote ? addVote(vote) : addPromise({ vote: voteOf(reply.accepted) }));
    };
  }

  #checkFence(node: AuditedNode, epoch: number | undefined, tokensOf: () => readonly Token[]) {
    const { ring } = node;
    if (epoch === undefined || epoch >= ring.epoch) return undefined;
    const onReply: OnReply = ({ outcome }) => {
      if (outcome === 'refused' || outcome === 'unknown') return;
      if (tokensOf().some((token) => this.#hasMoved(token, epoch, ring)))
        node.report(`serves a request of epoch ${epoch} in epoch ${ring.epoch}`);
    };
    return onReply;
  }

  #hasMoved(token: Token, sinceEpoch: number, ring: Ring): boolean {
    const stageOf = ({ replicas, next }: TokenPlace) => `${membersOf(replicas)}>${membersOf(next)}`;
    const stage = stageOf(ring.placeOf(token));
    for (let epoch = sinceEpoch; epoch < ring.epoch; epoch++) {
      const earlier = this.#cluster.rings.get(epoch)?.placeOf(token);
      if (earlier && stageOf(earlier) !== stage) return true;
    }
    return false;
  }

  #observeScans(node: AuditedNode): void {
    const open = new Set<OpenWrite>();
    node.onRequest(writes, (request) => {
      if (request.epoch === undefined) return undefined;
      const { version } = request.operation === 'accept' ? request.proposal : request.record;
      const write = {
        key: node.keyOf(request.key),
        version,
        epoch: request.epoch,
        isOvertaken: false,
      };
      open.add(write);
      return ({ outcome }) => {
        open.delete(write);
        if (outcome === 'ok' && write.isOvertaken)
          node.report(
            `acknowledges ${formatVersion(version)} after a new replica's scan`,
            write.key,
          );
      };
    });
    node.onRequest(['list', 'list-proposals'], ({ epoch, tokens }) => ({ outcome }) => {
      if (epoch === undefined || outcome === 'refused' || outcome === 'unknown') return;
      const scanned = TokenSet.fromBytes(tokens);
      for (const write of open) {
        const { key, version } = write;
        if (!scanned.has(key.token) || !this.#hasMoved(key.token, write.epoch, node.ring)) continue;
        write.isOvertaken ||= node.lacks(key, version) && !listsProposal(node, key, version);
      }
    });
  }

  #onCopied(node: AuditedNode, reported: TokenSet): void {
    const { ring } = node;
    const nameOfCopy = (token: Token) => `${node.name} ${token} ${ring.placeOf(token).changedAt}`;
    const joint = reported.common(ring.jointTokens).tokens();
    const fresh = joint.filter((token) => !this.#copied.has(nameOfCopy(token)));
    for (const token of fresh) this.#copied.add(nameOfCopy(token));
    const tokens = fresh.filter((token) => {
      const { replicas, next = [] } = ring.placeOf(token);
      const isShrinking = next.length < replicas.length;
      return next.includes(node.name) && (isShrinking || !replicas.includes(node.name));
    });
    // A rebuild replaces the copy, and takes place among the old replicas as they are then.
    if (node.parts.rebuild !== undefined) return;
    this.#paxos.checkCopied(node, tokens);
    for (const key of this.#cluster.keysOf(tokens)) {
      const { changedAt } = ring.placeOf(key.token);
      for (const { record, by } of this.#cluster.writesOf(
        key,
        ring,
        (it) => it.epoch < changedAt,
      )) {
        if (lacksAnyTrace(node, key, record.version))
          node.report(`has not copied ${formatVersion(record.version)} from ${by.name}`, key);
      }
    }
  }
}

/** After a crash, a replica may have a record that it has acknowledged only as a proposal. */
function lacksAnyTrace(node: AuditedNode, key: AuditedKey, version: Version): boolean {
  return node.lacks(key, version) && !node.parts.storage.proposals.isDoubted(key.key);
}

function listsProposal(node: AuditedNode, { key }: AuditedKey, version: Version): boolean {
  const [first] = node.parts.storage.proposals.list(key, 1).found;
  return (
    first !== undefined &&
    compareBytes(first.key, key) === 0 &&
    compareVersions(first.record.version, version) >= 0
  );
}

function membersOf(nodes: readonly string[] = []): string {
  return nodes.toSorted().join();
}

function voteOf({ ballot, ring }: Partial<RingVote> = {}): Vote | undefined {
  return ballot && ring && { ballot, value: nameOf(ring) };
}

const names = new WeakMap<Ring, string>();

/** A text that is equal for equal rings. */
function nameOf(ring: Ring): string {
  const known = names.get(ring);
  if (known !== undefined) return known;
  const { change, nodes, owners, places } = ring;
  const lists = places.map(({ replicas, next }) => [replicas, next]);
  const text = JSON.stringify([nodes, owners, lists, change?.owners, change?.isPaused]);
  const name = `ring ${createHash('md5').update(text).digest('hex').slice(0, 8)}`;
  names.set(ring, name);
  return name;
}
