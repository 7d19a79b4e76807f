import type { TokenSet } from '../../model/token-set.ts';
import { Pause } from '../process/pause.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { StoredTimestamps } from '../storage/state/stored-timestamps.ts';
import type { CopyProgress, RangeStreamer } from './range-streamer.ts';
import type { SplitDetector } from './split-detector.ts';

/**
 * Compares everything that this node holds with each other replica once a day, and copies what it lacks.
 * Requests, hints and marks see to all differences that somebody knows of; this finds the others, also
 * among keys that nobody reads. Each node does so for itself, so a difference is mended from both sides.
 *
 * It takes a replica at a time, whenever that is there, and rests nine times as long as it works. A restart
 * begins with the replicas whose day is over.
 */
export interface AntiEntropyContext extends NodeContext {
  readonly replicas: ReplicaDirectory;
  readonly splits: Pick<SplitDetector, 'scan'>;
  readonly copier: Pick<RangeStreamer, 'copyFrom' | 'sourcesOf'>;
  /** When the last comparison with each node began that came to its end. */
  readonly comparedAt: StoredTimestamps;
}

const everyMs = 24 * 60 * 60 * 1_000;
const lookEveryMs = 10 * 60 * 1_000;

export class AntiEntropy {
  /** When the last value scan with each node completed. A restart forgets splits, so it scans again. */
  readonly #scannedAtMs = new Map<string, number>();
  readonly #context: AntiEntropyContext;
  readonly #pause: Pause;
  #running: Promise<void> | undefined;

  constructor(context: AntiEntropyContext) {
    this.#context = context;
    this.#pause = new Pause(context.clock);
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Settles when nothing is under way; the copier has to stop first. */
  async stop(): Promise<void> {
    this.#pause.end();
    await this.#running;
  }

  /** Since when this node is known to have had all that the others held; `undefined` if never yet. */
  get lastMs(): number | undefined {
    const times = this.#others().map((source) => this.#context.comparedAt.of(source));
    if (times.length === 0 || times.includes(undefined)) return undefined;
    return Math.min(...times.map((time) => time ?? 0));
  }

  #others(): readonly string[] {
    const { copier, node, ring } = this.#context;
    return [...copier.sourcesOf(ring.current.tokensHeld(node)).keys()];
  }

  async #run(): Promise<void> {
    const { random } = this.#context;
    // Not all nodes of a cluster at once, and not what an unclean stop has them compare anyway.
    await this.#pause.rest((1 + random.fraction()) * lookEveryMs);
    while (!this.#pause.isEnded) {
      for (const source of this.#others()) {
        if (this.#isDue(source) && !this.#pause.isEnded) await this.#compare(source);
        await this.#scanForSplits(source);
      }
      await this.#pause.rest(lookEveryMs);
    }
  }

  #isDue(source: string): boolean {
    const { clock, comparedAt } = this.#context;
    const agoMs = clock.realtimeMs() - (comparedAt.of(source) ?? Number.NEGATIVE_INFINITY);
    // A clock that was wrong may have noted a moment that is still to come.
    return agoMs >= everyMs || agoMs < 0;
  }

  async #scanForSplits(source: string): Promise<void> {
    const { clock, splits } = this.#context;
    const agoMs = clock.monotonicMs() - (this.#scannedAtMs.get(source) ?? Number.NEGATIVE_INFINITY);
    const tokens = this.#comparableTokens(source);
    if (agoMs < everyMs || tokens === undefined) return;
    const isDone = await splits.scan({ source, tokens, isStopped: () => this.#pause.isEnded });
    if (isDone) this.#scannedAtMs.set(source, clock.monotonicMs());
  }

  /** The tokens shared with another node, if both nodes serve reads. */
  #comparableTokens(source: string): TokenSet | undefined {
    const { copier, node, replicas, ring } = this.#context;
    if (!replicas.servesReads(node) || !replicas.servesReads(source)) return undefined;
    return copier.sourcesOf(ring.current.tokensHeld(node)).get(source);
  }

  async #compare(source: string): Promise<void> {
    const { clock, comparedAt, copier, logger } = this.#context;
    const ring = this.#context.ring.current;
    const tokens = this.#comparableTokens(source);
    if (tokens === undefined) return;
    const beganMs = clock.realtimeMs();
    const total = { copied: 0, damaged: 0 };
    const onProgress = async ({ copied, damaged }: CopyProgress) => {
      total.copied += copied;
      total.damaged += damaged.length;
    };
    const isWhole = await copier.copyFrom(source, tokens, { onProgress, isPatient: true });
    if (total.copied > 0) {
      logger.info('a comparison has found keys that were missing here', {
        source,
        keys: total.copied,
      });
    }
    // Whoever became a replica meanwhile has not been compared.
    if (isWhole && total.damaged === 0 && this.#context.ring.current.lastMove === ring.lastMove) {
      comparedAt.set(source, beganMs);
    }
  }
}
