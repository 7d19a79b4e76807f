import type { Token } from '../../model/partitioner.ts';
import type { RingKeeper } from '../../model/ring.ts';
import { TokenSet } from '../../model/token-set.ts';
import {
  clockToMs,
  compareVersions,
  isThresholdVersion,
  type Version,
} from '../../model/version.ts';
import { type KeyedRecord, madeAt, type VersionedValue } from '../../model/versioned-value.ts';
import type { Clock } from '../../runtime/clock.ts';
import { formatTime } from '../../runtime/format-time.ts';
import type { Logger } from '../../runtime/logger.ts';
import { RepeatedWarnings } from '../../runtime/repeated-warnings.ts';
import type { GcRequest } from '../protocol/gc-messages.ts';
import { type HybridClock, isFromTheFuture, isTooFarAhead } from '../protocol/hybrid-clock.ts';
import type { AdvisoryLeaseRequest, VoteRequest } from '../protocol/paxos-messages.ts';
import {
  canStore,
  type ReplicaReply,
  type ReplicaRequest,
  type ReplicaStatus,
  refused,
} from '../protocol/replica-messages.ts';
import type { SliceRequest } from '../protocol/slice-messages.ts';
import type { RingRequest } from '../protocol/topology-messages.ts';
import type { Outcomes } from '../storage/records/outcomes.ts';
import type { SharedDigests } from '../storage/records/shared-digests.ts';
import type { Storage } from '../storage/records/storage.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import { StorageError } from '../storage/tables/storage-error.ts';
import { AdvisoryLeaseTable } from './advisory-lease-table.ts';
import { KeyAcceptor, type KeyAcceptorContext, type StoreRequest } from './key-acceptor.ts';
import type { RecentChanges } from './recent-changes.ts';
import {
  isCorruptionError,
  type ReplicaReadRequest,
  ReplicaReads,
  type ReplicaReadsContext,
} from './replica-reads.ts';
import { ReplicaSlices } from './replica-slices.ts';
import { isFencedOff, tokensOf } from './ring-fence.ts';
import { type WatchedRounds, WriteAdmission } from './write-admission.ts';

/**
 * One node's copy of the data: it answers reads and applies writes, and knows nothing about
 * quorums.
 *
 * Writes that arrive together are applied with one flush. A write is also acknowledged if the
 * replica already holds something newer.
 *
 * For absent keys the replica answers with the floor of their token, and it accepts no new write
 * below the token's seal; see GcThresholdStore.
 *
 * A version from the future would block all writes to its key until the clocks have passed it. So
 * it is only accepted if another replica turns out to hold it.
 */
export interface ReplicaContext extends ReplicaReadsContext, KeyAcceptorContext {
  readonly hybridClock: HybridClock;
  readonly copies: CopyRoundService;
  readonly reclaim: GcRounds;
  readonly changes: RecentChanges;
  /** Whether the floors of all other replicas are known: not at the start of a rebuild. */
  readonly knowsThresholds: () => boolean;
  readonly arrivals: BootstrapProgress;
  /** Whether nobody needs this node any more, which leaves the ring. */
  readonly hasHandedOver: () => boolean;
  readonly sharedDigests: Pick<SharedDigests, 'answer'>;
  readonly ring: RingKeeper & RingAcceptor;
}

/** Takes part in deciding on the next ring. */
interface RingAcceptor {
  vote(request: Extract<ReplicaRequest, RingRequest>): Promise<ReplicaReply>;
  /** Whether it is not known yet which ring the current one is, after the loss of a disk. */
  readonly isUncertain: boolean;
}

/** This node's part in the rounds that raise floors; see GcParticipant. */
export interface GcRounds extends WatchedRounds {
  answer(request: GcRequest): Promise<ReplicaReply>;
  /** See GcParticipant. */
  untilReopened(token: Token): Promise<void> | undefined;
  /** Raises a token's floor to that of another replica; `false` if this node never agreed. */
  raiseTo(token: Token, clock: bigint): Promise<boolean>;
}

/** How far this node has become a replica of the tokens that it enters; see Arrivals. */
export interface BootstrapProgress {
  readonly areOpening: boolean;
  opening(tokens: readonly Token[]): Promise<void> | undefined;
  isWhole(token: Token): boolean;
  whole(): TokenSet;
}

/** Copies tokens from their other replicas on request. */
export interface CopyRoundService {
  /** @returns whether a copy that started after the first request of this round has succeeded. */
  want(round: bigint, tokens: TokenSet): boolean;
  /** Fetches the newest record of a key from its other replicas. */
  fetch(key: Uint8Array): Promise<void>;
}

type PlainRequest = Exclude<
  ReplicaRequest,
  SliceRequest | GcRequest | VoteRequest | RingRequest | AdvisoryLeaseRequest
>;

export class Replica {
  readonly #clock: Clock;
  readonly #hybridClock: HybridClock;
  readonly #logger: Logger;
  readonly #ring: ReplicaContext['ring'];
  readonly #arrivals: BootstrapProgress;
  readonly #storage: Storage;
  readonly #copies: CopyRoundService;
  readonly #outcomes: Outcomes;
  readonly #admission: WriteAdmission;
  readonly #voter: KeyAcceptor;
  readonly #reclaim: GcRounds;
  readonly #changes: RecentChanges;
  readonly #reads: ReplicaReads;
  readonly #slices: ReplicaSlices;
  readonly #digests: Pick<SharedDigests, 'answer'>;
  readonly #turns: AdvisoryLeaseTable;
  readonly #knowsThresholds: () => boolean;
  readonly #hasHandedOver: () => boolean;
  readonly #floors: GcThresholdStore;
  readonly #node: string;
  readonly #warnings: RepeatedWarnings;
  /** Settles when all is durable that was being stored when tokens changed their replicas. */
  #settling: Promise<void> | undefined;
  #standing: ReplicaStatus = { servesReads: true, takesWrites: true };

  constructor(context: ReplicaContext) {
    this.#clock = context.clock;
    this.#hybridClock = context.hybridClock;
    this.#logger = context.logger;
    this.#warnings = new RepeatedWarnings(context);
    this.#ring = context.ring;
    this.#storage = context.storage;
    this.#copies = context.copies;
    this.#outcomes = context.outcomes;
    this.#admission = new WriteAdmission(context);
    this.#reclaim = context.reclaim;
    this.#changes = context.changes;
    this.#reads = new ReplicaReads(context);
    this.#slices = new ReplicaSlices(context);
    this.#digests = context.sharedDigests;
    this.#voter = new KeyAcceptor(context, this.#reads, this.#admission, (store) =>
      this.#answerLater(store),
    );
    this.#turns = new AdvisoryLeaseTable(context.clock);
    this.#knowsThresholds = context.knowsThresholds;
    this.#hasHandedOver = context.hasHandedOver;
    this.#floors = context.floors;
    this.#node = context.node;
    this.#arrivals = context.arrivals;
    context.ring.onChange((ring, before) => {
      if (ring.lastMove !== before.lastMove) this.#settle();
    });
  }

  get standing(): ReplicaStatus {
    return this.#standing;
  }

  /** Changes what the replica can do for others. */
  setStatus(change: Partial<ReplicaStatus>): void {
    this.#standing = { ...this.#standing, ...change };
  }

  /**
   * Answers requests that arrived together. Calls `respond` once for each, with its index: for
   * reads before this returns, for writes once they are durable.
   */
  handle(
    requests: readonly ReplicaRequest[],
    respond: (index: number, reply: ReplicaReply) => void,
  ): void {
    const stores: KeyedRecord[] = [];
    const indexes: number[] = [];
    let next = 0;
    for (const request of requests) {
      const index = next++;
      let answer = this.#replyTo(request);
      if (isTooOld(answer)) answer = this.#afterSeal(request) ?? answer;
      answer ??= this.#afterAcceptance(request);
      if (answer instanceof Promise) void answer.then((reply) => respond(index, reply));
      else if (answer !== undefined) respond(index, answer);
      else if ('record' in request) {
        stores.push(request);
        indexes.push(index);
      }
    }
    if (stores.length > 0) this.#apply(stores, (at, reply) => respond(indexes[at] ?? 0, reply));
  }

  /** The answer, or when there will be one; `undefined` for a write that has to be applied. */
  #replyTo(request: ReplicaRequest): ReplicaReply | Promise<ReplicaReply> | undefined {
    if ('vote' in request) return this.#ring.vote(request);
    if (isTurn(request)) return this.#turns.answer(request);
    if (isFencedOff(this.#ring.current, request)) return refused('stale-ring');
    const moved = this.#waitForMove(request);
    if (moved !== undefined) return moved.then(() => this.#answerLater(request));
    if (!isPlain(request)) return this.#answerRound(request);
    return this.#doubted(request) ?? this.#reply(request);
  }

  /**
   * A request that is refused only until a round ends, which takes some milliseconds, waits for that.
   * `undefined` if there is none.
   */
  #afterSeal(request: ReplicaRequest): Promise<ReplicaReply> | undefined {
    if (!('key' in request)) return undefined;
    const token = this.#ring.current.partitioner.tokenOf(request.key);
    const ended = this.#reclaim.untilReopened(token);
    return ended?.then(() => this.#answerLater(request));
  }

  #answerLater(request: ReplicaRequest): Promise<ReplicaReply> {
    return new Promise((resolve) => this.handle([request], (_index, reply) => resolve(reply)));
  }

  /** A record that is being accepted here is on the disk as soon as that is, and needs no other flush. */
  #afterAcceptance(request: ReplicaRequest): Promise<ReplicaReply> | undefined {
    if (!('record' in request)) return undefined;
    const accepted = this.#storage.accepting(request.key, request.record.version);
    const answer = () => this.#answerLater(request);
    return accepted?.then(answer, answer);
  }

  /** Some questions have to wait for a moment after tokens have changed their replicas. */
  #waitForMove(request: ReplicaRequest): Promise<void> | undefined {
    const { operation } = request;
    const isList = operation === 'list' || operation === 'digest' || operation === 'list-proposals';
    if (isList && this.#settling !== undefined) return this.#settling;
    if (!this.#arrivals.areOpening) return undefined;
    return this.#arrivals.opening(tokensOf(this.#ring.current, request));
  }

  /**
   * What was planned before a token changed may still be on its way to the disk, and will be acknowledged.
   * Whoever enters the token must find it in the lists.
   */
  #settle(): void {
    const settling = this.#floors
      .seal([], () => 0n)
      .catch(() => undefined)
      .then(() => {
        if (this.#settling === settling) this.#settling = undefined;
      });
    this.#settling = settling;
  }

  /**
   * Stores a record that this node has copied.
   *
   * @param isTrusted whether the source's floor is as high as this node's seal, so that a record
   * below it is one that this node has lost.
   * @returns whether the record is stored, or so old that no replica may hold it.
   */
  keepCopy(key: Uint8Array, record: VersionedValue, isTrusted: boolean): Promise<boolean> {
    const token = this.#ring.current.partitioner.tokenOf(key);
    if (!this.#admission.admits(token, key, record, isTrusted)) return Promise.resolve(true);
    if (this.#standing.takesOnlyDeletes && record.value) return Promise.resolve(false);
    return this.#store(key, record).then(({ outcome }) => outcome === 'ok');
  }

  /** The answer, if there is one at once; `undefined` for a write that has to be applied. */
  #reply(request: PlainRequest): ReplicaReply | Promise<ReplicaReply> | undefined {
    if (!('key' in request)) return this.#answerForNode(request);
    const { operation } = request;
    if (operation === 'list') return this.#ifServing(() => this.#slices.list(request));
    if (operation === 'digest') return this.#ifServing(() => this.#digests.answer(request));
    if (operation === 'watch') {
      return this.#standing.servesReads ? this.#changes.answer(request) : refused('rebuilding');
    }
    const token = this.#ring.current.partitioner.tokenOf(request.key);
    if (!this.#ring.current.holds(this.#node, token)) return refused('not-a-replica');
    return 'record' in request ? this.#refusal(token, request) : this.#answer(token, request);
  }

  /** Answers what is asked of the node as a whole, or of many of its keys. */
  #answerForNode(request: Exclude<PlainRequest, { readonly key: Uint8Array }>): ReplicaReply {
    switch (request.operation) {
      case 'copy': {
        const isDone = this.#copies.want(request.round, TokenSet.fromBytes(request.tokens));
        return { outcome: 'copying', isDone };
      }
      case 'hand-over':
        return { outcome: 'copying', isDone: this.#hasHandedOver() };
      case 'compare':
        return this.#ifServing(() => this.#reads.compare(request));
      case 'read-seals':
        return this.#ifServing(() => ({ outcome: 'floors', floors: this.#floors.seals.toBytes() }));
      case 'read-arrivals': {
        const arrived = () => this.#arrivals.whole().toBytes();
        return this.#ifServing(() => ({ outcome: 'arrived', tokens: arrived() }));
      }
      case 'query-clock':
        return this.#ifServing(() => this.#reads.newestClock());
      case 'unreadable':
        this.#warnings.warn(
          'a request of another node makes no sense, and was refused: run the same version of Quorate on all nodes, and report it if they do',
          { reason: request.reason },
        );
        return refused('unreadable');
    }
  }

  #ifServing(answer: () => ReplicaReply): ReplicaReply {
    return this.#standing.servesReads ? answer() : refused('rebuilding');
  }

  /** Why a write is refused; `undefined` if it is not. */
  #refusal(token: Token, request: StoreRequest): ReplicaReply | undefined {
    const { operation, key, record, isHeld = false } = request;
    if (!canStore(this.#standing, record.value === undefined)) return refused('read-only');
    // Together with a node that slept through a change it would acknowledge for a ring that is gone.
    if (this.#ring.isUncertain) return refused('rebuilding');
    const { version } = record;
    const isNew = operation === 'store';
    if (isNew && isTooFarAhead(version.clock, this.#hybridClock.timeAt(this.#clock.realtimeMs()))) {
      return refused('clock-ahead');
    }
    // Until the floors are known, an old hint could bring back what the others have purged.
    const isBlind = !(isNew || this.#standing.servesReads || this.#knowsThresholds());
    if (isBlind) return refused('rebuilding');
    const isTrusted = isHeld && !this.#arrivals.isWhole(token);
    return this.#admission.admits(token, key, record, isTrusted) ? undefined : this.#tooOld(token);
  }

  /** Between its seal and its floor a round was interrupted: what is refused there may yet be taken. */
  #tooOld(token: Token): ReplicaReply {
    const floors = this.#floors;
    return refused(
      floors.closedTimestampOf(token) > floors.gcThresholdOf(token) ? 'not-now' : 'below-floor',
    );
  }

  /** Reads a slice, or takes part in a vote or in a round that raises floors, if this replica may. */
  #answerRound(
    request: Exclude<ReplicaRequest, PlainRequest | RingRequest | AdvisoryLeaseRequest>,
  ): ReplicaReply | Promise<ReplicaReply> {
    if (isGcRequest(request)) return this.#reclaim.answer(request);
    if (!this.#standing.servesReads) return refused('rebuilding');
    if (request.operation === 'read-slice') return this.#slices.read(request);
    if (request.operation === 'list-proposals') return this.#voter.list(request);
    const token = this.#ring.current.partitioner.tokenOf(request.key);
    if (!this.#ring.current.holds(this.#node, token)) return refused('not-a-replica');
    const hasNoValue = request.operation === 'prepare' || request.proposal.value === undefined;
    if (!canStore(this.#standing, hasNoValue)) return refused('read-only');
    try {
      return request.operation === 'prepare'
        ? this.#voter.prepare(token, request)
        : this.#voter.accept(token, request);
    } catch (error: unknown) {
      if (!isCorruptionError(error)) throw error;
      return refused('damaged');
    }
  }

  #heldVersion(key: Uint8Array): Version | undefined {
    try {
      return this.#storage.versionOf(key);
    } catch (error: unknown) {
      if (!isCorruptionError(error)) throw error;
      return undefined;
    }
  }

  /** Handles writes that need more than the sender's word; `undefined` for other requests. */
  #doubted(request: PlainRequest): Promise<ReplicaReply> | undefined {
    if (!('record' in request)) return undefined;
    const { version } = request.record;
    if (isThresholdVersion(version)) return this.#takeFloor(request);
    const isDoubted =
      request.operation === 'spread' &&
      isFromTheFuture(madeAt(request.record), this.#hybridClock.timeAt(this.#clock.realtimeMs()));
    return isDoubted ? this.#fetchInstead(request) : undefined;
  }

  /** Ignores the record that was sent, and asks the other replicas on this node's own links. */
  async #fetchInstead(request: StoreRequest): Promise<ReplicaReply> {
    const refusal = this.#reply(request);
    if (refusal !== undefined) return refusal;
    const { key, record } = request;
    const { version } = record;
    const isHeld = () => compareVersions(this.#heldVersion(key), version) >= 0;
    if (!isHeld()) await this.#copies.fetch(key);
    if (isHeld()) {
      const clockMs = this.#clock.realtimeMs();
      return { outcome: 'ok', version: this.#heldVersion(key), record: undefined, clockMs };
    }
    this.#warnings.warn(
      'a record was refused: it claims to be from the future, and no other replica holds it; check the clock of the node that wrote it',
      { writtenBy: version.node, writeTime: formatTime(clockToMs(version.clock)) },
    );
    return refused('clock-ahead');
  }

  /** A read writes back the floor with which another replica has answered. */
  async #takeFloor(request: StoreRequest): Promise<ReplicaReply> {
    const { key, record } = request;
    const token = this.#ring.current.partitioner.tokenOf(key);
    if (!this.#ring.current.holds(this.#node, token)) return refused('not-a-replica');
    // Taking the floor would say that nothing is missing here; a tombstone speaks for its key alone.
    if (!this.#arrivals.isWhole(token)) {
      return this.#store(key, record);
    }
    try {
      const isRaised = await this.#reclaim.raiseTo(token, record.version.clock);
      if (!isRaised) return refused('rebuilding');
      const answer = this.#reads.read(token, { operation: 'read-value', key });
      const held = answer.record;
      if (held === undefined || compareVersions(held.version, record.version) > 0) {
        return { ...answer, record: undefined };
      }
      const { expireTimeMs } = held.value ?? {};
      if (expireTimeMs === undefined || expireTimeMs > this.#clock.realtimeMs()) {
        this.#logger.error('another replica has lost a record that is held here', { token });
        return refused('damaged');
      }
    } catch (error: unknown) {
      return isCorruptionError(error)
        ? refused('damaged')
        : { outcome: 'unknown', reason: 'failed' };
    }
    return this.#store(key, record);
  }

  #answer(token: Token, request: ReplicaReadRequest): ReplicaReply {
    if (!this.#standing.servesReads) return refused('rebuilding');
    // Whoever heals or copies gets what is here, and the proposal too: it cannot wait for the votes.
    const isCounted = request.epoch !== undefined;
    if (isCounted && this.#storage.isDoubted(request.key)) return refused('not-now');
    try {
      return this.#reads.read(token, request);
    } catch (error: unknown) {
      if (!isCorruptionError(error)) throw error;
      return refused('damaged');
    }
  }

  #store(key: Uint8Array, record: VersionedValue): Promise<ReplicaReply> {
    return new Promise((resolve) => {
      this.#apply([{ key, record }], (_index, reply) => resolve(reply));
    });
  }

  /** Stores records, and answers each by its index among them. */
  #apply(
    stores: readonly KeyedRecord[],
    respond: (index: number, reply: ReplicaReply) => void,
  ): void {
    const realtimeMs = this.#clock.realtimeMs();
    for (const { key, record } of stores) {
      this.#hybridClock.observe(record.version.clock, realtimeMs);
      // Only what was chosen is stored.
      if (record.origin !== undefined) this.#outcomes.noteChosen(key, record);
    }
    this.#storage.applyBatch(stores).then(
      (versions) => {
        const clockMs = this.#clock.realtimeMs();
        for (const [index, { key, record }] of stores.entries()) {
          if (versions[index] === record.version) this.#changes.note(key, record.version);
        }
        for (let index = 0; index < versions.length; index++) {
          respond(index, { outcome: 'ok', version: versions[index], record: undefined, clockMs });
        }
      },
      (error: unknown) => {
        this.#logger.error('storing failed', { records: stores.length, reason: String(error) });
        // Some of it may be there.
        this.#changes.forget();
        const reply: ReplicaReply = isFull(error)
          ? refused('read-only')
          : { outcome: 'unknown', reason: 'failed' };
        for (let index = 0; index < stores.length; index++) respond(index, reply);
      },
    );
  }
}

/** Whether nothing of a batch was stored because the disk is full. */
function isFull(error: unknown): boolean {
  return error instanceof StorageError && error.code === 'NO_SPACE';
}

function isTooOld(answer: ReplicaReply | Promise<ReplicaReply> | undefined): boolean {
  if (answer === undefined || answer instanceof Promise || answer.outcome !== 'refused')
    return false;
  return answer.reason === 'below-floor' || answer.reason === 'not-now';
}

function isPlain(request: ReplicaRequest): request is PlainRequest {
  const { operation } = request;
  const isSlice = operation === 'read-slice' || operation === 'list-proposals';
  return !(isSlice || 'vote' in request || 'ballot' in request || isGcRequest(request));
}

function isTurn(request: ReplicaRequest): request is AdvisoryLeaseRequest {
  return request.operation === 'take-turn' || request.operation === 'end-turn';
}

function isGcRequest(request: ReplicaRequest): request is GcRequest {
  return request.operation === 'read-floors' || request.operation.endsWith('-reclaim');
}
