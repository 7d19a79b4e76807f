import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import type { CallRecorder } from '../../support/workloads/call-recorder.ts';
import type { Fault } from './faults.ts';
import type { Profile } from './profile.ts';

const leavesAtMs = 3_900;

/**
 * A node coordinates writes of keys that it does not replicate, and disappears with their hints and
 * unfinished requests. Other nodes delete the keys, and GC collects the tombstones before it returns.
 */
export class AbsentNode {
  readonly faults: readonly Fault[] = [];
  readonly keys: readonly Uint8Array[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #node: string = '';

  constructor(cluster: SimulatedCluster, seed: number, { absenceMs }: Profile) {
    const random = new SeededRandom(seed * 2 + 32);
    this.#cluster = cluster;
    this.#random = random;
    if (absenceMs === undefined) return;
    const node = random.pick(cluster.names);
    const candidates = Array.from({ length: 32 }, (_, index) => Uint8Array.of(8 * index + 5, 0));
    this.#node = node;
    this.keys = candidates.filter((key) => !cluster.replicasOf(key).includes(node)).slice(0, 6);
    if (this.keys.length === 0) return;
    const other = random.pick(cluster.replicasOf(random.pick(this.keys)));
    const kind = random.pick(['kill', 'stop', 'pause', 'isolate'] as const);
    this.faults = [
      { node, other, kind: 'cut', atMs: 0, durationMs: leavesAtMs + 100, detail: 0 },
      { node, other, kind, atMs: leavesAtMs, durationMs: absenceMs, detail: random.fraction() },
    ];
  }

  /** Must start together with the faults. */
  async run(recorder: CallRecorder): Promise<void> {
    const { names, time } = this.#cluster;
    const random = this.#random;
    const call = async (
      atMs: number,
      wanted: Omit<Parameters<CallRecorder['call']>[0], 'timeoutMs'>,
    ) => {
      await time.sleep(atMs);
      const client = `absent ${wanted.kind} ${wanted.key}`;
      if (this.#cluster.isUp(wanted.by))
        await recorder.call({ ...wanted, client, timeoutMs: 2_000 });
    };
    const others = names.filter((node) => node !== this.#node);
    const calls = this.keys.flatMap((key) => {
      const condition = random.fraction() < 0.5 ? 'absent' : undefined;
      const writeAtMs = leavesAtMs - 1 - random.below(random.pick([30, 3_000]));
      return [
        call(writeAtMs, { by: this.#node, key, kind: 'put', condition }),
        call(leavesAtMs + 200, { by: random.pick(others), key, kind: 'delete' }),
      ];
    });
    await Promise.all(calls);
  }

  /** Reads the keys for the history checkers, after the faults. */
  async readAll(recorder: CallRecorder): Promise<void> {
    for (const key of this.keys) {
      const by = this.#random.pick(this.#cluster.ring.nodes);
      await recorder.call({
        client: 'absent get',
        by,
        key,
        kind: 'get',
        level: 'ALL',
        timeoutMs: 5_000,
      });
    }
  }
}
