import { decisiveMsMax } from '../../base/limits.ts';
import { holds } from '../../model/condition.ts';
import type { Token } from '../../model/partitioner.ts';
import { TokenSet } from '../../model/token-set.ts';
import {
  clockToMs,
  compareVersions,
  isThresholdVersion,
  laterClock,
  newerVersion,
  type Version,
} from '../../model/version.ts';
import { abridged, madeAt, recordBytes, type VersionedValue } from '../../model/versioned-value.ts';
import { isSucceededBy, mayAccept, mayPromise } from '../paxos/acceptor.ts';
import { type HybridClock, isTooFarAhead } from '../protocol/hybrid-clock.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import {
  byVersion,
  type EarlierTry,
  type KeyedProposal,
  type Proposal,
  type TryKnowledge,
  type VoteRequest,
} from '../protocol/paxos-messages.ts';
import { type ReplicaReply, type ReplicaRequest, refused } from '../protocol/replica-messages.ts';
import type { Outcomes } from '../storage/records/outcomes.ts';
import type { Promises } from '../storage/records/promises.ts';
import type { Storage } from '../storage/records/storage.ts';
import { visibleVersion } from '../storage/records/visible-version.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import { StorageError } from '../storage/tables/storage-error.ts';
import type { ReplicaReads } from './replica-reads.ts';
import type { WriteAdmission } from './write-admission.ts';

/**
 * A replica's part in deciding which conditional write comes next for a key: an acceptor of Paxos with
 * the key's record beside it. What is accepted here no read sees; once it is chosen, its coordinator
 * has it stored like any other record.
 *
 * Ordinary puts do not vote. One that is stored in between takes the place for which a write was
 * accepted, and this replica refuses to accept anything older than what it holds.
 */
export interface KeyAcceptorContext extends NodeContext {
  readonly storage: Storage;
  readonly floors: GcThresholdStore;
  readonly promises: Promises;
  readonly outcomes: Outcomes;
  readonly hybridClock: HybridClock;
  readonly arrivals: { isWhole(token: Token): boolean };
}

type PrepareRequest = Extract<VoteRequest, { readonly operation: 'prepare' }>;
type AcceptRequest = Extract<ReplicaRequest, { readonly operation: 'accept' }>;
export type StoreRequest = Extract<ReplicaRequest, { readonly record: VersionedValue }>;
type ListRequest = Extract<VoteRequest, { readonly operation: 'list-proposals' }>;

/** There are as many as writes are being decided, and those whose coordinators died. */
const proposalsMax = 10_000;
const listedMax = 256;
const listedBytesMax = 1024 * 1024;

export class KeyAcceptor {
  readonly #context: KeyAcceptorContext;
  readonly #reads: ReplicaReads;
  readonly #admission: WriteAdmission;
  readonly #store: (request: StoreRequest) => Promise<ReplicaReply>;

  /** @param store has this replica store a record. */
  constructor(
    context: KeyAcceptorContext,
    reads: ReplicaReads,
    admission: WriteAdmission,
    store: (request: StoreRequest) => Promise<ReplicaReply>,
  ) {
    this.#context = context;
    this.#reads = reads;
    this.#admission = admission;
    this.#store = store;
  }

  /**
   * Promises a ballot for a key.
   *
   * @throws QuorateError RECORD_DAMAGED.
   */
  prepare(token: Token, request: PrepareRequest): ReplicaReply | Promise<ReplicaReply> {
    const { floors, promises, storage } = this.#context;
    const { key, ballot, condition, judgedAtMs, attempt } = request;
    const { version, record } = this.#reads.read(token, { operation: 'read-value', key });
    const answer = {
      outcome: 'prepared',
      isPromised: false,
      version,
      ...(request.isValueWanted ? { record, isWhole: true } : abridged(record)),
      proposal: undefined,
      known: undefined,
    } as const;
    // What it holds may be older than what was read, and must not pass for an answer to a read.
    if (condition && storage.isDoubted(key)) return refused('not-now');
    if (condition && holds(condition, version, record, judgedAtMs) === false) return answer;
    if (isTooFarAhead(ballot.clock, this.#versionTimeMs())) return refused('clock-ahead');
    const proposal = storage.proposalOf(key);
    const promised = this.#promisedOf(key, proposal);
    if (!mayPromise(promised, ballot)) return { outcome: 'outvoted', promised };
    const isPassed = compareVersions(proposal?.record.version, version) < 0;
    const isForgone = isPassed && isThresholdVersion(version) && isOfTry(proposal, attempt);
    const known = isForgone
      ? 'never'
      : attempt && this.#knowledgeOf(key, attempt, record, ballot.node);
    const pending = proposal && restamped(proposal, version, floors.gcThresholdOf(token));
    const promise = { ...answer, isPromised: true, proposal: pending, known };
    const durable = promises.promise(key, ballot);
    return durable === undefined ? promise : durable.then(() => promise, failure);
  }

  /**
   * Accepts what may become the next record of a key; settles when that is durable.
   *
   * @throws QuorateError RECORD_DAMAGED.
   */
  accept(token: Token, request: AcceptRequest): ReplicaReply | Promise<ReplicaReply> {
    const { arrivals, clock, floors, outcomes, promises, storage } = this.#context;
    const { key, ballot, proposal: record } = request;
    // Only a forged attempt has a version from later than it was made: no put could ever replace that.
    const recordClock = laterClock(record.version.clock, madeAt(record));
    const newestClock = laterClock(ballot.clock, recordClock);
    if (isTooFarAhead(newestClock, this.#versionTimeMs())) return refused('clock-ahead');
    const before = storage.proposalOf(key);
    const promised = this.#promisedOf(key, before);
    if (!mayAccept(promised, ballot)) return { outcome: 'outvoted', promised };
    const threshold = floors.gcThresholdOf(token);
    const isOldChain = record.version.clock <= threshold;
    const visible = isOldChain ? visibleVersion(storage, key, threshold) : undefined;
    // What is on its way to the disk counts: it may have been acknowledged by the time this is.
    const newest = newerVersion(storage.newestVersionOf(key), visible);
    if (compareVersions(newest, record.version) >= 0) return refused('superseded');
    // A bootstrapping replica may not have the base yet. The old replicas, whose majority must also
    // accept, make this check for it.
    const isAdmitted = this.#admission.wouldAdmit(token, key, record) || !arrivals.isWhole(token);
    if (!isAdmitted) return refused('below-floor');
    const proposal = { ballot, record };
    if (!isSameRequest(before, proposal) && !isSucceededBy(before, proposal, byVersion)) {
      return refused('superseded');
    }
    if (before === undefined && storage.proposalCount() >= proposalsMax) return refused('not-now');
    outcomes.noteAccepted(key, record, ballot.node);
    const durable = Promise.all([
      promises.promise(key, ballot),
      // Requests made until the mark count as forgotten after a restart, so it passes this one too.
      promises.cover(newestClock),
      storage.propose(key, proposal),
    ]);
    return durable.then(() => {
      const clockMs = clock.realtimeMs();
      const accepted = { outcome: 'ok', version: undefined, record: undefined, clockMs } as const;
      // Whoever asked has to know by when nothing is stored without being told.
      const isLate = clockToMs(madeAt(record)) < this.#versionTimeMs() - decisiveMsMax;
      return request.isDecisive && !isLate ? this.#storeChosen(request, accepted) : accepted;
    }, failure);
  }

  #versionTimeMs(): number {
    return this.#context.hybridClock.timeAt(this.#context.clock.realtimeMs());
  }

  /** Stores what was accepted just now. It counts as accepted even if that fails. */
  async #storeChosen(
    { epoch, key, proposal: record }: AcceptRequest,
    accepted: ReplicaReply,
  ): Promise<ReplicaReply> {
    const stored = await this.#store({ operation: 'spread', epoch, key, record });
    return stored.outcome === 'ok' ? stored : accepted;
  }

  /** Lists what was accepted of the keys of some tokens and is not stored yet. */
  list({ key: start, tokens: bytes }: ListRequest): ReplicaReply {
    const { promises, ring, storage } = this.#context;
    const promised = promises.bound;
    const tokens = TokenSet.fromBytes(bytes);
    const { found, next } = storage.proposals(start, listedMax);
    const listed: KeyedProposal[] = [];
    let size = 0;
    for (const proposal of found) {
      const { key, record } = proposal;
      if (size > listedBytesMax) {
        return { outcome: 'proposals', promised, proposals: listed, next: key };
      }
      if (!tokens.has(ring.current.partitioner.tokenOf(key))) continue;
      listed.push(proposal);
      size += recordBytes(key, record);
    }
    return { outcome: 'proposals', promised, proposals: listed, next };
  }

  /**
   * The greatest ballot that is in the way. A proposal that came from the others when the key was healed
   * may have one that was never promised here, and must not lose it to a lower one.
   */
  #promisedOf(key: Uint8Array, proposal: Proposal | undefined): Version {
    const promised = this.#context.promises.of(key);
    return proposal && compareVersions(proposal.ballot, promised) > 0 ? proposal.ballot : promised;
  }

  #knowledgeOf(
    key: Uint8Array,
    attempt: EarlierTry,
    held: VersionedValue | undefined,
    asker: string,
  ): TryKnowledge {
    if (held !== undefined && compareVersions(held.version, attempt.version) === 0) {
      return held.origin?.requestId === attempt.requestId ? 'chosen' : 'other';
    }
    return this.#context.outcomes.knowledgeOf(key, attempt, asker);
  }
}

/**
 * Whether a proposal is that of an earlier try. If a floor has passed it while it was still waiting to be
 * stored, no replica has ever stored it and none ever will: before a floor is raised, each replica gets
 * all that the others hold below it.
 */
function isOfTry(proposal: Proposal | undefined, attempt: EarlierTry | undefined): boolean {
  const { version, origin } = proposal?.record ?? {};
  if (version === undefined || compareVersions(version, attempt?.version) !== 0) return false;
  return origin?.requestId === attempt?.requestId;
}

/**
 * Moves the write time of a pending proposal up to the GC threshold. Replicas reject records made below
 * the threshold, so the proposal could never complete and would block its key. No replica stores it with
 * the original time: the GC round would have copied that record here.
 */
function restamped(proposal: Proposal, held: Version | undefined, gcThreshold: bigint): Proposal {
  const { record } = proposal;
  if (record.origin === undefined || record.origin.madeAt >= gcThreshold) return proposal;
  if (compareVersions(record.version, held) <= 0) return proposal;
  return { ...proposal, record: { ...record, origin: { ...record.origin, madeAt: gcThreshold } } };
}

function isSameRequest(before: Proposal | undefined, { record }: Proposal): boolean {
  const isSameVersion = compareVersions(before?.record.version, record.version) === 0;
  return isSameVersion && before?.record.origin?.requestId === record.origin?.requestId;
}

/** The answer when the disk did not take a vote: nothing is promised or accepted for sure. */
function failure(error: unknown): ReplicaReply {
  const isFull = error instanceof StorageError && error.code === 'NO_SPACE';
  return isFull ? refused('read-only') : { outcome: 'unknown', reason: 'failed' };
}
