import { formatHex } from '../../src/base/bytes.ts';
import { QuorateError } from '../../src/base/quorate-error.ts';
import { isWithin, type KeyRange } from '../../src/model/key-range.ts';
import type { KeyedResult, WatchEvents } from '../../src/model/range-request.ts';
import { formatVersion } from '../../src/model/version.ts';
import type { Call } from '../checkers/history.ts';
import { type SimulatedCluster, textOf } from './simulated-cluster.ts';
import type { SeededRandom } from './simulated-time.ts';

/**
 * A client that keeps a copy of what is in a range of keys by watching it. When its node is gone or ends the
 * watch, it goes on at another one from its last position. It complains of whatever must not happen.
 */
export interface WatchingClientOptions {
  readonly range: KeyRange;
  /** All calls that were made so far, for what a watch has to tell. */
  readonly calls?: readonly Call[];
  /** How long it rests between two pieces of news, at most. */
  readonly restMsMax?: number;
  /** The share of news after which it moves to another node. */
  readonly moves?: number;
}

/** What the client knows of a key: a text, or that it is gone. */
interface Seen {
  readonly version: string;
  readonly text: string | undefined;
}

/** A client notices that its node is silent, and looks for another. */
const silenceMsMax = 3_000;
const lookEveryMs = 50;

export class WatchingClient {
  readonly #problems: string[] = [];
  /** By key what was not told, though that is right if the key was gone. */
  readonly #untold: { readonly key: string; readonly problem: string }[] = [];
  readonly seen = new Map<string, Seen>();
  /** Each change that it was told of, as `key=text`. */
  readonly told: string[] = [];
  restarts = 0;
  isCurrent = false;
  /** Where it goes on next; anywhere by default. */
  next: string | undefined;
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #options: WatchingClientOptions;
  #position: Uint8Array | undefined;
  #beganMs = 0;
  #isStopped = false;

  constructor(cluster: SimulatedCluster, random: SeededRandom, options: WatchingClientOptions) {
    this.#cluster = cluster;
    this.#random = random;
    this.#options = options;
  }

  /** Watches through one node after the other until it is stopped. */
  async run(): Promise<void> {
    while (!this.#isStopped) {
      const up = this.#cluster.names.filter((name) => this.#cluster.isUp(name));
      const by = this.next ?? (up.length === 0 ? undefined : this.#random.pick(up));
      this.next = undefined;
      if (by !== undefined) await this.#watch(by);
      await this.#rest(this.#random.below(100));
    }
  }

  /** What it was told wrong, or not at all. Deletes that go on for long are known only when all calls have ended. */
  get problems(): readonly string[] {
    const missed = this.#untold.filter(({ key }) => !this.#mayBeGone(key));
    return [...this.#problems, ...missed.map(({ problem }) => problem)];
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #watch(by: string): Promise<void> {
    const { range, moves = 0, restMsMax = 0 } = this.#options;
    const host = this.#cluster.host(by);
    const query = { range, includesCurrent: true, position: this.#position };
    let cancel: () => void = () => undefined;
    this.isCurrent = false;
    // It gets everything, and nothing of what is gone.
    if (this.#position === undefined) this.seen.clear();
    this.#beganMs = this.#cluster.time.nowMs;
    const watch = this.#cluster.engine(by).watches.watch(query, (callback) => {
      cancel = callback;
    });
    const news = watch[Symbol.asyncIterator]();
    try {
      while (!this.#isStopped && !host.isDead) {
        const next = news.next();
        const result = await this.#orSilence(next, host);
        if (result === undefined || result.done) break;
        this.#hear(result.value);
        if (this.#random.fraction() < moves) break;
        if (restMsMax > 0) await this.#rest(this.#random.below(restMsMax));
      }
    } catch (thrown: unknown) {
      const { code, retryable, message } = QuorateError.from(thrown);
      if (!retryable) this.#problems.push(`a watch ended with ${code}: ${message}`);
    }
    if (!host.isDead) host.run(cancel);
  }

  /** What a promise settles with, or `undefined` if the node is gone or silent for too long. */
  #orSilence<Result>(
    promise: Promise<Result>,
    host: { readonly isDead: boolean; readonly isPaused: boolean },
  ): Promise<Result | undefined> {
    const { time } = this.#cluster;
    return new Promise((resolve, reject) => {
      let isOver = false;
      let pausedMs = 0;
      const look = () => {
        if (isOver) return;
        pausedMs = host.isPaused ? pausedMs + lookEveryMs : 0;
        if (host.isDead || this.#isStopped || pausedMs > silenceMsMax) resolve(undefined);
        else time.at(time.nowMs + lookEveryMs, look);
      };
      look();
      const end = () => {
        isOver = true;
      };
      promise.then(end, end);
      promise.then(resolve, reject);
    });
  }

  #hear({ changes, position, isCurrent, isRestart }: WatchEvents): void {
    if (isRestart) {
      this.restarts++;
      this.seen.clear();
    }
    for (const change of changes) this.#change(change);
    this.#position = position.length === 0 ? undefined : position;
    if (!isCurrent) return;
    this.isCurrent = true;
    for (const call of this.#options.calls ?? []) this.#checkTold(call);
  }

  #change({ key, record, expireTimeMs }: KeyedResult): void {
    const name = formatHex(key);
    const version = formatVersion(record?.version);
    const text = record?.value && textOf(record.value);
    const known = this.seen.get(name);
    this.told.push(`${name}=${text ?? 'gone'}`);
    const isBack = known !== undefined && version < known.version;
    const isAgain = known?.version === version && known.text === undefined && text !== undefined;
    // Two nodes may judge an expiry differently that is less than 500 ms away.
    if (isBack || (isAgain && expireTimeMs === undefined)) {
      this.#problems.push(`key ${name} went back from ${known.version} to ${version}`);
    }
    this.seen.set(name, { version, text });
  }

  /** When a watch is current, it has told of all that was acknowledged before it began. */
  #checkTold({ key, kind, level, outcome, endMs, version }: Call): void {
    const isCounted = kind !== 'get' && (level === 'QUORUM' || level === 'ALL');
    const isAcknowledged = outcome === 'ok' && endMs !== undefined && endMs < this.#beganMs;
    const isWatched = isWithin(Buffer.from(key, 'hex'), this.#options.range);
    const seen = this.seen.get(key);
    if (!(isCounted && isAcknowledged && isWatched) || (seen?.version ?? '') >= version) return;
    const problem = `key ${key} is missing ${version}, acknowledged at ${endMs} ms`;
    if (seen?.text !== undefined) this.#problems.push(problem);
    else this.#untold.push({ key, problem });
  }

  /** A key that is gone need not be told of, nor that it is gone once more. */
  #mayBeGone(key: string): boolean {
    const calls = this.#options.calls?.filter((call) => call.key === key) ?? [];
    return calls.some(({ kind, expireTimeMs }) => kind === 'delete' || expireTimeMs !== undefined);
  }

  #rest(durationMs: number): Promise<void> {
    const { time } = this.#cluster;
    return new Promise((resolve) => time.at(time.nowMs + durationMs, () => resolve()));
  }
}
