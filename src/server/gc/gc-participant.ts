import { bytesToMapKey, decodeText, encodeText, mapKeyToBytes } from '../../base/bytes.ts';
import { requestLifeMsMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { Token } from '../../model/partitioner.ts';
import { TokenSet } from '../../model/token-set.ts';
import { clockAtMs, laterClock } from '../../model/version.ts';
import type { RepairBacklog } from '../hinted-handoff/repair-backlog.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { KeyedVersion } from '../protocol/data-messages.ts';
import type { GcRequest, GcVoteRequest } from '../protocol/gc-messages.ts';
import { GcThresholds, noThresholds } from '../protocol/gc-thresholds.ts';
import { clockDriftMsMax } from '../protocol/hybrid-clock.ts';
import {
  canStore,
  type ReplicaReply,
  type ReplicaStatus,
  refused,
} from '../protocol/replica-messages.ts';
import { notedAtOnce, type RangeStreamer } from '../repair/range-streamer.ts';
import type { Storage } from '../storage/records/storage.ts';
import { castVote, isDecisiveCommit } from './gc-consensus.ts';
import { GcRecovery, type GcRecoveryContext } from './gc-recovery.ts';

/**
 * A node's part in the rounds that raise floors; TombstoneGc leads them and explains them. The
 * state of a round ends with the process, and the round with it.
 *
 * From its seal to the end of a round a replica has to refuse what it could take before and after: for
 * some milliseconds, and whoever is refused may wait for that end. If the leader falls silent in between,
 * the replica leaves the round and GcRecovery resolves it. A round that includes a 0.1.0 node has no vote:
 * the replica commits if another follower has committed, and aborts once all followers have left.
 */
export interface GcParticipantContext extends GcRecoveryContext {
  readonly storage: Pick<Storage, 'versionOf' | 'doubtedKeys'>;
  /** The node's replica. */
  readonly replica: { readonly standing: ReplicaStatus };
  readonly copier: Pick<RangeStreamer, 'copyNoted'>;
  readonly ledger: Pick<RepairBacklog, 'isClear'>;
  /** Told when floors were raised. */
  readonly onRaised: () => void;
  /** Settles when the own floors have been compared with those of all peers that answer. */
  readonly compareFloors: () => Promise<void>;
  readonly tombstoneAgeMs: number;
  /** Whether floors outlive the process; if not, the node takes no part. */
  readonly isDurable: boolean;
}

interface Round {
  readonly id: bigint;
  readonly tokens: TokenSet;
  readonly clock: bigint;
  state: 'joined' | 'open' | 'overrun' | 'sealed' | 'left';
  /** The floors that all replicas had when it was opened. */
  before: GcThresholds;
  /** The keys of what was stored below its clock since then. */
  readonly noted: string[];
  /** By source: how far this replica has copied what the others have noted. */
  readonly copied: Map<string, Uint8Array>;
  /** Settles when it is over, or has taken too long. */
  wait: Promise<void> | undefined;
  endWait: () => void;
}

/** Some 30 MiB. A round in which more is written has to begin again. */
const notedMax = 250_000;
/** Not longer than what requests may live beyond their deadlines. */
const waitMsMax = 500;
/** How long a leader may be silent. */
const silenceMsMax = 3_000;

export class GcParticipant {
  readonly recovery: GcRecovery;
  readonly #context: GcParticipantContext;
  /** By id; no two have a token in common. */
  readonly #rounds = new Map<bigint, Round>();

  constructor(context: GcParticipantContext) {
    this.#context = context;
    this.recovery = new GcRecovery(context, (token) =>
      [...this.#rounds.values()].some(
        ({ state, tokens }) => state === 'sealed' && tokens.has(token),
      ),
    );
    context.ring.onChange((ring, before) => {
      if (ring.lastMove === before.lastMove) return;
      // The replicas of its tokens are others now, which know nothing of it.
      for (const round of [...this.#rounds.values()]) this.#forget(round);
    });
  }

  /** Takes a step of a round; settles when it is durable. */
  async answer(request: GcRequest): Promise<ReplicaReply> {
    try {
      if (request.operation === 'list-reclaim') return await this.#list(request.round, request.key);
      if ('clock' in request && request.operation !== 'join-reclaim')
        return await this.#vote(request);
      const isDone = await this.#step(request);
      if (!isDone) return refused('not-now');
      return { outcome: 'floors', floors: this.#context.floors.newest.toBytes() };
    } catch {
      // The disk is full or has failed, which is reported elsewhere.
      return refused('not-now');
    }
  }

  /** Stores of a token below this clock must be noted; 0 if it is not watched. */
  watchedBelow(token: Token): bigint {
    let clock = 0n;
    for (const round of this.#rounds.values()) {
      if (round.state === 'open' && round.tokens.has(token)) clock = laterClock(clock, round.clock);
    }
    return clock;
  }

  /** Notes that something new is being stored below the watched clock. */
  noteStored(token: Token, key: Uint8Array): void {
    for (const round of this.#rounds.values()) {
      if (round.state !== 'open' || !round.tokens.has(token)) continue;
      round.noted.push(bytesToMapKey(key));
      if (round.noted.length > notedMax) round.state = 'overrun';
    }
  }

  /** What is refused below the seal of a token may be taken when this settles; else `undefined`. */
  untilReopened(token: Token): Promise<void> | undefined {
    for (const round of this.#rounds.values()) {
      if (round.wait !== undefined && round.tokens.has(token)) return round.wait;
    }
    return undefined;
  }

  /**
   * Follows a replica of a token that has raised its floor, which it did only after all had sealed.
   *
   * @returns whether this one has raised its own.
   */
  async raiseTo(token: Token, clock: bigint): Promise<boolean> {
    const { floors, replica } = this.#context;
    if (clock <= floors.gcThresholdOf(token)) return true;
    if (!replica.standing.servesReads) return false;
    if (clock > floors.closedTimestampOf(token)) return this.#doubt();
    await floors.raise([token], () => clock);
    return true;
  }

  async #vote(request: GcVoteRequest): Promise<ReplicaReply> {
    const { gcVotes, node } = this.#context;
    const reply = await castVote(gcVotes, request);
    const [vote, round] = [gcVotes.get(request.round), this.#rounds.get(request.round)];
    const isAccepted = reply.outcome === 'gc-vote' && reply.isCommit;
    if (isAccepted && vote && round && isDecisiveCommit(vote, node)) await this.#raise(round);
    return reply;
  }

  #step(
    request: Exclude<GcRequest, GcVoteRequest | { operation: 'list-reclaim' }>,
  ): Promise<boolean> {
    if (request.operation === 'read-floors') return Promise.resolve(true);
    if (request.operation === 'join-reclaim') {
      const { round, tokens, clock } = request;
      return Promise.resolve(this.#join(round, TokenSet.fromBytes(tokens), clock));
    }
    const round = this.#rounds.get(request.round);
    // Whoever does not know a round can take no step of it any more.
    if (request.operation === 'leave-reclaim') return this.#leave(round);
    if (round === undefined) return Promise.resolve(false);
    switch (request.operation) {
      case 'open-reclaim':
        return this.#open(round, GcThresholds.fromBytes(request.floors));
      case 'settle-reclaim':
        return this.#settle(round);
      case 'seal-reclaim':
      case 'prepare-reclaim':
        return this.#seal(round, request.operation === 'prepare-reclaim');
      case 'raise-reclaim':
        return this.#raise(round);
      case 'end-reclaim':
        return this.#takeBack(round);
    }
  }

  #join(id: bigint, tokens: TokenSet, clock: bigint): boolean {
    const { clock: time, ledger, node, replica, ring } = this.#context;
    if (this.recovery.isVoting(tokens)) return false;
    for (const round of this.#rounds.values()) {
      if (!round.tokens.common(tokens).isEmpty) this.#forget(round);
    }
    const ageMs = shortLivedAgeMs(this.#context.tombstoneAgeMs);
    if (clock > thresholdClock(time.realtimeMs() + clockDriftMsMax, ageMs)) return false;
    const isReplica = tokens.tokens().some((token) => ring.current.holds(node, token));
    const { standing } = replica;
    const isSure = this.#context.storage.doubtedKeys().length === 0;
    const isAble =
      this.#context.isDurable && standing.servesReads && canStore(standing, true) && isSure;
    if (ring.current.change !== undefined) return false;
    if ((isReplica && !isAble) || !ledger.isClear(tokens, clock)) return false;
    this.#rounds.set(id, {
      id,
      tokens,
      clock,
      state: 'joined',
      before: noThresholds,
      noted: [],
      copied: new Map(),
      wait: undefined,
      endWait: () => undefined,
    });
    return true;
  }

  async #open(round: Round, before: GcThresholds): Promise<boolean> {
    const { floors } = this.#context;
    const tokens = round.tokens.tokens();
    if (tokens.some((token) => before.of(token) > floors.closedTimestampOf(token)))
      return this.#doubt();
    round.state = 'open';
    round.before = before;
    await Promise.all([this.#sealBefore(round), floors.raise(tokens, (token) => before.of(token))]);
    return true;
  }

  /** Takes the seals of a round back. */
  #sealBefore({ before, tokens }: Round): Promise<void> {
    const { floors } = this.#context;
    // A seal below the own floor would make this node look like an old copy.
    const clockOf = (token: Token) => laterClock(before.of(token), floors.newest.of(token));
    return floors.seal(tokens.tokens(), clockOf);
  }

  /**
   * A floor that this node never agreed to: its disk is an old copy, or the message is false. Only
   * what its peers answer when asked may end this node.
   */
  async #doubt(): Promise<false> {
    await this.#context.compareFloors();
    return false;
  }

  /** Names what was noted, once that is on the disk. */
  async #list(id: bigint, from: Uint8Array): Promise<ReplicaReply> {
    const { floors, storage } = this.#context;
    const round = this.#rounds.get(id);
    if (round?.state !== 'open' && round?.state !== 'sealed') return refused('not-now');
    let place = Number(decodeText(from) ?? 0);
    const end = round.noted.length;
    // What came in one batch with this request is stored when the whole batch was looked at.
    await Promise.resolve();
    await floors.seal([], () => 0n);
    const keys: KeyedVersion[] = [];
    const damaged: Uint8Array[] = [];
    for (; place < end && keys.length < notedAtOnce; place++) {
      const key = mapKeyToBytes(round.noted[place] ?? '');
      try {
        const version = storage.versionOf(key);
        if (version !== undefined) keys.push({ key, version });
      } catch (error: unknown) {
        if (QuorateError.from(error).code !== 'RECORD_DAMAGED') throw error;
        damaged.push(key);
      }
    }
    return { outcome: 'listed', keys, damaged, next: encodeText(String(place)) };
  }

  /** Copies what the other replicas have noted so far. */
  async #settle(round: Round): Promise<boolean> {
    const sources = this.#replicasOf(round).filter((source) => source !== this.#context.node);
    const areCopied = await Promise.all(
      sources.map(async (source) => {
        const from = round.copied.get(source) ?? new Uint8Array();
        const next = await this.#context.copier.copyNoted(source, round.id, from);
        if (next !== undefined) round.copied.set(source, next);
        return next !== undefined;
      }),
    );
    return areCopied.every(Boolean) && this.#rounds.get(round.id) === round;
  }

  async #seal(round: Round, hasVote: boolean): Promise<boolean> {
    const { clock, floors, gcVotes } = this.#context;
    if (round.state !== 'open') return false;
    round.state = 'sealed';
    round.wait = new Promise((resolve) => {
      round.endWait = () => {
        round.wait = undefined;
        resolve();
      };
    });
    clock.schedule(waitMsMax, () => round.endWait());
    clock.schedule(silenceMsMax, () =>
      hasVote ? this.#forget(round) : void this.#endAlone(round),
    );
    const tokens = round.tokens
      .tokens()
      .filter((token) => floors.closedTimestampOf(token) < round.clock);
    const subject = {
      round: round.id,
      tokens,
      threshold: round.clock,
      acceptors: this.#replicasOf(round),
    };
    const voted =
      hasVote && gcVotes.set({ ...subject, promised: 0n, accepted: 0n, isCommit: false });
    const closed = floors.seal(tokens, () => round.clock);
    this.recovery.wake();
    await Promise.all([voted, closed]);
    return this.#rounds.get(round.id) === round;
  }

  async #raise(round: Round): Promise<boolean> {
    const { floors, onRaised } = this.#context;
    if (round.state !== 'sealed') return false;
    await floors.raise(round.tokens.tokens(), () => round.clock);
    this.#forget(round);
    onRaised();
    return true;
  }

  /** Nobody raises a floor in this round: what is below its clock may change again. */
  async #takeBack(round: Round): Promise<boolean> {
    if (round.state === 'sealed' || round.state === 'left') await this.#sealBefore(round);
    this.#forget(round);
    return true;
  }

  #leave(round: Round | undefined): Promise<boolean> {
    if (round !== undefined) round.state = 'left';
    return Promise.resolve(true);
  }

  /** Ends a round of which nothing is heard any more, as soon as the other replicas can be asked. */
  async #endAlone(round: Round): Promise<void> {
    const { clock, node } = this.#context;
    if (this.#rounds.get(round.id) !== round) return;
    round.state = 'left';
    // The leader raises its own floor only if another one has, so it need not be there.
    const [leader, ...others] = this.#replicasOf(round);
    const asked = node === leader ? others : others.filter((other) => other !== node);
    const leave = { operation: 'leave-reclaim', round: round.id } as const;
    const replies = await Promise.all(asked.map((one) => askReplica(this.#context, one, leave)));
    const floors = replies.flatMap((reply) =>
      reply.outcome === 'floors' ? [GcThresholds.fromBytes(reply.floors)] : [],
    );
    if (this.#rounds.get(round.id) !== round) return;
    const [token = 0] = round.tokens.tokens();
    try {
      if (floors.some((theirs) => theirs.of(token) >= round.clock)) {
        round.state = 'sealed';
        await this.#raise(round);
        return;
      }
      if (floors.length === asked.length) {
        await this.#takeBack(round);
        return;
      }
    } catch {
      // The disk is full or has failed, which is reported elsewhere.
    }
    clock.schedule(silenceMsMax, () => void this.#endAlone(round));
  }

  #forget(round: Round): void {
    if (this.#rounds.get(round.id) === round) this.#rounds.delete(round.id);
    round.endWait();
  }

  /** The replicas of its tokens, its leader first. */
  #replicasOf({ tokens }: Round): readonly string[] {
    return this.#context.ring.current.preferenceList(tokens.tokens()[0] ?? 0);
  }
}

/**
 * How old floors are at least that are raised for short-lived data: locks, sessions and the like would fill
 * the disks if they stayed for as long as other tombstones.
 */
export function shortLivedAgeMs(tombstoneAgeMs: number): number {
  return Math.min(tombstoneAgeMs, 5 * 60 * 1_000);
}

/** The highest floor that may be raised at this time. */
export function thresholdClock(realtimeMs: number, ageMs: number): bigint {
  return clockAtMs(Math.max(0, realtimeMs - Math.max(requestLifeMsMax, ageMs)));
}
