import type { PackedRecord } from '../../../../src/model/packed-records.ts';
import type { ReplicaRequest } from '../../../../src/server/protocol/replica-messages.ts';
import {
  SimulatedCluster,
  type SimulatedClusterOptions,
  textOf,
} from '../../../support/simulated-cluster.ts';
import { shortenSlices } from '../../simulator/exporters.ts';

export const keys: readonly number[] = Array.from({ length: 24 }, (_, index) => 10 * index);
/** An export of the cluster as {@link startCluster} leaves it. */
export const oldValues: readonly string[] = keys.map((key) => `${key}=old`);

/** Starts three nodes whose exports have two keys in each page, and writes the keys. */
export async function startCluster(
  options: SimulatedClusterOptions = {},
  prepare: (cluster: SimulatedCluster) => void = () => undefined,
): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster({ nodes: 3, isDurable: true, ...options });
  cluster.onEngine = (engine) => shortenSlices(engine, () => 2);
  prepare(cluster);
  await Promise.all([cluster.time.advance(3_000), ...cluster.names.map((n) => cluster.boot(n))]);
  await putAll(cluster, 'old');
  return cluster;
}

export async function putAll(cluster: SimulatedCluster, text: string, some = keys): Promise<void> {
  for (const key of some) await cluster.put('replica1', key, text, 'ALL');
}

/** Reads an export through `replica0`, and advances time for that. */
export class ExportReader {
  /** `key=value` for each record so far. */
  readonly lines: string[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #pages: AsyncIterator<readonly PackedRecord[]>;

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
    this.#pages = cluster.engine('replica0').parts.coordinator.instant()[Symbol.asyncIterator]();
  }

  /** Opens the views and reads the first page. */
  static async start(cluster: SimulatedCluster): Promise<ExportReader> {
    const reader = new ExportReader(cluster);
    await reader.readPage();
    return reader;
  }

  /** @returns whether there was another page. */
  async readPage(): Promise<boolean> {
    const page = await this.#cluster.time.settle(this.#pages.next());
    if (page.done) return false;
    for (const { key, record } of page.value)
      this.lines.push(`${key[0]}=${record.value ? textOf(record.value) : 'deleted'}`);
    return true;
  }

  async readAll(): Promise<readonly string[]> {
    while (await this.readPage());
    return this.lines;
  }

  async cancel(): Promise<void> {
    await this.#cluster.time.settle(Promise.resolve(this.#pages.return?.()));
  }
}

/** Lets a test decide when a replica handles each request of one kind. */
export function intercept(
  cluster: SimulatedCluster,
  node: string,
  operation: ReplicaRequest['operation'],
  onRequest: (handle: () => void) => void,
): void {
  const { replica } = cluster.engine(node).parts;
  const handle = replica.handle.bind(replica);
  replica.handle = (requests, ...rest) => {
    if (!requests.some((request) => request.operation === operation)) handle(requests, ...rest);
    else onRequest(() => handle(requests, ...rest));
  };
}

/** The running nodes that have a view. */
export function nodesWithViews(cluster: SimulatedCluster): readonly string[] {
  return cluster.names.filter(
    (node) => cluster.isUp(node) && cluster.engine(node).parts.storage.beforeChange !== undefined,
  );
}

/** Whether a replica holds back the reply to a read. */
export function isHolding(cluster: SimulatedCluster, node: string): boolean {
  let isAnswered = false;
  const request = { operation: 'read-version', key: Uint8Array.of(0) } as const;
  cluster.engine(node).parts.replica.handle([request], () => {
    isAnswered = true;
  });
  return !isAnswered;
}
