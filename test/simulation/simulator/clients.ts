import { decodeText, encodeText } from '../../../src/base/bytes.ts';
import { type ConsistencyLevel, consistencyLevels } from '../../../src/model/consistency-level.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import type { SeededRandom } from '../../support/simulated-time.ts';
import { CallRecorder, type WantedCall } from '../../support/workloads/call-recorder.ts';
import type { Call } from '../checkers/history.ts';
import type { Profile } from './profile.ts';
import { Transactors, transactionKeysOf } from './transactors.ts';

/** Runs the client workload on a few keys and tracks calls that overrun their deadline. */
export class Clients {
  readonly recorder: CallRecorder;
  readonly transactors: Transactors;
  readonly #late: string[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #profile: Profile;
  /** The last successful call that returned a version, by client and key. */
  readonly #seen = new Map<string, Call>();

  constructor(cluster: SimulatedCluster, random: SeededRandom, profile: Profile) {
    this.recorder = new CallRecorder(cluster, { giveUpMs: lateMs });
    this.#cluster = cluster;
    this.#random = random;
    this.#profile = profile;
    const counters = counterKeys.slice(0, profile.counters).map((key) => encodeText(String(key)));
    this.transactors = new Transactors(cluster, random, profile, this.recorder, counters);
  }

  get late(): readonly string[] {
    return [...this.#late, ...this.transactors.late];
  }

  /** Settles when the workload's time is over and all clients have made their last call. */
  async run(): Promise<void> {
    const endMs = this.#cluster.time.nowMs + this.#profile.durationMs;
    const clients = Array.from({ length: this.#profile.clients }, (_, index) =>
      this.#client(`c${index}`, endMs),
    );
    await this.transactors.during(Promise.all([...clients, this.#rest(this.#profile.durationMs)]));
  }

  /** Reads every key through every node. At ALL, this converges replicas in any repair mode. */
  async readAll(level: ConsistencyLevel): Promise<void> {
    const wanted = { client: 'last', kind: 'get', level, timeoutMs: 5_000 } as const;
    for (const by of this.#cluster.names) {
      for (const key of keysOf(this.#profile)) await this.#call({ ...wanted, by, key });
    }
  }

  read(by: string, key: Uint8Array): Promise<Call> {
    return this.#call({ client: 'reader', kind: 'get', by, key, timeoutMs: 2_000 });
  }

  /** Makes a plain put, unless the key is a counter. */
  async overwrite(by: string, key: Uint8Array): Promise<void> {
    if (counterKeys.includes(Number(decodeText(key)))) return;
    await this.#call({ client: 'overwriter', kind: 'put', by, key, timeoutMs: 2_000 });
  }

  /** Increments a counter, or reads another key and replaces it with a conditional write. */
  async update(by: string, key: Uint8Array): Promise<Call> {
    const wanted = { client: 'updater', by, key, timeoutMs: 2_000 };
    const number = Number(decodeText(key));
    if (counterKeys.includes(number)) return this.#call({ ...wanted, ...this.#increment(number) });
    const read = await this.#call({ ...wanted, kind: 'get' });
    if (read.outcome !== 'ok') return read;
    return this.#call({
      ...wanted,
      kind: 'put',
      condition: read.text === undefined ? 'absent' : read,
    });
  }

  async #client(client: string, endMs: number): Promise<void> {
    const { time, names } = this.#cluster;
    const random = this.#random;
    for (;;) {
      await this.#rest(random.below(this.#profile.restMsMax));
      if (time.nowMs >= endMs) return;
      const up = names.filter((node) => this.#cluster.isUp(node));
      if (up.length === 0) continue;
      const isConditional = random.fraction() < this.#profile.conditional;
      const by = random.pick(up);
      const isCounting = this.#profile.counters > 0 && random.fraction() < 1 / 3;
      if (!isConditional) await this.#call(this.#plan(client, by));
      else if (isCounting) await this.#count(client, by);
      else await this.#callIf(this.#planIf(client, by));
    }
  }

  /** Increments a counter, or reads or replaces the stepped one. */
  async #count(client: string, by: string): Promise<void> {
    const random = this.#random;
    const { counters, counterTtlMs, timeoutsMs } = this.#profile;
    const number = counters > 1 && random.fraction() < 0.75 ? steppedCounter : unitCounter;
    const common = {
      client,
      by,
      key: encodeText(String(number)),
      level: random.pick(linearizableLevels),
      timeoutMs: random.pick(timeoutsMs),
    };
    const choice = random.fraction();
    if (choice < 0.15) return this.#burst(common, number);
    if (number === unitCounter || choice < 0.6) {
      return this.#callIf({ ...common, ...this.#increment(number) });
    }
    // Without this read, the condition names the version of the client's last write.
    if (choice < 0.85) await this.#call({ ...common, kind: 'get' });
    const seen = this.#seen.get(`${client} ${number}`);
    if (seen === undefined || !this.#cluster.isUp(by)) return;
    return this.#callIf({ ...common, kind: 'put', condition: seen, ttlMs: counterTtlMs });
  }

  /**
   * Sends increments together, so that the coordinator batches them. Their deadline often falls
   * within the batch's round, which makes the members retry.
   */
  async #burst(
    common: Omit<WantedCall, 'kind'> & { readonly client: string },
    number: number,
  ): Promise<void> {
    const random = this.#random;
    const { delayMsMax, flushMsMax } = this.#profile;
    const roundMs = 3 * delayMsMax + 2 * flushMsMax;
    const isHurried = random.fraction() < 0.7;
    const timeoutMs = isHurried ? roundMs + random.below(2 * roundMs) : common.timeoutMs;
    const members = Array.from({ length: 3 + random.below(3) }, (_, index) => {
      // The second increment opens the batch, so the client's next condition names its version.
      const client = index === 1 ? common.client : `${common.client}.${index}`;
      return this.#callIf({ ...common, ...this.#increment(number), client }, timeoutMs);
    });
    await Promise.all(members);
  }

  #increment(number: number): Pick<WantedCall, 'kind' | 'step' | 'ttlMs'> {
    if (number === unitCounter) return { kind: 'add' };
    return { kind: 'add', step: this.#random.pick(steps), ttlMs: this.#profile.counterTtlMs };
  }

  /** Plans a write conditional on the client's last view of the key. */
  #planIf(client: string, by: string): WantedCall {
    const random = this.#random;
    const { keys, deletes, expiring, ttlMsMax } = this.#profile;
    const common = {
      client,
      by,
      level: random.pick(linearizableLevels),
      timeoutMs: random.pick(this.#profile.timeoutsMs),
    };
    const number = random.pick(keys);
    const seen = this.#seen.get(`${client} ${number}`);
    const isCreated = seen?.text === undefined || random.fraction() < 0.3;
    const isDeleted = !isCreated && random.fraction() < deletes;
    const isExpiring = !isDeleted && random.fraction() < expiring;
    return {
      ...common,
      key: encodeText(String(number)),
      kind: isDeleted ? 'delete' : 'put',
      condition: isCreated ? 'absent' : seen,
      isLarge: this.#drawIsLarge(),
      ttlMs: isExpiring ? 1 + random.below(ttlMsMax) : undefined,
    };
  }

  /** Makes a conditional write, retrying up to three times while its outcome is uncertain. */
  async #callIf(wanted: WantedCall, firstTimeoutMs = wanted.timeoutMs): Promise<void> {
    let call = await this.#call({ ...wanted, timeoutMs: firstTimeoutMs });
    for (let tries = 0; tries < 3 && this.recorder.mayRepeat(call); tries++) {
      await this.#rest(this.#random.below(200));
      const up = this.#cluster.names.filter((node) => this.#cluster.isUp(node));
      if (up.length === 0) return;
      call = await this.#call({ ...wanted, by: this.#random.pick(up), repeated: call });
    }
  }

  #plan(client: string, by: string): WantedCall {
    const random = this.#random;
    const { keys, timeoutsMs, isMixed, writes, deletes, expiring, ttlMsMax } = this.#profile;
    const isWrite = random.fraction() < writes;
    const kind = isWrite ? (random.fraction() < deletes ? 'delete' : 'put') : 'get';
    const isExpiring = kind === 'put' && random.fraction() < expiring;
    return {
      client,
      by,
      kind,
      key: encodeText(String(random.pick(keys))),
      level: isMixed ? random.pick(consistencyLevels) : random.pick(linearizableLevels),
      timeoutMs: random.pick(timeoutsMs),
      isLarge: this.#drawIsLarge(),
      ttlMs: isExpiring ? 1 + random.below(ttlMsMax) : undefined,
    };
  }

  #drawIsLarge(): boolean {
    const { largeValues = 0 } = this.#profile;
    return largeValues > 0 && this.#random.fraction() < largeValues;
  }

  async #call(wanted: WantedCall): Promise<Call> {
    const { by } = wanted;
    const host = this.#cluster.host(by);
    const { pauses, isPaused } = host;
    const call = await this.recorder.call(wanted);
    const { kind, level, startMs, endMs, outcome, version } = call;
    if (outcome === 'ok' && version !== '') {
      this.#seen.set(`${wanted.client} ${decodeText(wanted.key)}`, call);
    }
    const wasHeldUp = host.isDead || host.pauses !== pauses || host.isPaused || isPaused;
    if (endMs !== undefined || wasHeldUp) return call;
    this.#late.push(`a ${kind} at ${level} through ${by} from ${startMs} on`);
    return call;
  }

  #rest(durationMs: number): Promise<undefined> {
    const { time } = this.#cluster;
    return new Promise((resolve) => time.at(time.nowMs + durationMs, () => resolve(undefined)));
  }
}

/** Only ever incremented by 1, so that its sum counts the increments exactly. */
const unitCounter = 99;
/** Receives any of the `steps`, compare-and-set and the profile's TTL. */
const steppedCounter = 98;
const counterKeys = [unitCounter, steppedCounter];
const steps = [-1_000, -7, -1, 0, 1, 2, 30, 1_000];

/** All keys that clients use. */
export function keysOf(profile: Profile): readonly Uint8Array[] {
  const numbers = [...profile.keys, ...counterKeys.slice(0, profile.counters)];
  return [...numbers.map((number) => encodeText(String(number))), ...transactionKeysOf(profile)];
}

const linearizableLevels: readonly ConsistencyLevel[] = ['QUORUM', 'QUORUM', 'QUORUM', 'ALL'];
/** Every call must finish within this margin after its deadline. */
const lateMs = 100;
