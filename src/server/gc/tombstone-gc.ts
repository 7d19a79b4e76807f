import { QuorateError } from '../../base/quorate-error.ts';
import type { CapabilityGate } from '../../model/capabilities.ts';
import type { Token } from '../../model/partitioner.ts';
import type { RingKeeper } from '../../model/ring.ts';
import { noTokens, TokenSet } from '../../model/token-set.ts';
import { readClock, type Timer } from '../../runtime/clock.ts';
import { Pause } from '../process/pause.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { ClockMonitor } from '../protocol/clock-monitor.ts';
import { GcThresholds, noThresholds } from '../protocol/gc-thresholds.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { ReplicaReply, ReplicaRequest } from '../protocol/replica-messages.ts';
import type { RecordStore } from '../storage/records/storage.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import { proposeCommit } from './gc-consensus.ts';
import { shortLivedAgeMs, thresholdClock } from './gc-participant.ts';
import type { GcRecovery } from './gc-recovery.ts';
import { gcScan } from './gc-scan.ts';

/**
 * Removes old tombstones, and values that have expired, without bringing back what they hide.
 *
 * A tombstone may go when no replica, no hint and no message can bring an older value any more, and
 * when an answer "absent" counts as much as the tombstone did. Both come from the **floor** of a
 * token: a clock in the past, below which nothing new is accepted, and which answers for absent
 * keys as if each had a tombstone of that version. Each node removes what is at or below its own
 * floor when it gets to it, and answers as if it had done so at once.
 *
 * The first node of a token's preference list leads rounds that raise its floor to F. A round needs every
 * node of the ring:
 *
 * 1. **join**: each node ends the other rounds for these tokens, says that no hint below F and no DIRTY
 *    mark of theirs is left, and tells its floors. G is the greatest of a token: no round under way
 *    can raise any floor above it from here on.
 * 2. **open**: each replica takes G as its floor and its seal, and begins to note the keys of what is
 *    stored below F. What was stored before that is on its disk when it answers.
 * 3. **copy**: each replica copies the tokens from all others, and then the keys that they have noted.
 * 4. **seal**: each replica promises, on its disk, to take nothing below F that it does not hold.
 * 5. **settle**: each replica copies from all others what they have noted since step 3. When all have, each
 *    has looked at all that the others held below F when that stood still, and missed nothing: below F
 *    they hold the same, for ever.
 * 6. **raise**: a majority votes to commit (gc-consensus.ts), and each replica takes F as its floor.
 *
 * So no step trusts a clock; the ages only make sure that nobody notices. Creates on absent keys get versions
 * below F all the time. They are noted, not refused, except in the milliseconds from step 4 to step 6, in
 * which they wait. If a round ends halfway:
 *
 * - Some have sealed, none was told to raise: the leader has them take the seal back, or they do so
 *   themselves when it falls silent; see GcParticipant. After a restart, GcRecovery resolves the round.
 * - Some have raised: "absent" is answered with F by these and with G, or a tombstone below F, by the
 *   others. A read that sees F writes it back like any newest version; a replica that is sent a floor
 *   takes it as its own, for it has sealed it. The next round finishes the rest.
 * - A replica restarts: it has forgotten the round, so no further step succeeds with it.
 *
 * A floor never takes the place of a live value: a replica that holds one below its own floor refuses
 * it (`damaged`), since then the one that answered "absent" has lost a record. A copy may bring such
 * a record back below the floor, from a source whose floor is as high as the own seal.
 *
 * A damaged record holds rounds up, since a copy from its replica fails. A rebuilding replica and
 * one whose disk reserve is exhausted take no part, nor does a node in memory. It works with any number of
 * replicas; one alone copies nothing.
 */
export interface TombstoneGcContext extends NodeContext {
  readonly ring: RingKeeper;
  readonly clockMonitor: ClockMonitor;
  readonly replicas: ReplicaDirectory;
  readonly floors: GcThresholdStore;
  readonly storage: RecordStore;
  readonly tombstoneAgeMs: number;
  readonly capabilities: Pick<CapabilityGate, 'allSupport'>;
  readonly recovery: Pick<GcRecovery, 'start' | 'stop'>;
}

/** How long tombstones are kept after their deletes. */
export const tombstoneAgeMsDefault = 10 * 24 * 60 * 60 * 1_000;

const walkEveryMsMin = 1_000;
const walkEveryMsMax = 20 * 60 * 1_000;
/** Walks for each age of a tombstone. */
const walksPerAge = 10;
/** The next walk comes a minute after the last, and later if that took long: they take 1 % of the time. */
const idleMsMin = 60_000;
const idlePerWalk = 10;
const askEveryMs = 1_000;
/** How often it looks whether an interrupted round can be made up for. */
const retryEveryMs = 5_000;
/** A round gives up after this long, so that other tokens need not wait for it. */
const copyMsMax = 60 * 60 * 1_000;
/** How often a round may start over because too much was written meanwhile. */
const attemptsMax = 3;
/** How often replicas are told to raise their floors. */
const raisesMax = 4;
const raiseEveryMs = 500;

export class TombstoneGc {
  readonly #context: TombstoneGcContext;
  readonly #pause: Pause;
  readonly #everyMs: number;
  #timer: Timer | undefined;
  #running: Promise<void> | undefined;
  #walkAtMs = 0;
  #removed = 0;
  /** Tokens of rounds that ended after a seal: some replicas may still refuse what they need not. */
  #interrupted = noTokens;

  constructor(context: TombstoneGcContext) {
    this.#context = context;
    this.#pause = new Pause(context.clock);
    const everyMs = context.tombstoneAgeMs / walksPerAge;
    this.#everyMs = Math.min(walkEveryMsMax, Math.max(walkEveryMsMin, everyMs));
  }

  start(): void {
    const { clock, random, recovery, ring } = this.#context;
    recovery.start();
    this.#findInterrupted();
    ring.onChange(({ change }) => {
      if (change === undefined) this.#findInterrupted();
    });
    this.#walkIn(random.fraction() * Math.min(this.#everyMs, idleMsMin));
    if (this.#walkAtMs - clock.monotonicMs() > walkEveryMsMin) this.#lookIn(walkEveryMsMin);
  }

  #findInterrupted(): void {
    const { floors, node, ring } = this.#context;
    const held = ring.current.tokensHeld(node).tokens();
    const isHalfway = (token: Token) =>
      floors.closedTimestampOf(token) > floors.gcThresholdOf(token);
    this.#interrupted = TokenSet.of(held.filter(isHalfway));
  }

  /** Settles when nothing is under way. */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    this.#pause.end();
    await Promise.all([this.#running, this.#context.recovery.stop()]);
  }

  /** Looks soon, because floors were raised. */
  lookSoon(): void {
    this.#walkIn(walkEveryMsMin);
  }

  /** How many records were removed since the start. */
  get removed(): number {
    return this.#removed;
  }

  #walkIn(delayMs: number): void {
    this.#walkAtMs = this.#context.clock.monotonicMs() + delayMs;
    if (this.#running === undefined) this.#lookIn(delayMs);
  }

  #lookIn(delayMs: number): void {
    this.#timer?.cancel();
    if (this.#pause.isEnded) return;
    this.#timer = this.#context.clock.schedule(delayMs, () => {
      this.#running = this.#look().finally(() => {
        this.#running = undefined;
        const walkInMs = Math.max(0, this.#walkAtMs - this.#context.clock.monotonicMs());
        this.#lookIn(this.#interrupted.isEmpty ? walkInMs : Math.min(walkInMs, retryEveryMs));
      });
    });
  }

  async #look(): Promise<void> {
    const { clock, logger, tombstoneAgeMs } = this.#context;
    try {
      if (!this.#interrupted.isEmpty && this.#areAllThere()) {
        await this.#raiseAll(this.#interrupted, shortLivedAgeMs(tombstoneAgeMs));
      }
      const beganMs = clock.monotonicMs();
      if (beganMs < this.#walkAtMs) return;
      this.#walkAtMs = beganMs + this.#everyMs;
      const { removed, dropped, due, dueSoon } = await gcScan(this.#context, this.#pause);
      this.#removed += removed;
      if (removed > 0) logger.info('old tombstones and expired values removed', { removed });
      if (dropped > 0) logger.info('expired values dropped', { dropped });
      const idleMs = Math.max(idleMsMin, idlePerWalk * (clock.monotonicMs() - beganMs));
      this.#walkAtMs = clock.monotonicMs() + Math.min(this.#everyMs, idleMs);
      await this.#raiseAll(dueSoon, shortLivedAgeMs(tombstoneAgeMs));
      await this.#raiseAll(due.without(dueSoon), tombstoneAgeMs);
    } catch (error: unknown) {
      logger.warn('old tombstones stay for now', { reason: QuorateError.from(error).message });
    }
  }

  async #raiseAll(tokens: TokenSet, ageMs: number): Promise<void> {
    // The replicas have to stay what they are, from the first step to the last.
    if (this.#context.ring.current.change !== undefined) return;
    for (const group of this.#led(tokens)) {
      if (await this.#raise(group, ageMs)) this.#interrupted = this.#interrupted.without(group);
    }
  }

  /** The tokens that this node leads, in groups with the same replicas. */
  #led(tokens: TokenSet): readonly TokenSet[] {
    const { node, ring } = this.#context;
    const groups = new Map<readonly string[], Token[]>();
    const keys = new Map<string, readonly string[]>();
    for (const token of tokens.tokens()) {
      const list = ring.current.preferenceList(token);
      if (list[0] !== node) continue;
      const key = keys.get(list.join(' ')) ?? list;
      keys.set(list.join(' '), key);
      groups.set(key, [...(groups.get(key) ?? []), token]);
    }
    return [...groups.values()].map((group) => TokenSet.of(group));
  }

  async #raise(tokens: TokenSet, ageMs: number): Promise<boolean> {
    const { clock, clockMonitor, logger } = this.#context;
    for (let attempt = 0; attempt < attemptsMax && !this.#pause.isEnded; attempt++) {
      if (!clockMonitor.mayJudgeTimes(readClock(clock))) return false;
      // Leases outlive their stored expiry times by the size of a forward clock step.
      const steppedMs = clockMonitor.forwardSteps(readClock(clock)).totalMs;
      const floor = thresholdClock(clock.realtimeMs(), Math.max(ageMs, steppedMs));
      const outcome = await this.#round(tokens, floor);
      if (outcome === 'held-up') return false;
      if (outcome === 'raised') {
        logger.info('deletes that are old enough are forgotten', {
          tokens: tokens.tokens().length,
        });
        return true;
      }
    }
    return false;
  }

  async #round(tokens: TokenSet, clock: bigint): Promise<'raised' | 'held-up' | 'disturbed'> {
    const ring = this.#context.ring.current;
    const round = this.#context.random.uint64();
    const replicas = ring.preferenceList(tokens.tokens()[0] ?? 0);
    const join = { operation: 'join-reclaim', round, tokens: tokens.toBytes(), clock } as const;
    const joined = await this.#askAll(ring.nodes, join);
    if (joined === undefined) return 'held-up';
    const before = ring.nodes
      .map((node, index) => (replicas.includes(node) ? joined[index] : undefined) ?? noThresholds)
      .reduce((left, right) => left.latest(right));
    if (tokens.tokens().every((token) => before.of(token) >= clock)) return 'raised';
    const open = { operation: 'open-reclaim', round, floors: before.toBytes() } as const;
    if ((await this.#askAll(replicas, open)) === undefined) return 'held-up';
    if (!(await this.#copyAll(replicas, tokens, round))) return 'held-up';
    const settle = { operation: 'settle-reclaim', round } as const;
    if ((await this.#askAll(replicas, settle)) === undefined) return 'held-up';
    const hasVote = this.#context.capabilities.allSupport('gc-consensus');
    const seal = { operation: hasVote ? 'prepare-reclaim' : 'seal-reclaim', round } as const;
    const isSealed = (await this.#askAll(replicas, seal)) !== undefined;
    if (isSealed && (await this.#askAll(replicas, settle)) !== undefined) {
      return hasVote ? this.#commit(replicas, round) : this.#tellToRaise(replicas, tokens, round);
    }
    const end = { operation: 'end-reclaim', round } as const;
    if ((await this.#askAll(replicas, end)) === undefined) {
      this.#interrupted = this.#interrupted.union(tokens);
    }
    return 'disturbed';
  }

  /** A replica that misses the outcome learns it through GcRecovery. */
  async #commit(replicas: readonly string[], round: bigint): Promise<'raised' | 'held-up'> {
    if (!(await proposeCommit(this.#context, round, replicas))) return 'held-up';
    await this.#askAll(replicas, { operation: 'raise-reclaim', round });
    return 'raised';
  }

  /**
   * Commits without a vote, which 0.1.0 nodes do not support.
   *
   * Has all replicas raise their floors, now that all have sealed and settled. This node comes last, and only
   * if another has done it: should it fail in between, the others can find out without it.
   */
  async #tellToRaise(
    replicas: readonly string[],
    tokens: TokenSet,
    round: bigint,
  ): Promise<'raised' | 'held-up'> {
    const raise = { operation: 'raise-reclaim', round } as const;
    const others = replicas.filter((node) => node !== this.#context.node);
    let left = others;
    for (let told = 0; told < raisesMax && left.length > 0; told++) {
      if (told > 0) await this.#pause.rest(raiseEveryMs);
      const replies = await Promise.all(left.map((node) => askReplica(this.#context, node, raise)));
      left = left.filter((_, index) => replies[index]?.outcome !== 'floors');
    }
    const isHeard = others.length === 0 || left.length < others.length;
    const own = isHeard ? await this.#askAll([this.#context.node], raise) : undefined;
    if (own !== undefined && left.length === 0) return 'raised';
    this.#interrupted = this.#interrupted.union(tokens);
    return 'held-up';
  }

  /** Has each replica copy the tokens from all others. @returns whether all have. */
  async #copyAll(replicas: readonly string[], tokens: TokenSet, round: bigint): Promise<boolean> {
    const { clock } = this.#context;
    const untilMs = clock.monotonicMs() + copyMsMax;
    let left = replicas;
    const copy = { operation: 'copy', tokens: tokens.toBytes(), round } as const;
    for (;;) {
      const replies = await Promise.all(left.map((node) => askReplica(this.#context, node, copy)));
      const isDone = (reply: ReplicaReply | undefined) =>
        reply?.outcome === 'copying' && reply.isDone;
      left = left.filter((_, index) => !isDone(replies[index]));
      if (left.length === 0) return true;
      await this.#pause.rest(askEveryMs);
      const isOver = this.#pause.isEnded || clock.monotonicMs() >= untilMs;
      if (isOver || !this.#areAllThere()) return false;
    }
  }

  /** Whether every node of the ring can be reached and do its part. */
  #areAllThere(): boolean {
    const { replicas, ring } = this.#context;
    return ring.current.nodes.every(
      (node) => replicas.servesReads(node) && replicas.takesWrites(node, true),
    );
  }

  /** The floors of each node; `undefined` if one of them did not do what was asked. */
  async #askAll(
    nodes: readonly string[],
    request: ReplicaRequest,
  ): Promise<readonly GcThresholds[] | undefined> {
    const replies = await Promise.all(
      nodes.map((node) => askReplica(this.#context, node, request)),
    );
    const floors = replies.flatMap((reply) =>
      reply.outcome === 'floors' ? [GcThresholds.fromBytes(reply.floors)] : [],
    );
    return floors.length === nodes.length ? floors : undefined;
  }
}
