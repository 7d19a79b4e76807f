/**
 * Anti-entropy finds the divergence that read repair, hints and dirty tokens miss, including keys
 * that are never read.
 *
 * Exchanging every key is too slow, and maintaining a Merkle tree would add cost to each put.
 * Replicas instead compute digests of key ranges on demand, and narrow down the ranges that differ.
 *
 * Invariant: a comparison is recorded only if it was complete, and under the time at which it
 * began, because it may have missed later writes. See docs/adr/0018-anti-entropy.md.
 */

import type { TokenSet } from '../../model/token-set.ts';
import { BackgroundTask } from '../process/background-task.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { StoredTimestamps } from '../storage/state/stored-timestamps.ts';
import type { CopyProgress, RangeStreamer } from './range-streamer.ts';
import type { SplitDetector } from './split-detector.ts';

/** Dependencies of {@link AntiEntropy}. */
export interface AntiEntropyContext extends NodeContext {
  readonly replicas: ReplicaDirectory;
  readonly splits: Pick<SplitDetector, 'scan'>;
  readonly streamer: Pick<RangeStreamer, 'copyFrom' | 'sourcesOf'>;
  /** The start time of the last completed comparison with each peer. */
  readonly comparedAt: StoredTimestamps;
}

const intervalMs = 24 * 60 * 60 * 1_000;
const pollIntervalMs = 10 * 60 * 1_000;

/**
 * Compares all local data with every other replica once a day and pulls newer records. Every node
 * pulls for itself, so repair works in both directions.
 *
 * Peers are compared one at a time, when available, at a 10% duty cycle. Comparison times are
 * persisted, so a restart resumes with the peers that are due.
 *
 * The same task runs a daily scan for splits: keys for which two replicas hold different values under one
 * version. The comparison covers only versions and cannot see them. Splits are reported, not repaired.
 */
export class AntiEntropy {
  /** When the last value scan with each node completed. A restart forgets splits, so it scans again. */
  readonly #scannedAtMs = new Map<string, number>();
  readonly #context: AntiEntropyContext;
  readonly #task: BackgroundTask;

  constructor(context: AntiEntropyContext) {
    this.#context = context;
    this.#task = new BackgroundTask(context, {
      name: 'anti-entropy',
      step: () => this.#compareDue(),
      delayMs: () => pollIntervalMs,
    });
  }

  start(): void {
    // The delay staggers the nodes and avoids duplicating the repair after an unclean shutdown.
    this.#task.start((1 + this.#context.random.fraction()) * pollIntervalMs);
  }

  /** Waits for the current comparison. Stop the range streamer first. */
  stop(): Promise<void> {
    return this.#task.stop();
  }

  /** The latest time as of which this node is known to have all its peers' data, if any. */
  get lastMs(): number | undefined {
    const times = this.#peers().map((source) => this.#context.comparedAt.of(source));
    if (times.length === 0 || times.includes(undefined)) return undefined;
    return Math.min(...times.map((time) => time ?? 0));
  }

  #peers(): readonly string[] {
    const { streamer, node, ring } = this.#context;
    return [...streamer.sourcesOf(ring.current.tokensHeld(node)).keys()];
  }

  async #compareDue(): Promise<void> {
    for (const source of this.#peers()) {
      if (this.#isDue(source) && !this.#task.isStopped) await this.#compare(source);
      await this.#scanForSplits(source);
    }
  }

  #isDue(source: string): boolean {
    const { clock, comparedAt } = this.#context;
    const agoMs = clock.realtimeMs() - (comparedAt.of(source) ?? Number.NEGATIVE_INFINITY);
    // A wrong clock may have recorded a time in the future.
    return agoMs >= intervalMs || agoMs < 0;
  }

  async #scanForSplits(source: string): Promise<void> {
    const { clock, splits } = this.#context;
    const agoMs = clock.monotonicMs() - (this.#scannedAtMs.get(source) ?? Number.NEGATIVE_INFINITY);
    const tokens = this.#comparableTokens(source);
    if (agoMs < intervalMs || tokens === undefined) return;
    const isDone = await splits.scan({ source, tokens, isStopped: () => this.#task.isStopped });
    if (isDone) this.#scannedAtMs.set(source, clock.monotonicMs());
  }

  /** The tokens shared with another node, if both nodes serve reads. */
  #comparableTokens(source: string): TokenSet | undefined {
    const { streamer, node, replicas, ring } = this.#context;
    if (!replicas.servesReads(node) || !replicas.servesReads(source)) return undefined;
    return streamer.sourcesOf(ring.current.tokensHeld(node)).get(source);
  }

  async #compare(source: string): Promise<void> {
    const { clock, comparedAt, streamer, logger } = this.#context;
    const ring = this.#context.ring.current;
    const tokens = this.#comparableTokens(source);
    if (tokens === undefined) return;
    const beganMs = clock.realtimeMs();
    const total = { copied: 0, corrupt: 0 };
    const onProgress = async ({ copied, corrupt }: CopyProgress) => {
      total.copied += copied;
      total.corrupt += corrupt.length;
    };
    const isComplete = await streamer.copyFrom(source, tokens, { onProgress, isThrottled: true });
    if (total.copied > 0) {
      logger.info('anti-entropy repaired missing or stale keys', {
        source,
        keys: total.copied,
      });
    }
    // If tokens moved in the meantime, their new replicas have not been compared.
    if (
      isComplete &&
      total.corrupt === 0 &&
      this.#context.ring.current.lastMove === ring.lastMove
    ) {
      comparedAt.set(source, beganMs);
    }
  }
}
