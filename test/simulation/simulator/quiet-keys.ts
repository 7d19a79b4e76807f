import { encodeText } from '../../../src/base/bytes.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { CallRecorder, type WantedCall } from '../../support/workloads/call-recorder.ts';
import { problemsOf } from '../checkers/check-history.ts';
import type { Call } from '../checkers/history.ts';
import type { WeakLevelOptions } from '../checkers/weak-levels.ts';
import type { Profile } from './profile.ts';

/** The first shares its token with the busiest key, and the second its prefix. */
const prefixes = ['\x07', '7', 'F', '7'];
const actions = ['put', 'put', 'create', 'create', 'replace', 'delete', 'remove'] as const;
const triesMax = 6;

/**
 * Keys that are written a few times each, and read only at the end. On a busy key, the next call hides a
 * record that GC, a ring change, a hint or a watch has missed. Their tombstones also start GC rounds.
 */
export class QuietKeys {
  readonly keys: readonly Uint8Array[];
  readonly recorder: CallRecorder;
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  /** The latest successful write of each key. */
  readonly #written = new Map<Uint8Array, Call>();

  constructor(cluster: SimulatedCluster, seed: number, { quietKeys: length = 0 }: Profile) {
    this.keys = Array.from({ length }, (_, index) =>
      encodeText(`${prefixes[index % prefixes.length]}quiet${index}`),
    );
    this.recorder = new CallRecorder(cluster);
    this.#cluster = cluster;
    this.#random = new SeededRandom(seed * 2 + 5_309);
  }

  /** Writes about every `restMs` until `load` settles, and then settles like it. */
  async during<Result>(load: Promise<Result>, restMs: number): Promise<Result> {
    const writes: Promise<void>[] = [];
    let isOver = this.keys.length === 0;
    const { time } = this.#cluster;
    const next = () => {
      if (isOver) return;
      writes.push(this.#write(`q${this.recorder.calls.length}.${writes.length}`));
      time.at(time.nowMs + this.#random.below(2 * restMs), next);
    };
    next();
    const result = await load;
    isOver = true;
    await Promise.all(writes);
    return result;
  }

  /** Converges the replicas in any repair mode. */
  async readAll(): Promise<void> {
    const read = { client: 'last', kind: 'get', level: 'ALL', timeoutMs: 5_000 } as const;
    for (const key of this.keys) {
      const by = this.#random.pick(this.#cluster.ring.nodes);
      await this.recorder.call({ ...read, by, key });
    }
  }

  problems(options: WeakLevelOptions): string[] {
    return problemsOf(this.recorder.calls, options);
  }

  async #write(client: string): Promise<void> {
    const { names, time } = this.#cluster;
    const key = this.#random.pick(this.keys);
    const wanted = { client, key, timeoutMs: 2_000, ...this.#plan(this.#written.get(key)) };
    let call: Call | undefined;
    for (let tries = 0; tries < triesMax; tries++) {
      const by = this.#random.pick(names);
      if (this.#cluster.isUp(by))
        call = await this.recorder.call({ ...wanted, by, repeated: call });
      if (call?.outcome === 'ok') this.#written.set(key, call);
      if (call === undefined || !this.recorder.mayRepeat(call)) return;
      await time.sleep(this.#random.below(250));
    }
  }

  #plan(written: Call | undefined): Pick<WantedCall, 'kind' | 'condition' | 'ttlMs' | 'isLarge'> {
    const random = this.#random;
    const action = random.pick(actions);
    const live = written?.text === undefined ? undefined : written;
    if (live && action === 'remove') return { kind: 'delete', condition: live };
    if (action === 'delete' || action === 'remove') return { kind: 'delete' };
    const ttlMs = random.fraction() < 0.3 ? 1 + random.below(3_000) : undefined;
    const condition = { put: undefined, create: 'absent', replace: live ?? 'absent' } as const;
    return { kind: 'put', condition: condition[action], ttlMs, isLarge: random.fraction() < 0.2 };
  }
}
