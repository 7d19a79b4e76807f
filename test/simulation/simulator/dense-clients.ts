import { encodeText } from '../../../src/base/bytes.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import type { SeededRandom } from '../../support/simulated-time.ts';
import { CallRecorder, type WantedCall } from '../../support/workloads/call-recorder.ts';
import type { Call } from '../checkers/history.ts';
import type { Profile } from './profile.ts';

export const key: Uint8Array = encodeText('7');
export const callsPerSeed = 120;
/** Enough to outlast the restart of a node. */
const retriesMax = 12;
/** `replace` and `remove` are conditional on a version. */
const actions = ['put', 'delete', 'add', 'replace', 'create', 'remove', 'get'] as const;

type Action = (typeof actions)[number];

/** Swarm testing: each seed omits some actions, and gives the others unequal weights. */
export function mixOf(random: SeededRandom, profile: Profile): readonly Action[] {
  const { expiring, gcAgeMs, isLossy, largeValues, renewedTtlMs } = profile;
  if (renewedTtlMs !== undefined) return ['put', 'replace', 'get', 'get'];
  const draw = (counts: readonly number[]) =>
    actions.flatMap((action) => Array<Action>(random.pick(counts)).fill(action));
  if (!isLossy) return [...draw([0, 1, 1, 4]), 'put', random.pick(['add', 'replace'] as const)];
  // Only reads and failing conditions can show a stale replica. A large value is not a number.
  const mix = [...draw([0, 0, 1, 4]), 'get', 'get', 'replace', 'replace'] as const;
  // No checker follows a sum across puts as well as expiries or GC thresholds.
  const mayAdd = !largeValues && expiring === 0 && gcAgeMs === undefined;
  return mix.filter((action) => action !== 'add' || mayAdd);
}

/** The workload of the dense mode. */
export class DenseClients {
  readonly recorder: CallRecorder;
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #profile: Profile;
  readonly #mix: readonly Action[];
  /** The latest call that reported a version. Sharing it lets more conditions hold. */
  #seen: Call | undefined;

  constructor(
    cluster: SimulatedCluster,
    random: SeededRandom,
    profile: Profile,
    mix: readonly Action[],
  ) {
    this.recorder = new CallRecorder(cluster, { giveUpMs: 100 });
    this.#cluster = cluster;
    this.#random = random;
    this.#profile = profile;
    this.#mix = mix;
  }

  async run(calls: number, onCall: () => void): Promise<void> {
    const { names, time } = this.#cluster;
    const random = this.#random;
    // Writes that queue at one coordinator race differently from those of several coordinators.
    const home = Array<string>(random.pick([0, 3, 10])).fill(random.pick(names));
    let left = calls;
    const loop = async (client: string) => {
      while (left-- > 0) {
        await time.sleep(random.fraction() * this.#profile.restMsMax);
        onCall();
        const timeoutMs = random.pick(this.#profile.timeoutsMs);
        const level = random.fraction() < 0.03 ? 'ALL' : 'QUORUM';
        const planned = this.#plan(random.pick(this.#mix));
        const wanted = {
          client,
          key,
          level,
          timeoutMs,
          ...planned,
          ...this.#vary(planned),
        } as const;
        const call = await this.#call({ ...wanted, by: await this.#pickUp([...names, ...home]) });
        if (call.outcome !== 'ok') await time.sleep(500);
      }
    };
    await Promise.all(
      Array.from({ length: this.#profile.clients }, (_, index) => loop(`c${index}`)),
    );
  }

  /** Once the faults have ended, every kind of call must succeed. @returns those that failed. */
  async probe(): Promise<string[]> {
    const { ring, time } = this.#cluster;
    await time.sleep(2_000);
    const problems: string[] = [];
    for (const action of new Set(this.#mix)) {
      const by = this.#random.pick(ring.nodes);
      const wanted = { ...this.#plan(action), client: 'last', by, key, timeoutMs: 2_000 };
      const { outcome } = await this.#call(wanted);
      if (outcome !== 'ok')
        problems.push(`after the faults, ${action} through ${by} is ${outcome}`);
    }
    return problems;
  }

  /** Converges the replicas in any repair mode. */
  async readAll(keys: readonly Uint8Array[]): Promise<void> {
    const read = { client: 'last', kind: 'get', level: 'ALL', timeoutMs: 2_000 } as const;
    for (const by of this.#cluster.names)
      for (const each of keys) await this.recorder.call({ ...read, by, key: each });
  }

  #plan(action: Action): Pick<WantedCall, 'kind' | 'condition'> {
    if (action === 'create') return { kind: 'put', condition: 'absent' };
    if (action !== 'replace' && action !== 'remove') return { kind: action };
    if (this.#seen === undefined) return this.#plan('create');
    return { kind: action === 'replace' ? 'put' : 'delete', condition: this.#seen };
  }

  /** Draws the size, the TTL and a weak level, as far as the profile has them. */
  #vary({ kind, condition }: Pick<WantedCall, 'kind' | 'condition'>): Partial<WantedCall> {
    const { isMixed, largeValues = 0, expiring, ttlMsMax, renewedTtlMs } = this.#profile;
    const chance = (share: number) => share > 0 && this.#random.fraction() < share;
    const isPlain = kind !== 'add' && condition === undefined;
    return {
      ...(isPlain && isMixed && chance(0.3) && { level: 'ONE' }),
      ...(kind === 'put' &&
        chance(expiring) && { ttlMs: renewedTtlMs ?? 1 + this.#random.below(ttlMsMax) }),
      isLarge: chance(largeValues),
    };
  }

  /** Makes a call, and retries it with its attempt a few times while it is uncertain. */
  async #call(wanted: WantedCall): Promise<Call> {
    let call = await this.recorder.call(wanted);
    for (let tries = 0; tries < retriesMax && this.recorder.mayRepeat(call); tries++) {
      await this.#cluster.time.sleep(this.#random.below(250));
      const by = await this.#pickUp(this.#cluster.names);
      call = await this.recorder.call({ ...wanted, by, repeated: call });
    }
    if (call.outcome === 'ok' && call.version !== '') this.#seen = call;
    return call;
  }

  async #pickUp(nodes: readonly string[]): Promise<string> {
    for (;;) {
      const up = nodes.filter((node) => this.#cluster.isUp(node));
      if (up.length > 0) return this.#random.pick(up);
      await this.#cluster.time.sleep(100);
    }
  }
}
