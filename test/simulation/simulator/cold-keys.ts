import { encodeText } from '../../../src/base/bytes.ts';
import { intersectingCount } from '../../../src/model/consistency-level.ts';
import { formatVersion } from '../../../src/model/version.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import type { SeededRandom } from '../../support/simulated-time.ts';
import type { CallRecorder } from '../../support/workloads/call-recorder.ts';

/** The version of each key's newest acknowledged put. */
export type Acknowledged = ReadonlyMap<string, string>;

const keyCount = 96;

/**
 * Keys that are written now and then and seldom read. Reads of a busy key repair its replicas before a
 * procedure can lose a write; these keys keep whatever state the procedure leaves.
 */
export class ColdKeys {
  readonly problems: string[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #recorder: CallRecorder;
  readonly #keys: readonly string[];
  readonly #acknowledged = new Map<string, string>();
  #inspectedEpoch = 0;
  #isStopped = false;

  constructor(cluster: SimulatedCluster, random: SeededRandom, recorder: CallRecorder) {
    this.#cluster = cluster;
    this.#random = random;
    this.#recorder = recorder;
    // The first character spreads the keys over a byte-ordered ring too.
    const name = `cold${random.below(1e6)}`;
    this.#keys = Array.from(
      { length: keyCount },
      (_, index) => `${String.fromCharCode(32 + index)}${name}`,
    );
  }

  get keys(): readonly Uint8Array[] {
    return this.#keys.map(encodeText);
  }

  get acknowledged(): Acknowledged {
    return new Map(this.#acknowledged);
  }

  /** Writes, reads and inspects the keys until {@link stop}. */
  async run(): Promise<void> {
    while (!this.#isStopped) {
      await this.#cluster.time.sleep(1 + this.#random.below(200));
      if (this.#cluster.ring.epoch !== this.#inspectedEpoch) this.#inspect();
      const up = this.#cluster.names.filter((node) => this.#cluster.isUp(node));
      if (up.length === 0 || this.#isStopped) continue;
      const kind = this.#random.fraction() < 0.85 ? 'put' : 'get';
      await this.#call(kind, this.#random.pick(this.#keys), this.#random.pick(up));
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Reads every key at QUORUM, for the history checkers. */
  async readAll(): Promise<void> {
    const { names } = this.#cluster;
    await Promise.all(this.#keys.map((key) => this.#call('get', key, this.#random.pick(names))));
  }

  async #call(kind: 'get' | 'put', key: string, by: string): Promise<void> {
    const wanted = { client: `cold ${key}`, by, kind, key: encodeText(key), timeoutMs: 1_000 };
    const { outcome, version } = await this.#recorder.call(wanted);
    if (kind === 'put' && outcome === 'ok') this.#acknowledged.set(key, version);
  }

  /** Finds a quorum that would return a stale value, without waiting for a read to use it. */
  #inspect(): void {
    const cluster = this.#cluster;
    const { ring } = cluster;
    this.#inspectedEpoch = ring.epoch;
    const isIntact = (node: string) =>
      cluster.names.includes(node) &&
      cluster.isUp(node) &&
      cluster.engine(node).parts.rebuild?.status().isOver !== false;
    for (const [text, version] of this.#acknowledged) {
      const key = encodeText(text);
      const replicas = ring.preferenceList(ring.partitioner.tokenOf(key));
      if (this.problems.length > 0 || !replicas.every(isIntact)) continue;
      const holders = replicas.filter(
        (node) => formatVersion(cluster.engine(node).parts.storage.versionOf(key)) >= version,
      );
      if (holders.length >= intersectingCount(replicas.length)) continue;
      this.problems.push(
        `at ${cluster.time.nowMs} ms, version ${version} of ${text} is on only ${holders.length} of ${replicas.join(', ')}`,
      );
    }
  }
}
