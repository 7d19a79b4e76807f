/** Follows "If most disks are lost" in docs/operate/backup.md on a simulated cluster. */
import { Salvage } from '../../../src/cli/backup/salvage.ts';
import type { Survivor } from '../../../src/cli/backup/salvage-sources.ts';
import { type EntryResult, toEntryResult } from '../../../src/client/transport/responses.ts';
import { clusterFromWire } from '../../../src/wire/cluster-proto.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { CallRecorder } from '../../support/workloads/call-recorder.ts';
import { rethrowUnlessFailedRequest } from './backups.ts';
import type { OperatedCluster } from './operated-cluster.ts';

const context = { timeoutMs: 5_000, onCancel: () => undefined };

export async function collect<Item>(items: AsyncIterable<Item> | Iterable<Item>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}

export async function exportOf(cluster: OperatedCluster, node: string): Promise<EntryResult[]> {
  const parts = await cluster.time.settle(
    cluster.ask(node, (handlers) =>
      collect(handlers.exportEntries({ keyForm: undefined }, context)),
    ),
  );
  return parts.flatMap(({ entries }) => entries.map(toEntryResult));
}

/** Reads a node in small pages. */
export async function survivorOf(cluster: OperatedCluster, node: string): Promise<Survivor> {
  const handlers = await cluster.time.settle(cluster.ask(node, (all) => all));
  async function* pages(): Survivor['pages'] {
    let pageToken: Buffer = Buffer.alloc(0);
    do {
      for await (const page of handlers.listEntries(
        { limit: 3, pageToken, withCoverage: true },
        context,
      )) {
        pageToken = page.nextPageToken;
        yield { ...page, entries: page.entries.map(toEntryResult) };
      }
    } while (pageToken.length > 0);
  }
  return { cluster: clusterFromWire(await handlers.describeCluster({}, context)), pages: pages() };
}

export async function salvageFrom(
  cluster: OperatedCluster,
  nodes: readonly string[],
  exported: readonly EntryResult[],
) {
  const survivors: Survivor[] = [];
  for (const node of nodes) survivors.push(await survivorOf(cluster, node));
  const salvage = new Salvage(survivors);
  const entries = (await collect(salvage.merge([exported.slice(0, 2), exported.slice(2)]))).flat();
  return { salvage, entries };
}

/** Changes keys before and after an export, destroys most nodes of a quiet cluster, and checks the salvage. */
export async function salvageProblems(cluster: OperatedCluster, seed: number): Promise<string[]> {
  const random = new SeededRandom(seed * 2 + 57);
  const { ring, time } = cluster;
  const recorder = new CallRecorder(cluster);
  // The first character spreads the keys over a byte-ordered ring too.
  const keys = Array.from(
    { length: 24 },
    (_, index) => `${String.fromCharCode(32 + 4 * index)}salvage`,
  );
  const latest = new Map<string, string | undefined>();
  const change = async (key: string) => {
    const kind = random.pick(['put', 'put', 'delete'] as const);
    const wanted = { by: random.pick(ring.nodes), key: Buffer.from(key), kind, timeoutMs: 5_000 };
    const { outcome, version } = await recorder.call({ ...wanted, level: 'ALL' });
    if (outcome === 'ok') latest.set(key, kind === 'put' ? version : undefined);
    else latest.delete(key);
  };
  await time.settle(Promise.all(keys.map(change)));
  const exported =
    (await exportOf(cluster, random.pick(ring.nodes)).catch(rethrowUnlessFailedRequest)) ?? [];
  await time.settle(Promise.all(keys.filter(() => random.fraction() < 0.7).map(change)));
  // The longer waits let seeds with a short tombstone retention purge the deletes.
  await time.advance(random.pick([0, 35_000, 60_000, 60_000]));
  const size = Math.max(1, Math.floor(cluster.names.length / 2));
  while (cluster.names.length > size) cluster.retire(random.pick(cluster.names));
  const survivors = cluster.joined;
  if (survivors.length === 0) return [];
  const { entries } = await salvageFrom(cluster, survivors, exported);
  return [...latest].flatMap(([key, version]) => {
    const versionIn = (all: readonly EntryResult[]) =>
      all.find((entry) => entry.key === key && entry.value)?.version;
    const token = ring.partitioner.tokenOf(Buffer.from(key));
    const expected = survivors.some((node) => ring.holds(node, token))
      ? version
      : versionIn(exported);
    const found = versionIn(entries);
    return found === expected
      ? []
      : `a salvage of ${survivors.join(', ')} has version ${found} of ${key} instead of ${expected}`;
  });
}
