import type { QuorateClient } from '../../../src/client/quorate-client.ts';
import type { SimulatedCluster } from '../simulated-cluster.ts';

/** Finds the first key of a prefix with a list, and with a watch. */
export async function firstKeys(client: QuorateClient, prefix: string) {
  const listed = await firstKey(client.list({ prefix, limit: 1 }));
  return [listed, await firstKey(client.watch({ prefix, includeCurrent: true }))];
}

/** The key of the first item, if it has one. */
export async function firstKey(items: AsyncIterable<object>): Promise<unknown> {
  for await (const item of items) return 'key' in item ? item.key : undefined;
  return undefined;
}

/** Runs `work` and counts the records that all replicas scan for it. */
export async function countScanned(cluster: SimulatedCluster, work: () => Promise<unknown>) {
  let scanned = 0;
  const storages = cluster.names.map((node) => cluster.engine(node).parts.storage);
  for (const storage of storages) {
    const visit = storage.visit.bind(storage);
    storage.visit = (walk, isWanted, onRecord) =>
      visit(walk, (key, record) => ++scanned > 0 && isWanted(key, record), onRecord);
  }
  await cluster.time.settle(work());
  for (const storage of storages) Reflect.deleteProperty(storage, 'visit');
  return scanned;
}
