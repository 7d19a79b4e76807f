/**
 * Observes one node of a simulated cluster for {@link QuorumRules}, and checks two rules of its own:
 *
 * - A call into the replica or the hint store delivers no reply to an earlier call.
 * - A node that copies a source's proposals puts each key in doubt whose record is older than the proposal.
 *
 * It uses no timers and no randomness, so a run is the same with and without it.
 */
import { bytesToMapKey, formatHex } from '../../../src/base/bytes.ts';
import { requestLifeMsMax } from '../../../src/base/limits.ts';
import { isLinearizable } from '../../../src/model/consistency-level.ts';
import type { ReadRequest } from '../../../src/model/request.ts';
import type { Ring } from '../../../src/model/ring.ts';
import { compareVersions, formatVersion, type Version } from '../../../src/model/version.ts';
import type { Engine } from '../../../src/server/node/engine.ts';
import type { KeyedProposal } from '../../../src/server/protocol/paxos-messages.ts';
import type {
  ReplicaReply,
  ReplicaRequest,
} from '../../../src/server/protocol/replica-messages.ts';
import type { Doubt } from '../../../src/server/storage/records/proposals.ts';
import {
  isCorruptionError,
  versionUnlessCorrupt,
  visibleVersion,
} from '../../../src/server/storage/records/visible-version.ts';
import type { IsQuorum } from '../../simulation/checkers/paxos-rules.ts';
import { QuorumRules } from '../../simulation/checkers/quorum-rules.ts';
import { isQuorum } from '../audits/audited-cluster.ts';
import type { SimulatedHost } from '../simulated-time.ts';

/** What the audits of all nodes share. */
export class RuleFindings {
  readonly problems = new Set<string>();
  readonly #rules = new Map<string, QuorumRules>();

  rulesOf(key: Uint8Array): QuorumRules {
    return this.#rules.getOrInsertComputed(bytesToMapKey(key), () => new QuorumRules());
  }
}

/** The version that a call reports, and whether it reports that version as the key's current one. */
type Report = readonly [version: Version | undefined, isRead: boolean];

export class RuleAudit {
  readonly #findings: RuleFindings;
  readonly #engine: Engine;
  readonly #host: SimulatedHost;
  readonly #dataId: string;
  readonly #rings: ReadonlyMap<number, Ring>;
  /** The innermost call into the replica or the hint store that is running. */
  #running: object | undefined;

  /**
   * @param dataId identifies the node's data directory.
   * @param rings the cluster's rings, by epoch.
   */
  constructor(
    findings: RuleFindings,
    engine: Engine,
    host: SimulatedHost,
    dataId: string,
    rings: ReadonlyMap<number, Ring>,
  ) {
    this.#rings = rings;
    this.#findings = findings;
    this.#engine = engine;
    this.#host = host;
    this.#dataId = dataId;
  }

  /** Call before the engine starts. */
  start(): void {
    this.#observeReplica();
    this.#observeDoubts();
    this.#observeCoordinator();
    this.#observeCopies();
  }

  #report(key: Uint8Array | undefined, problem: string | undefined): void {
    if (problem === undefined || this.#host.isDead) return;
    this.#findings.problems.add(key ? `key ${formatHex(key)}: ${problem}` : problem);
  }

  #observeReplica(): void {
    const { backlog, replica, storage } = this.#engine.parts;
    const handle = replica.handle.bind(replica);
    replica.handle = (requests, respond, deadlineMs) => {
      const listeners = requests.map((request) => this.#listenerFor(request));
      const onReply: typeof respond = (index, reply) => {
        if (this.#running !== undefined && this.#running !== listeners)
          this.#report(undefined, `${this.#engine.context.node} replies inside a later call`);
        if (!this.#host.isDead) listeners[index]?.(reply);
        respond(index, reply);
      };
      this.#run(listeners, () => handle(requests, onReply, deadlineMs));
    };
    const keep = backlog.hints.keep.bind(backlog.hints);
    backlog.hints.keep = (...hint) => this.#run(hint, () => keep(...hint));
    // A corrupt record is lost, and the other replicas need not have received it.
    storage.corrupt.onFound((key) => this.#findings.rulesOf(key).forget(this.#copyOf(key)));
  }

  #run(call: object, run: () => void): void {
    const outer = this.#running;
    this.#running = call;
    try {
      run();
    } finally {
      this.#running = outer;
    }
  }

  #listenerFor(request: ReplicaRequest): ((reply: ReplicaReply) => void) | undefined {
    const { operation } = request;
    const isRead = operation === 'read-value' || operation === 'read-version';
    if (!(isRead || 'record' in request || operation === 'prepare' || operation === 'accept'))
      return;
    const { node } = this.#engine.context;
    const { key, epoch } = request;
    const [rules, copy] = [this.#findings.rulesOf(key), this.#copyOf(key)];
    if ('record' in request)
      return (reply) =>
        reply.outcome === 'ok' && rules.addAcknowledgement(node, copy, reply.version);
    // Repair reads without an epoch, and its replies count toward no quorum.
    if (epoch === undefined) return undefined;
    const addReply = rules.beginReply(node, copy);
    const stalenessOf = rules.beginRead(node, copy);
    return (reply) => {
      if (reply.outcome === 'prepared') addReply('record', reply.version);
      if (reply.outcome !== 'ok') return;
      if (operation !== 'accept') {
        this.#report(key, stalenessOf(reply.version));
        return addReply('record', reply.version);
      }
      addReply('proposal', request.proposal.version);
      // Only a decisive accept stores its record.
      if (reply.version !== undefined) rules.addAcknowledgement(node, copy, reply.version);
    };
  }

  #observeDoubts(): void {
    const { proposals } = this.#engine.parts.storage;
    const [doubt, trust] = [proposals.doubt.bind(proposals), proposals.trust.bind(proposals)];
    const beganAtMs = new WeakMap<Doubt, number>();
    const noteBegun = (key: Uint8Array) => {
      const begun = proposals.doubtOf(key);
      if (begun && !beganAtMs.has(begun)) beganAtMs.set(begun, this.#host.monotonicMs());
    };
    for (const key of proposals.doubtedKeys()) noteBegun(key);
    proposals.doubt = (key) => {
      doubt(key);
      noteBegun(key);
    };
    proposals.trust = (key) => {
      const ended = proposals.doubtOf(key);
      const sinceMs = ended && beganAtMs.get(ended);
      trust(key);
      if (sinceMs === undefined) return;
      // A replica that cannot catch up ends a doubt once the reads that could rely on it have timed out.
      if (this.#host.monotonicMs() - sinceMs < requestLifeMsMax) this.#checkTrusted(key);
      else this.#findings.rulesOf(key).forget(this.#copyOf(key));
    };
  }

  /** The replica would serve the key from now on, although a read may not ask for it in time. */
  #checkTrusted(key: Uint8Array): void {
    const { context, parts } = this.#engine;
    const ring = context.ring.current;
    const token = ring.partitioner.tokenOf(key);
    if (!ring.holds(context.node, token)) return;
    let version: Version | undefined;
    try {
      version = visibleVersion(parts.storage, key, parts.gcThresholds.gcThresholdOf(token));
    } catch (error: unknown) {
      // A corrupt key is not served. This runs inside a storage write, which an error would never let end.
      if (isCorruptionError(error)) return;
      throw error;
    }
    const rules = this.#findings.rulesOf(key);
    this.#report(key, rules.stalenessOf(context.node, this.#copyOf(key), version));
  }

  /** A node drops a key when its token moves away, so each tenure has a copy of its own. */
  #copyOf(key: Uint8Array): string {
    return `${this.#dataId} ${this.#placeOf(key).enteredAt[this.#engine.context.node] ?? 0}`;
  }

  #placeOf(key: Uint8Array) {
    const ring = this.#engine.context.ring.current;
    return ring.placeOf(ring.partitioner.tokenOf(key));
  }

  #observeCoordinator(): void {
    const { coordinator } = this.#engine.parts;
    const get = coordinator.get.bind(coordinator);
    const write = coordinator.write.bind(coordinator);
    const writeIf = coordinator.writeIf.bind(coordinator);
    coordinator.get = (request) =>
      this.#check(request, get, ({ record }) => [record?.version, true]);
    coordinator.write = (request) => this.#check(request, write, ({ version }) => [version, false]);
    coordinator.writeIf = (request) =>
      this.#check(request, writeIf, (result) =>
        result.isApplied ? [result.record.version, false] : [result.current.record?.version, true],
      );
  }

  #check<Request extends Pick<ReadRequest, 'key' | 'level'>, Result>(
    request: Request,
    call: (request: Request) => Promise<Result>,
    reportOf: (result: Result) => Report,
  ): Promise<Result> {
    const { key, level } = request;
    if (!isLinearizable(level)) return call(request);
    const rules = this.#findings.rulesOf(key);
    const [evidence, { epoch }] = [rules.open(), this.#engine.context.ring.current];
    const result = call(request);
    const onResult = (found: Result) => {
      rules.close(evidence);
      const [version, isRead] = reportOf(found);
      const isMet: IsQuorum = (has) => this.#isQuorumSince(epoch, key, has);
      this.#report(key, rules.problemOf(version, isMet, isRead ? evidence : undefined));
    };
    result.then(onResult, () => rules.close(evidence));
    return result;
  }

  /** Whether some nodes are a quorum in any ring with which a call may have been planned. */
  #isQuorumSince(firstEpoch: number, key: Uint8Array, has: (node: string) => boolean): boolean {
    const { current } = this.#engine.context.ring;
    const token = current.partitioner.tokenOf(key);
    for (let epoch = firstEpoch; epoch <= current.epoch; epoch++)
      if (isQuorum((this.#rings.get(epoch) ?? current).placeOf(token), has)) return true;
    return false;
  }

  #observeCopies(): void {
    const { replicas, storage, streamer } = this.#engine.parts;
    const undoubted = new Set<KeyedProposal>();
    const dropDoubted = () => {
      for (const each of undoubted)
        if (storage.proposals.isDoubted(each.key)) undoubted.delete(each);
    };
    storage.proposals.onDoubt(dropDoubted);
    const copyProposals = streamer.copyProposals.bind(streamer);
    streamer.copyProposals = (...copy) => {
      let listed: readonly KeyedProposal[] = [];
      const { clientOf } = replicas;
      // The copy asks for its first page synchronously.
      replicas.clientOf = (node) => ({
        hasCapacity: () => true,
        send: (request, deadlineMs, onReply, urgency) => {
          const onListed = (reply: ReplicaReply) => {
            if (reply.outcome === 'proposals') listed = reply.proposals;
            for (const proposal of listed) undoubted.add(proposal);
            dropDoubted();
            onReply(reply);
          };
          clientOf.call(replicas, node).send(request, deadlineMs, onListed, urgency);
        },
      });
      const copied = copyProposals(...copy);
      replicas.clientOf = clientOf;
      const onCopied = (promised: bigint | undefined) => {
        for (const proposal of listed)
          if (undoubted.delete(proposal) && promised !== undefined) this.#checkHeld(proposal);
      };
      copied.then(onCopied, () => onCopied(undefined));
      return copied;
    };
  }

  #checkHeld({ key, record: { version } }: KeyedProposal): void {
    const { context, parts } = this.#engine;
    const held = versionUnlessCorrupt(parts.storage, key);
    if (compareVersions(held, version) >= 0 || parts.storage.corrupt.size > 0) return;
    this.#report(key, `${context.node} has copied ${formatVersion(version)} without a doubt`);
  }
}
