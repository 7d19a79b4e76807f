import { encodeText } from '../../../src/base/bytes.ts';
import { clockAtMs } from '../../../src/model/version.ts';
import { type SimulatedCluster, textValue } from '../simulated-cluster.ts';
import { realtimeStartMs } from '../simulated-time.ts';

/** `count` keys with a prefix, in ascending order. */
export function numberedKeys(prefix: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}${`${index}`.padStart(6, '0')}`);
}

/**
 * Stores a value or a tombstone for many keys directly on their replicas, which is far cheaper than
 * requests but bypasses the change logs. It advances time.
 *
 * @param missedBy a replica that does not receive the records.
 */
export async function storeKeys(
  cluster: SimulatedCluster,
  keys: readonly string[],
  text: string | undefined,
  missedBy?: string,
): Promise<void> {
  const version = { clock: clockAtMs(realtimeStartMs + cluster.time.nowMs), node: 'bulk' };
  const record = { version, value: text === undefined ? undefined : textValue(text) };
  const { ring } = cluster;
  const records = keys.map((key) => ({ key: encodeText(key), record }));
  const writes = cluster.names
    .filter((node) => node !== missedBy)
    .map((node) => {
      const held = records.filter(({ key }) => ring.holds(node, ring.partitioner.tokenOf(key)));
      return cluster.engine(node).parts.storage.applyBatch(held);
    });
  await cluster.time.settle(Promise.all([...writes, cluster.time.sleep(2)]));
}
