import { requestLifeMsMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { requiredAcks } from '../../model/consistency-level.ts';
import type { RingKeeper } from '../../model/ring.ts';
import { noTokens, type TokenSet } from '../../model/token-set.ts';
import { clockAtMs, laterClock } from '../../model/version.ts';
import { readClock } from '../../runtime/clock.ts';
import type { RepairBacklog } from '../hinted-handoff/repair-backlog.ts';
import { Pause } from '../process/pause.ts';
import type { ClockMonitor } from '../protocol/clock-monitor.ts';
import { clockDriftMsMax, type HybridClock } from '../protocol/hybrid-clock.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaStatus } from '../protocol/replica-messages.ts';
import type { Outcomes } from '../storage/records/outcomes.ts';
import type { Promises } from '../storage/records/promises.ts';
import type { Storage } from '../storage/records/storage.ts';
import type { CopyProgress, RangeStreamer } from './range-streamer.ts';
import type { RebuildProgress, SourceProgress } from './rebuild-progress.ts';

/**
 * Fills the disk of a node that lost its data. What the lost disk acknowledged may be on only one
 * other replica, and nobody knows which: so the node takes writes, but answers no read and no
 * version query until it has copied all its tokens from EVERY other replica.
 *
 * The copy begins 31 s after the start of the process: until then, requests in flight may count an
 * acknowledgement of the lost disk while the second one they need has not arrived. Nothing
 * acknowledged later depends on what is missing here, since this node takes and keeps writes
 * meanwhile. For the same reason an interrupted copy can resume at its cursor without looking again
 * at the keys behind it.
 *
 * A record that is damaged at a source is lost on two replicas. It is marked as damaged here too,
 * so that only its key waits for an operator and all others are served.
 *
 * The node takes no part in votes about conditional writes either. Before the records it copies what the
 * others have accepted, and then it begins as if it had promised every ballot so far.
 *
 * At first it does not even take writes: the ring may have changed since the state that it begins with. So
 * many others have to show theirs that one of them knows whatever this node had helped to decide.
 *
 * The hints for other nodes are lost with the disk, so all tokens of those nodes become DIRTY.
 */
export interface RebuildContext extends NodeContext {
  readonly copier: Pick<RangeStreamer, 'copyFrom' | 'copyProposals' | 'sourcesOf'>;
  readonly promises: Pick<Promises, 'raiseAll'>;
  readonly outcomes: Pick<Outcomes, 'forget'>;
  readonly replica: { setStatus(change: Partial<ReplicaStatus>): void };
  readonly storage: Pick<Storage, 'markCorrupt'>;
  readonly progress: RebuildProgress;
  readonly ledger: Pick<RepairBacklog, 'mark'>;
  readonly ring: RingKeeper & { readonly isUncertain: boolean; confirm(): Promise<void> };
  /** Whether another node has shown its ring, and this node knows no older one. */
  readonly hasShownRing: (node: string) => boolean;
  /** By a wrong clock it would promise things for a time to come. */
  readonly clockMonitor: Pick<ClockMonitor, 'verdict'>;
  readonly hybridClock: Pick<HybridClock, 'timeAt'>;
}

/** How far a rebuild has come. */
export interface RebuildStatus {
  /** Whether all is copied and reads are answered. */
  readonly isOver: boolean;
  /** How many other replicas there are to copy from, and how many of them are done. */
  readonly sources: number;
  readonly sourcesDone: number;
  readonly keysCopied: number;
}

const retryEveryMs = 1_000;
const learnEveryMs = 50;
const saveEveryMs = 500;
const tellEveryMs = 60_000;

export class Rebuild {
  readonly #context: RebuildContext;
  readonly #pause: Pause;
  #tokens: ReadonlyMap<string, TokenSet> = new Map();
  #sources: ReadonlyMap<string, SourceProgress> = new Map();
  #keysCopied = 0;
  #isOver = false;
  #areOthersMarked = false;
  #savedAtMs = 0;
  /** No source has promised a newer ballot. */
  #promised = 0n;
  #toldAtMs: number;
  #running: Promise<void> | undefined;

  /** From now on the replica does not say what it holds. */
  constructor(context: RebuildContext) {
    this.#context = context;
    const { clock, replica, ring } = context;
    this.#pause = new Pause(clock);
    this.#toldAtMs = clock.monotonicMs();
    replica.setStatus({ servesReads: false });
    this.#findSources();
    ring.onChange(() => {
      if (!this.#isOver) this.#findSources();
    });
  }

  #findSources(): void {
    const { copier, node, progress } = this.#context;
    const ring = this.#context.ring.current;
    const saved = progress.read();
    // In another ring the sources share other tokens, so their cursors mean nothing.
    const known = saved?.ringDigest === ring.digest() ? saved : undefined;
    this.#areOthersMarked = known !== undefined;
    this.#keysCopied = known?.keysCopied ?? 0;
    this.#tokens = copier.sourcesOf(ring.tokensHeld(node));
    this.#sources = new Map(
      [...this.#tokens.keys()].map((source) => [
        source,
        known?.sources.get(source) ?? fromTheFirst,
      ]),
    );
  }

  /** Begins to wait, and then to copy. */
  start(): void {
    this.#context.logger.warn('rebuilding: answers no reads until all is copied', {
      sources: [...this.#sources.keys()].join(', '),
      beginsInMs: requestLifeMsMax,
    });
    this.#running = this.#run();
  }

  /** Settles when nothing is under way; the next start does the rest. */
  async stop(): Promise<void> {
    this.#pause.end();
    await this.#running;
  }

  status(): RebuildStatus {
    return {
      isOver: this.#isOver,
      sources: this.#sources.size,
      sourcesDone: this.#sources.size - this.#waitsFor().length,
      keysCopied: this.#keysCopied,
    };
  }

  async #run(): Promise<void> {
    const { clock, logger } = this.#context;
    const beginMs = clock.monotonicMs() + requestLifeMsMax;
    while (!this.#pause.isEnded) {
      try {
        if (this.#context.ring.isUncertain) await this.#learnRing();
        if (!this.#areOthersMarked) await this.#markOthers();
        const isDue = this.#isClockRight() && clock.monotonicMs() >= beginMs;
        if (isDue && (await this.#copyAll())) return;
      } catch (error: unknown) {
        logger.warn('rebuilding is held up', { reason: QuorateError.from(error).message });
      }
      this.#tellWhatIsMissing();
      await this.#pause.rest(this.#context.ring.isUncertain ? learnEveryMs : retryEveryMs);
    }
  }

  #isClockRight(): boolean {
    const { clock, clockMonitor } = this.#context;
    return clockMonitor.verdict(readClock(clock)) !== 'apart';
  }

  /** Finds out whether the current ring is certainly none that is over. */
  async #learnRing(): Promise<void> {
    const { hasShownRing, node, ring } = this.#context;
    const { owners, places } = ring.current;
    const lists = places.flatMap(({ replicas, next = [] }) => [replicas, next]);
    const isKnown = [[...new Set(owners)], ...lists].every((nodes) => {
      if (!nodes.includes(node)) return true;
      const others = nodes.filter((other) => other !== node);
      const required = nodes.length - requiredAcks('QUORUM', nodes.length) + 1;
      return others.filter(hasShownRing).length >= Math.min(others.length, required);
    });
    if (isKnown) await ring.confirm();
  }

  async #markOthers(): Promise<void> {
    const { ledger, node } = this.#context;
    const ring = this.#context.ring.current;
    for (const target of ring.nodes) {
      if (target !== node) await ledger.mark(target, ring.tokensHeld(target));
    }
    // The next start knows by the saved progress that this is done.
    await this.#save();
    this.#areOthersMarked = true;
  }

  /** Resumes the copy from each source. @returns whether the rebuild is over. */
  async #copyAll(): Promise<boolean> {
    const { copier, logger, progress, replica, storage } = this.#context;
    for (const source of this.#waitsFor()) {
      const ring = this.#context.ring.current;
      const tokens = this.#tokens.get(source) ?? noTokens;
      const next = this.#sources.get(source)?.next;
      const promised = await copier.copyProposals(source, tokens);
      if (promised === undefined || ring !== this.#context.ring.current) continue;
      this.#promised = laterClock(this.#promised, promised);
      const onProgress = async (made: CopyProgress) => {
        if (made.damaged.length > 0) await storage.markCorrupt(made.damaged);
        // Otherwise the ring has changed, and the copy begins anew.
        if (ring === this.#context.ring.current) await this.#onProgress(source, made);
      };
      await copier.copyFrom(source, tokens, { start: next, onProgress });
      if (this.#pause.isEnded) return false;
    }
    if (this.#waitsFor().length > 0) return false;
    // Copying may have taken hours, and somebody may have set the clock.
    if (!this.#isClockRight()) return false;
    await this.#joinVotes();
    await progress.finish();
    this.#isOver = true;
    replica.setStatus({ servesReads: true });
    logger.info('rebuilt: answers reads again', { keysCopied: this.#keysCopied });
    return true;
  }

  /** What the lost disk had promised and seen is not known, only that it was before now. */
  async #joinVotes(): Promise<void> {
    const { clock, hybridClock, outcomes, promises } = this.#context;
    const nowMs = hybridClock.timeAt(clock.realtimeMs()) + clockDriftMsMax;
    const until = laterClock(this.#promised, clockAtMs(nowMs));
    outcomes.forget(until);
    await promises.raiseAll(until);
  }

  async #onProgress(source: string, { next, copied }: CopyProgress): Promise<void> {
    this.#keysCopied += copied;
    const progress = { next: next ?? new Uint8Array(), isDone: next === undefined };
    this.#sources = new Map(this.#sources).set(source, progress);
    const isDue = this.#context.clock.monotonicMs() - this.#savedAtMs >= saveEveryMs;
    if (isDue || next === undefined) await this.#save();
  }

  async #save(): Promise<void> {
    const { clock, progress, ring } = this.#context;
    this.#savedAtMs = clock.monotonicMs();
    await progress.save({
      ringDigest: ring.current.digest(),
      sources: new Map(this.#sources),
      keysCopied: this.#keysCopied,
    });
  }

  #waitsFor(): readonly string[] {
    return [...this.#sources].filter(([, { isDone }]) => !isDone).map(([source]) => source);
  }

  #tellWhatIsMissing(): void {
    const { clock, logger } = this.#context;
    if (clock.monotonicMs() - this.#toldAtMs < tellEveryMs) return;
    this.#toldAtMs = clock.monotonicMs();
    logger.warn(
      'still rebuilding: every other replica must be there and answer; if one has lost its disk too, read "If most disks are lost" in docs/backup.md',
      { waitsFor: this.#waitsFor().join(', '), keysCopied: this.#keysCopied },
    );
  }
}

const fromTheFirst: SourceProgress = { next: new Uint8Array(), isDone: false };
