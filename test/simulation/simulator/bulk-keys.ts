import { formatHex } from '../../../src/base/bytes.ts';
import { clockAtMs, compareVersions } from '../../../src/model/version.ts';
import type { VersionedValue } from '../../../src/model/versioned-value.ts';
import { type SimulatedCluster, textOf, textValue } from '../../support/simulated-cluster.ts';
import { realtimeStartMs } from '../../support/simulated-time.ts';

interface BulkRecord {
  readonly key: Uint8Array;
  readonly record: VersionedValue;
}

/** The keys share the first few tokens, so that one source has enough of them to fill a batch. */
const tokens = 16;

/** Keys that no client writes, numerous enough that rebuilds and bootstraps stream full batches. */
export class BulkKeys {
  readonly #cluster: SimulatedCluster;
  readonly #records: readonly BulkRecord[];

  private constructor(cluster: SimulatedCluster, records: readonly BulkRecord[]) {
    this.#cluster = cluster;
    this.#records = records;
  }

  /**
   * Stores keys directly on their replicas, which is far cheaper than requests. The replicas must be
   * running and the ring must not be changing. It advances time.
   */
  static async load(cluster: SimulatedCluster, count: number): Promise<BulkKeys> {
    const { ring, time } = cluster;
    const version = { clock: clockAtMs(realtimeStartMs + time.nowMs - 1_000), node: 'bulk' };
    const records: BulkRecord[] = [];
    for (let index = 0; records.length < count; index++) {
      const key = Buffer.from(`${String.fromCharCode(index % tokens)}bulk${index}`);
      if (ring.partitioner.tokenOf(key) >= tokens) continue;
      records.push({ key, record: { version, value: textValue(`value ${index}`) } });
    }
    const writes = [...byReplica(cluster, records)].map(([node, held]) =>
      cluster.engine(node).parts.storage.applyBatch(held),
    );
    if (count > 0) await time.settle(Promise.all(writes));
    return new BulkKeys(cluster, records);
  }

  /** One message per replica that lacks a key or holds another record. The cluster must be quiescent. */
  problems(): string[] {
    return [...byReplica(this.#cluster, this.#records)].flatMap(([node, expected]) => {
      const { storage } = this.#cluster.engine(node).parts;
      const wrong = expected.filter(({ key, record }) => !isSame(storage.get(key), record));
      const [first] = wrong;
      if (first === undefined) return [];
      return `${node} lacks ${wrong.length} of ${expected.length} preloaded keys, such as ${formatHex(first.key)}`;
    });
  }
}

function byReplica(
  cluster: SimulatedCluster,
  records: readonly BulkRecord[],
): ReadonlyMap<string, readonly BulkRecord[]> {
  const { ring } = cluster;
  const held = new Map<string, BulkRecord[]>();
  for (const record of records) {
    for (const node of ring.preferenceList(ring.partitioner.tokenOf(record.key))) {
      const list = held.get(node) ?? [];
      list.push(record);
      held.set(node, list);
    }
  }
  return held;
}

function isSame(found: VersionedValue | undefined, { version, value }: VersionedValue): boolean {
  const isSameText = (found?.value && textOf(found.value)) === (value && textOf(value));
  return isSameText && compareVersions(found?.version, version) === 0;
}
