import { compareBytes, encodeText, formatHex } from '../../../src/base/bytes.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { isReservedKey } from '../../../src/model/decision-key.ts';
import {
  everything,
  isWithin,
  type KeyRange,
  rangeBehind,
  rangeOfPrefix,
} from '../../../src/model/key-range.ts';
import type { PackedRecord } from '../../../src/model/packed-records.ts';
import type { ListQuery } from '../../../src/model/range-request.ts';
import { formatVersion } from '../../../src/model/version.ts';
import { type SimulatedCluster, textOf } from '../../support/simulated-cluster.ts';
import { realtimeStartMs, SeededRandom } from '../../support/simulated-time.ts';
import type { Call } from '../checkers/history.ts';
import { keysOf } from './clients.ts';
import type { Profile } from './profile.ts';

/**
 * Clients that list keys during the run, with or without pagination. Each key is recorded as a get
 * that lasts from the start of the list until the key arrives. The history checkers then verify
 * that a list misses no earlier acknowledged write and is no older than any earlier read.
 */
export class Listers {
  readonly problems: string[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #keys: readonly Uint8Array[];
  readonly #calls: Call[];

  constructor(cluster: SimulatedCluster, seed: number, profile: Profile, calls: Call[]) {
    this.#cluster = cluster;
    this.#random = new SeededRandom(seed * 2 + 8);
    this.#keys = keysOf(profile);
    this.#calls = calls;
    const endMs = cluster.time.nowMs + profile.durationMs;
    for (let index = 0; index < profile.listers; index++) void this.#run(`l${index}`, endMs);
  }

  async #run(client: string, endMs: number): Promise<void> {
    const { time, names } = this.#cluster;
    while (time.nowMs < endMs) {
      await this.#rest(this.#random.below(restMsMax));
      const up = names.filter((node) => this.#cluster.isUp(node));
      if (up.length > 0) await this.#list(client, this.#random.pick(up));
    }
  }

  async #list(client: string, by: string): Promise<void> {
    const { time } = this.#cluster;
    const range = this.#random.pick([everything, rangeOfPrefix(encodeText('7'))]);
    const isReverse = this.#random.fraction() < 0.3;
    const limit = this.#random.pick([Number.POSITIVE_INFINITY, 1, 2]);
    const startMs = time.nowMs;
    const get = { client, kind: 'get', level: 'QUORUM', outcome: 'ok', startMs } as const;
    const found = new Map<string, Call>();
    const read = async () => {
      for (let rest = range; ;) {
        const page = await this.#page(by, { range: rest, isReverse, limit });
        const last = page.at(-1);
        this.#judge(client, page, rest, isReverse);
        for (const { key, record, expireTimeMs } of page) {
          // Other workloads check their own keys.
          if (!this.#keys.some((own) => compareBytes(own, key) === 0)) continue;
          const call = { ...get, key: formatHex(key), endMs: time.nowMs };
          found.set(call.key, {
            ...call,
            text: record.value && textOf(record.value),
            version: formatVersion(record.version),
            ...(expireTimeMs !== undefined && { expireTimeMs: expireTimeMs - realtimeStartMs }),
          });
        }
        if (last === undefined || page.length !== limit) return true;
        rest = rangeBehind(rest, last.key, isReverse);
      }
    };
    const onError = (error: unknown) => {
      if (!QuorateError.from(error).retryable)
        this.problems.push(`${client}: a list failed: ${error}`);
      return false;
    };
    const isWhole = await Promise.race([read().catch(onError), this.#rest(listMsMax)]);
    const absent = this.#keys.filter((key) => {
      return isWhole === true && isWithin(key, range) && !found.has(formatHex(key));
    });
    const gone = { ...get, endMs: time.nowMs, text: undefined, version: '', isVersionTold: false };
    this.#calls.push(...found.values(), ...absent.map((key) => ({ ...gone, key: formatHex(key) })));
  }

  async #page(
    by: string,
    query: Pick<ListQuery, 'range' | 'isReverse' | 'limit'>,
  ): Promise<readonly PackedRecord[]> {
    const host = this.#cluster.host(by);
    const { coordinator } = this.#cluster.engine(by).parts;
    const page: PackedRecord[] = [];
    const parts = coordinator.list({ ...query, isKeysOnly: false, level: 'QUORUM' });
    for await (const entries of parts) page.push(...entries);
    // A crashed node never responds.
    return host.isDead ? new Promise(() => undefined) : page;
  }

  /** Checks that keys are unique, ordered, within the range and not reserved. */
  #judge(client: string, page: readonly PackedRecord[], range: KeyRange, isReverse: boolean): void {
    let rest = range;
    for (const { key } of page) {
      if (!isWithin(key, rest) || isReservedKey(key)) {
        this.problems.push(`${client}: a list has ${formatHex(key)} in the wrong place`);
      }
      rest = rangeBehind(rest, key, isReverse);
    }
  }

  #rest(durationMs: number): Promise<undefined> {
    const { time } = this.#cluster;
    return new Promise((resolve) => time.at(time.nowMs + durationMs, () => resolve(undefined)));
  }
}

const restMsMax = 100;
/** After this long, the client assumes that the node has crashed. */
const listMsMax = 30_000;
