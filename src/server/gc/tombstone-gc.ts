import { assert } from '../../base/assert.ts';
import type { CapabilityGate } from '../../model/capabilities.ts';
import type { Token } from '../../model/partitioner.ts';
import type { RingKeeper } from '../../model/ring.ts';
import { noTokens, TokenSet } from '../../model/token-set.ts';
import { readClock } from '../../runtime/clock.ts';
import { BackgroundTask } from '../process/background-task.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import { GcThresholds, noThresholds } from '../protocol/gc-thresholds.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { ReplicaReply, ReplicaRequest } from '../protocol/replica-messages.ts';
import { proposeCommit } from './gc-consensus.ts';
import { hasWritableQuorum, shortLivedAgeMs, thresholdClock } from './gc-participant.ts';
import type { GcRecovery } from './gc-recovery.ts';
import { type GcScanContext, gcScan } from './gc-scan.ts';

/** Dependencies of {@link TombstoneGc}. */
export interface TombstoneGcContext extends GcScanContext {
  readonly ring: RingKeeper;
  readonly replicas: ReplicaDirectory;
  readonly capabilities: Pick<CapabilityGate, 'allSupport'>;
  readonly recovery: Pick<GcRecovery, 'start' | 'stop'>;
}

/** How long tombstones are kept after their deletes. */
export const tombstoneAgeMsDefault = 10 * 24 * 60 * 60 * 1_000;

const scanIntervalMsMin = 1_000;
const scanIntervalMsMax = 20 * 60 * 1_000;
/** The number of scans per tombstone retention period. */
const scansPerAge = 10;
/** Scans are a minute apart, or further if they are slow, so that they use about 1% of the time. */
const idleMsMin = 60_000;
const idlePerScan = 10;
const copyPollIntervalMs = 1_000;
/** How often an interrupted round is retried. */
const retryEveryMs = 5_000;
/** A round gives up after this long, so that other tokens need not wait for it. */
const copyMsMax = 60 * 60 * 1_000;
/** The disk time that opening a round may take. It covers one or two fsyncs; creates wait for up to ten. */
const diskMsMax = 150;
/** The total time that opening a round may take, including the round trip. */
const stepMsMax = 700;
/** How often a round may restart because of too many concurrent writes. */
const attemptsMax = 3;
/** How many times the raise request is sent to a replica. */
const raiseAttemptsMax = 4;
const raiseEveryMs = 500;

/**
 * Removes old tombstones and expired values without resurrecting the data that they shadow.
 *
 * A tombstone can be removed once no replica, hint or message can deliver an older value, and an
 * "absent" response carries as much weight as the tombstone did. A token's **GC threshold**
 * provides both. It is a past clock below which replicas accept nothing new, and every absent key
 * is reported as a tombstone with that version. Each node deletes records below its threshold
 * lazily, but responds as if they were already gone.
 *
 * The first node in a token's preference list leads the rounds that raise its threshold to F. A
 * round needs every node in the ring.
 *
 * 1. **Join**: each node ends other rounds for these tokens, confirms that it has no hint below F
 *    and no dirty mark for them, and reports its thresholds. Let G be a token's highest threshold.
 *    From now on, no earlier round can raise a threshold above G.
 * 2. **Open**: each replica adopts G as its threshold and closed timestamp, and starts tracking the
 *    keys written below F. All earlier writes are durable before it responds.
 * 3. **Copy**: each replica streams the tokens from all others, and then their tracked keys.
 * 4. **Close**: each replica durably promises to accept no record below F that it does not hold.
 * 5. **Settle**: each replica copies the keys that the others have tracked since step 3. Each has
 *    then seen everything that the others held below F at a time when that could no longer change.
 *    Below F the replicas are now identical, and remain so.
 * 6. **Raise**: a majority votes to commit (gc-consensus.ts), and each replica adopts F.
 *
 * No step relies on clocks for safety; the minimum ages only keep GC from disturbing clients.
 * Creates of absent keys routinely get versions below F. They are tracked rather than rejected, and
 * wait only during the milliseconds from step 4 to step 6. If a round is interrupted:
 *
 * - Some replicas have closed F and none was told to raise: the leader tells them to reopen, or
 *   they resolve the round themselves when it times out (see GcParticipant). After a restart,
 *   GcRecovery resolves the round.
 * - Some replicas have raised: they report absent keys at F, and the others report G or a tombstone
 *   below F. A read that sees F writes it back like any newest version, and the receiving replica
 *   adopts F, which it has already closed. The next round completes the rest.
 * - A replica restarts: it has forgotten the round, so it fails every further step.
 *
 * A threshold never overwrites a live value. A replica that holds one below its own threshold
 * rejects the write-back as `corrupt`, because the replica that reported "absent" must have lost a
 * record. Repair may restore such a record below the threshold, from a source whose threshold is at
 * least the local closed timestamp.
 *
 * A replica with a full disk joins despite its repair backlog, and copies only the records that F
 * affects; see WriteAdmission.isNeededByGc. It is then identical to the others once F is adopted.
 *
 * A corrupt record blocks rounds, because streaming from its replica fails. A replica refuses to
 * join while it is rebuilding, if its disk reserve is exhausted, or if it is in-memory. The
 * protocol works with any number of replicas; a single replica has nothing to copy.
 */
export class TombstoneGc {
  readonly #context: TombstoneGcContext;
  readonly #task: BackgroundTask;
  readonly #scanIntervalMs: number;
  #nextScanMs = 0;
  #removed = 0;
  /** Tokens of rounds interrupted after step 4, whose replicas may still be rejecting creates. */
  #interrupted = noTokens;

  constructor(context: TombstoneGcContext) {
    this.#context = context;
    this.#task = new BackgroundTask(context, {
      name: 'tombstone GC',
      step: () => this.#step(),
      delayMs: () => this.#delayMs(),
    });
    const intervalMs = context.tombstoneAgeMs / scansPerAge;
    this.#scanIntervalMs = Math.min(scanIntervalMsMax, Math.max(scanIntervalMsMin, intervalMs));
  }

  start(): void {
    const { clock, random, recovery, ring } = this.#context;
    recovery.start();
    this.#findInterrupted();
    ring.onChange(({ change }) => {
      if (change === undefined) this.#findInterrupted();
    });
    const scanInMs = random.fraction() * Math.min(this.#scanIntervalMs, idleMsMin);
    this.#nextScanMs = clock.monotonicMs() + scanInMs;
    // The first step comes early, to finish interrupted rounds.
    this.#task.start(Math.min(scanInMs, scanIntervalMsMin));
  }

  #findInterrupted(): void {
    const { gcThresholds, node, ring } = this.#context;
    const held = ring.current.tokensHeld(node).tokens();
    this.#interrupted = TokenSet.of(held.filter((token) => gcThresholds.isRoundPending(token)));
  }

  /** Waits for the current scan or round, and for recovery. */
  async stop(): Promise<void> {
    await Promise.all([this.#task.stop(), this.#context.recovery.stop()]);
  }

  /** Schedules an early scan, after GC thresholds were raised. */
  lookSoon(): void {
    this.#nextScanMs = this.#context.clock.monotonicMs() + scanIntervalMsMin;
    this.#task.reschedule();
  }

  /** How many records were removed since the start. */
  get removed(): number {
    return this.#removed;
  }

  #delayMs(): number {
    const scanInMs = Math.max(1, this.#nextScanMs - this.#context.clock.monotonicMs());
    return this.#interrupted.isEmpty ? scanInMs : Math.min(scanInMs, retryEveryMs);
  }

  async #step(): Promise<void> {
    const { clock, logger, tombstoneAgeMs } = this.#context;
    if (!this.#interrupted.isEmpty && this.#areAllAvailable()) {
      await this.#raiseAll(this.#interrupted, shortLivedAgeMs(tombstoneAgeMs));
    }
    const beganMs = clock.monotonicMs();
    if (beganMs < this.#nextScanMs) return;
    this.#nextScanMs = beganMs + this.#scanIntervalMs;
    const { removed, dropped, due, dueSoon } = await gcScan(this.#context, this.#task);
    this.#removed += removed;
    if (removed > 0) logger.info('old tombstones and expired values removed', { removed });
    if (dropped > 0) logger.info('expired values dropped', { dropped });
    const idleMs = Math.max(idleMsMin, idlePerScan * (clock.monotonicMs() - beganMs));
    this.#nextScanMs = clock.monotonicMs() + Math.min(this.#scanIntervalMs, idleMs);
    const urgent = dueSoon.union(this.#onFullDisks());
    await this.#raiseAll(urgent, shortLivedAgeMs(tombstoneAgeMs));
    await this.#raiseAll(due.without(urgent), tombstoneAgeMs);
  }

  /**
   * The tokens with a full replica and an old threshold. Their tombstones are collected early, and
   * whatever the scan found: a full leader lacks the latest records.
   */
  #onFullDisks(): TokenSet {
    const { clock, gcThresholds, replicas, ring, tombstoneAgeMs } = this.#context;
    const recent = thresholdClock(clock.realtimeMs(), 2 * shortLivedAgeMs(tombstoneAgeMs));
    const tokens = ring.current.nodes
      .filter((node) => replicas.takesWrites(node, true) && !replicas.takesWrites(node))
      .flatMap((node) => ring.current.tokensHeld(node).tokens());
    return TokenSet.of(tokens.filter((token) => gcThresholds.gcThresholdOf(token) < recent));
  }

  async #raiseAll(tokens: TokenSet, ageMs: number): Promise<void> {
    // The replica sets must stay fixed for the whole round.
    if (this.#context.ring.current.change !== undefined) return;
    for (const group of this.#ledGroups(tokens)) {
      if (await this.#raise(group, ageMs)) this.#interrupted = this.#interrupted.without(group);
    }
  }

  /** The tokens that this node leads, in groups with the same replicas. */
  #ledGroups(tokens: TokenSet): readonly TokenSet[] {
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
    for (let attempt = 0; attempt < attemptsMax && !this.#task.isStopped; attempt++) {
      if (!clockMonitor.isConfirmedByMajority(readClock(clock))) return false;
      const outcome = await this.#round(tokens, thresholdClock(clock.realtimeMs(), ageMs));
      if (outcome === 'blocked') return false;
      if (outcome === 'raised') {
        logger.info('tombstone GC threshold raised', {
          tokens: tokens.tokens().length,
        });
        return true;
      }
    }
    return false;
  }

  async #round(tokens: TokenSet, clock: bigint): Promise<'raised' | 'blocked' | 'aborted'> {
    const ring = this.#context.ring.current;
    const round = this.#context.random.uint64();
    const [first] = tokens.tokens();
    assert(first !== undefined, 'a GC round covers at least one token');
    const replicas = ring.preferenceList(first);
    // The ring may have changed during an earlier round, after the tokens were grouped.
    const [group = noTokens] = this.#ledGroups(tokens);
    if (!tokens.without(group).isEmpty) return 'blocked';
    const join = { operation: 'gc-join', round, tokens: tokens.toBytes(), clock } as const;
    const joined = await this.#broadcast(ring.nodes, join);
    if (joined === undefined) return 'blocked';
    const before = ring.nodes
      .map((node, index) => (replicas.includes(node) ? joined[index] : undefined) ?? noThresholds)
      .reduce((left, right) => left.latest(right));
    if (tokens.tokens().every((token) => before.of(token) >= clock)) return 'raised';
    const open = { operation: 'gc-open', round, thresholds: before.toBytes() } as const;
    const end = { operation: 'gc-end', round } as const;
    if (!(await this.#open(replicas, open))) {
      // Replicas would otherwise track written keys until the next round.
      await this.#broadcast(replicas, end);
      return 'blocked';
    }
    if (!(await this.#copyAll(replicas, tokens, round))) return 'blocked';
    const settle = { operation: 'gc-settle', round } as const;
    if ((await this.#broadcast(replicas, settle)) === undefined) return 'blocked';
    const hasVote = this.#context.capabilities.allSupport('gc-consensus');
    const close = { operation: hasVote ? 'gc-prepare' : 'gc-close', round } as const;
    const isClosed = (await this.#broadcast(replicas, close)) !== undefined;
    if (isClosed && (await this.#broadcast(replicas, settle)) !== undefined) {
      return hasVote
        ? this.#commit(replicas, round)
        : this.#commitWithoutVote(replicas, tokens, round);
    }
    if ((await this.#broadcast(replicas, end)) === undefined) {
      this.#interrupted = this.#interrupted.union(tokens);
    }
    return 'aborted';
  }

  /**
   * Opens a round, and gives it up if a replica is slow: creates wait for several steps of this
   * cost once the round has closed. Full disks relax the limits, because they need GC to recover.
   */
  async #open(replicas: readonly string[], request: ReplicaRequest): Promise<boolean> {
    const { clock, logger, replicas: directory } = this.#context;
    const beganMs = clock.monotonicMs();
    if ((await this.#broadcast(replicas, request)) === undefined) return false;
    const tookMs = Math.round(clock.monotonicMs() - beganMs);
    const roundTripMs = Math.max(...replicas.map((node) => directory.distanceMs(node)));
    const isAnyFull = replicas.some((node) => !directory.takesWrites(node));
    const limitMs = isAnyFull ? stepMsMax : Math.min(roundTripMs + diskMsMax, stepMsMax);
    if (tookMs <= limitMs || !hasWritableQuorum(directory, replicas)) return true;
    logger.warn('tombstone GC postponed: a replica is slow', { replicas: replicas.join(), tookMs });
    return false;
  }

  /** A replica that misses the outcome learns it through GcRecovery. */
  async #commit(replicas: readonly string[], round: bigint): Promise<'raised' | 'blocked'> {
    if (!(await proposeCommit(this.#context, round, replicas))) return 'blocked';
    await this.#broadcast(replicas, { operation: 'gc-raise', round });
    return 'raised';
  }

  /**
   * Commits without a vote, because 0.1.0 nodes cannot vote.
   *
   * All replicas have closed and settled, and are now told to raise their thresholds. The leader
   * raises last, and only if a follower has, so the followers can determine the outcome if it
   * fails.
   */
  async #commitWithoutVote(
    replicas: readonly string[],
    tokens: TokenSet,
    round: bigint,
  ): Promise<'raised' | 'blocked'> {
    const raise = { operation: 'gc-raise', round } as const;
    const others = replicas.filter((node) => node !== this.#context.node);
    let left = others;
    for (let attempt = 0; attempt < raiseAttemptsMax && left.length > 0; attempt++) {
      if (attempt > 0) await this.#task.sleep(raiseEveryMs);
      const replies = await Promise.all(left.map((node) => askReplica(this.#context, node, raise)));
      left = left.filter((_, index) => replies[index]?.outcome !== 'thresholds');
    }
    const mayLeaderRaise = others.length === 0 || left.length < others.length;
    const own = mayLeaderRaise ? await this.#broadcast([this.#context.node], raise) : undefined;
    if (own !== undefined && left.length === 0) return 'raised';
    this.#interrupted = this.#interrupted.union(tokens);
    return 'blocked';
  }

  /** Makes each replica stream the tokens from all others. @returns whether all succeeded. */
  async #copyAll(replicas: readonly string[], tokens: TokenSet, round: bigint): Promise<boolean> {
    const { clock } = this.#context;
    const untilMs = clock.monotonicMs() + copyMsMax;
    let left = replicas;
    const copy = { operation: 'repair-tokens', tokens: tokens.toBytes(), round } as const;
    for (;;) {
      const replies = await Promise.all(left.map((node) => askReplica(this.#context, node, copy)));
      if (replies.some((reply) => reply.outcome === 'refused' && reply.reason === 'read-only'))
        return false;
      const isDone = (reply: ReplicaReply | undefined) =>
        reply?.outcome === 'copying' && reply.isDone;
      left = left.filter((_, index) => !isDone(replies[index]));
      if (left.length === 0) return true;
      await this.#task.sleep(copyPollIntervalMs);
      const isOver = this.#task.isStopped || clock.monotonicMs() >= untilMs;
      if (isOver || !this.#areAllAvailable()) return false;
    }
  }

  /** Whether every node in the ring is reachable, serves reads and can write. */
  #areAllAvailable(): boolean {
    const { replicas, ring } = this.#context;
    return ring.current.nodes.every(
      (node) => replicas.servesReads(node) && replicas.takesWrites(node, true),
    );
  }

  /** Sends a step to all nodes. @returns their GC thresholds, or `undefined` if any failed. */
  async #broadcast(
    nodes: readonly string[],
    request: ReplicaRequest,
  ): Promise<readonly GcThresholds[] | undefined> {
    const replies = await Promise.all(
      nodes.map((node) => askReplica(this.#context, node, request)),
    );
    const thresholds = replies.flatMap((reply) =>
      reply.outcome === 'thresholds' ? [GcThresholds.fromBytes(reply.thresholds)] : [],
    );
    return thresholds.length === nodes.length ? thresholds : undefined;
  }
}
