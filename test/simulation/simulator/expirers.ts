import { encodeText, formatHex } from '../../../src/base/bytes.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { clockToMs, formatVersion } from '../../../src/model/version.ts';
import { madeAt } from '../../../src/model/versioned-value.ts';
import { type SimulatedCluster, textOf } from '../../support/simulated-cluster.ts';
import { realtimeStartMs, SeededRandom } from '../../support/simulated-time.ts';
import { CallRecorder } from '../../support/workloads/call-recorder.ts';
import { brokenTtlChangesIn, type TtlCall } from '../checkers/ttl-changes.ts';
import { rethrowUnlessFailedRequest } from './backups.ts';
import type { Profile } from './profile.ts';

const key = encodeText('session');
const lateMs = 100;

type Outcome = Partial<TtlCall> & Pick<TtlCall, 'outcome'>;

/** Clients that change the TTL of one key while they also read, overwrite and delete it. */
export class Expirers {
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #profile: Profile;
  readonly #recorder: CallRecorder;
  readonly #calls: TtlCall[] = [];
  readonly #late: string[] = [];

  constructor(cluster: SimulatedCluster, seed: number, profile: Profile) {
    this.#cluster = cluster;
    this.#random = new SeededRandom(seed * 2 + 14);
    this.#profile = profile;
    this.#recorder = new CallRecorder(cluster);
  }

  /** Settles when the workload's time is over and all clients have made their last call. */
  async run(): Promise<void> {
    const { expirers: length, durationMs } = this.#profile;
    const endMs = this.#cluster.time.nowMs + durationMs;
    await Promise.all(Array.from({ length }, (_, index) => this.#client(`e${index}`, endMs)));
  }

  problems(): string[] {
    return [...this.#late, ...brokenTtlChangesIn(this.#calls)];
  }

  async #client(client: string, endMs: number): Promise<void> {
    const { time, names } = this.#cluster;
    const { restMsMax, timeoutsMs, ttlMsMax } = this.#profile;
    const random = this.#random;
    while (time.nowMs < endMs) {
      await time.sleep(1 + random.below(restMsMax));
      const by = random.pick(names);
      if (!this.#cluster.isUp(by)) continue;
      const kind = random.pick(['get', 'put', 'put', 'delete', ...expires] as const);
      const ttlMs = random.fraction() < 0.9 ? 1 + random.below(ttlMsMax) : undefined;
      const timeoutMs = random.pick(timeoutsMs);
      if (kind === 'expire') this.#calls.push(await this.#expire(client, by, ttlMs, timeoutMs));
      else {
        const wanted = { client, by, key, kind, timeoutMs, ...(kind === 'put' && { ttlMs }) };
        const { expireTimeMs, ...call } = await this.#recorder.call(wanted);
        // The recorder only estimates the expiry time of a put.
        const expiry = kind === 'get' && expireTimeMs !== undefined && { expireTimeMs };
        this.#calls.push({ ...call, ...expiry, isExpire: false });
      }
    }
  }

  async #expire(
    client: string,
    by: string,
    ttlMs: number | undefined,
    timeoutMs: number,
  ): Promise<TtlCall> {
    const { time } = this.#cluster;
    const host = this.#cluster.host(by);
    const { pauses, isPaused } = host;
    const startMs = time.nowMs;
    const heard = await Promise.race([
      this.#ask(by, ttlMs, timeoutMs),
      time.sleep(timeoutMs + lateMs),
    ]);
    if (!heard && !(host.isDead || isPaused || host.pauses !== pauses)) {
      this.#late.push(`an Expire through ${by} from ${startMs} on missed its deadline`);
    }
    const begun = {
      client,
      key: formatHex(key),
      level: 'QUORUM',
      startMs,
      isExpire: true,
    } as const;
    const outcome: Outcome = heard && !host.isDead ? heard : { outcome: 'uncertain' };
    return { ...begun, kind: 'put', version: '', text: undefined, endMs: time.nowMs, ...outcome };
  }

  async #ask(by: string, ttlMs: number | undefined, timeoutMs: number): Promise<Outcome> {
    const request = { key, level: 'QUORUM', isExplained: false, ttlMs, timeoutMs } as const;
    try {
      const result = await this.#cluster.engine(by).parts.coordinator.expire(request);
      if (!result.isApplied) {
        return {
          outcome: 'ok',
          kind: 'get',
          version: formatVersion(result.current.record?.version),
        };
      }
      const { version, value } = result.record;
      return {
        outcome: 'ok',
        version: formatVersion(version),
        text: value && textOf(value),
        proposedMs: clockToMs(madeAt(result.record)) - realtimeStartMs,
        ...(value?.expireTimeMs && { expireTimeMs: value.expireTimeMs - realtimeStartMs }),
      };
    } catch (error: unknown) {
      rethrowUnlessFailedRequest(error);
      return { outcome: QuorateError.from(error).mayHaveApplied ? 'uncertain' : 'failed' };
    }
  }
}

const expires = ['expire', 'expire', 'expire', 'expire'] as const;
