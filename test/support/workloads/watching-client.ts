import { formatHex } from '../../../src/base/bytes.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { isWithin, type KeyRange } from '../../../src/model/key-range.ts';
import type { KeyedResult, WatchEvents } from '../../../src/model/range-request.ts';
import { formatVersion } from '../../../src/model/version.ts';
import { expiryGraceMs, mayBeGone, mayBeThere } from '../../simulation/checkers/expiry.ts';
import type { Call } from '../../simulation/checkers/history.ts';
import { type SimulatedCluster, textOf } from '../simulated-cluster.ts';
import { realtimeStartMs, type SeededRandom } from '../simulated-time.ts';

/**
 * Options for a client that mirrors a key range through a watch and records violations of the watch
 * guarantees. If its node dies or closes the watch, it resumes from its last position on another
 * node.
 */
export interface WatchingClientOptions {
  readonly range: KeyRange;
  /** The call history, which determines the events that the watch must deliver. */
  readonly calls?: () => readonly Call[];
  /** The maximum pause between two watch responses. */
  readonly restMsMax?: number;
  /** The probability of switching nodes after a response. */
  readonly moves?: number;
  /** The maximum pause before it resumes at another node; 100 ms by default. */
  readonly awayMsMax?: number;
}

/** The last observed state of a key: its text, or a deletion. */
interface Seen {
  readonly version: string;
  readonly text: string | undefined;
  readonly expireTimeMs?: number;
}

/** A write that the watcher lacks, although it should have had it at `atMs`. */
interface Gap {
  readonly call: Call;
  readonly seen: Seen | undefined;
  readonly atMs: number;
}

/** The client fails over after this long without a response. */
const silenceMsMax = 3_000;
const lookEveryMs = 50;

export class WatchingClient {
  readonly #problems: string[] = [];
  readonly #gaps: Gap[] = [];
  readonly seen = new Map<string, Seen>();
  /** Every change received, as `key=text`. */
  readonly told: string[] = [];
  restarts = 0;
  isCurrent = false;
  /** The node on which to resume; any node by default. */
  next: string | undefined;
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #options: WatchingClientOptions;
  readonly #audit: (events: WatchEvents | undefined) => void;
  #position: Uint8Array | undefined;
  #beganMs = 0;
  #isStopped = false;

  constructor(cluster: SimulatedCluster, random: SeededRandom, options: WatchingClientOptions) {
    this.#cluster = cluster;
    this.#random = random;
    this.#options = options;
    this.#audit = cluster.audit.protocols.watches.follow(options.range);
  }

  /** Watches through one node after the other until it is stopped. */
  async run(): Promise<void> {
    while (!this.#isStopped) {
      const up = this.#cluster.names.filter((name) => this.#cluster.isUp(name));
      const by = this.next ?? (up.length === 0 ? undefined : this.#random.pick(up));
      this.next = undefined;
      if (by !== undefined) await this.#watch(by);
      const { awayMsMax } = this.#options;
      if (awayMsMax !== undefined) this.isCurrent = false;
      await this.#rest(this.#random.below(awayMsMax ?? 100));
    }
  }

  /**
   * Wrong or missing events. Read this after all calls have completed, because a slow delete may
   * explain a missing event.
   */
  get problems(): readonly string[] {
    return [...this.#problems, ...this.#unexplained(this.#gaps)];
  }

  /** The acknowledged writes and the expiries that the watcher has not received by now. */
  missing(): readonly string[] {
    const { nowMs } = this.#cluster.time;
    const expired = [...this.seen].filter(
      ([, { text, expireTimeMs }]) => text !== undefined && !mayBeThere(expireTimeMs, nowMs),
    );
    return [
      ...this.#unexplained(this.#gapsBefore(Number.POSITIVE_INFINITY)),
      ...expired.map(([key, { version }]) => `key ${key} keeps ${version} after its expiry`),
    ];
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
    // Without a position, the watch sends a full snapshot that omits deleted keys.
    if (this.#position === undefined) {
      this.seen.clear();
      this.#audit(undefined);
    }
    this.#beganMs = this.#cluster.time.nowMs;
    const watch = this.#cluster.engine(by).parts.watches.watch(query, (callback) => {
      cancel = callback;
    });
    const batches = watch[Symbol.asyncIterator]();
    try {
      while (!this.#isStopped && !host.isDead) {
        const next = batches.next();
        const result = await this.#orSilence(next, host);
        if (result === undefined || result.done) break;
        this.#hear(result.value);
        this.#audit(result.value);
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
      this.isCurrent = false;
      this.seen.clear();
    }
    for (const change of changes) this.#change(change);
    this.#position = position.length === 0 ? undefined : position;
    if (!isCurrent || this.isCurrent) return;
    this.isCurrent = true;
    // A caught-up watch must have delivered every write acknowledged before it started.
    this.#gaps.push(...this.#gapsBefore(this.#beganMs));
  }

  #change({ key, record, expireTimeMs }: KeyedResult): void {
    const name = formatHex(key);
    const version = formatVersion(record?.version);
    const text = record?.value && textOf(record.value);
    const known = this.seen.get(name);
    this.told.push(`${name}=${text ?? 'gone'}`);
    const isBack = known !== undefined && version < known.version;
    const isAgain = known?.version === version && known.text === undefined && text !== undefined;
    const expiry =
      expireTimeMs === undefined ? {} : { expireTimeMs: expireTimeMs - realtimeStartMs };
    // Nodes may disagree about an expiry within 500 ms of its time, so a resumed watch may undo it.
    const mayReturn =
      this.#beganMs < (expiry.expireTimeMs ?? Number.NEGATIVE_INFINITY) + expiryGraceMs;
    if (isBack || (isAgain && !mayReturn)) {
      this.#problems.push(`key ${name} went back from ${known.version} to ${version}`);
    }
    this.seen.set(name, { version, text, ...expiry });
  }

  /** Compares each key with its newest write that a quorum acknowledged before a time. */
  #gapsBefore(beforeMs: number): Gap[] {
    const newest = new Map<string, Call>();
    for (const call of this.#options.calls?.() ?? []) {
      const { key, kind, level, outcome, endMs = beforeMs, version } = call;
      const isCounted = kind !== 'get' && (level === 'QUORUM' || level === 'ALL');
      const isNewest = version > (newest.get(key)?.version ?? '');
      if (isCounted && outcome === 'ok' && endMs < beforeMs && isNewest) newest.set(key, call);
    }
    return [...newest.values()].flatMap((call) => {
      const seen = this.seen.get(call.key);
      const isSame = seen?.version === call.version && seen.text === call.text;
      const isWatched = isWithin(Buffer.from(call.key, 'hex'), this.#options.range);
      if (!isWatched || isSame || (seen?.version ?? '') > call.version) return [];
      return { call, seen, atMs: this.#cluster.time.nowMs };
    });
  }

  /** A watch may omit a key that the write or a later one has deleted, or that has expired since. */
  #unexplained(gaps: readonly Gap[]): string[] {
    const calls = gaps.length === 0 ? [] : (this.#options.calls?.() ?? []);
    const isExplained = ({ call, seen, atMs }: Gap) =>
      seen?.text === undefined &&
      calls.some(
        ({ key, kind, outcome, startMs, version, expireTimeMs }) =>
          key === call.key &&
          outcome !== 'failed' &&
          (version === '' || version >= call.version) &&
          (kind === 'delete' ? startMs <= atMs : mayBeGone(expireTimeMs, atMs)),
      );
    return gaps
      .filter((gap) => !isExplained(gap))
      .map(
        ({ call }) =>
          `key ${call.key} is missing ${call.version}, acknowledged at ${call.endMs} ms`,
      );
  }

  #rest(durationMs: number): Promise<void> {
    const { time } = this.#cluster;
    return new Promise((resolve) => time.at(time.nowMs + durationMs, () => resolve()));
  }
}
