import { formatKey } from '../../config/key-spelling.ts';
import type { Ring } from '../../model/ring.ts';
import { compareVersions, laterClock } from '../../model/version.ts';
import { recordBytes } from '../../model/versioned-value.ts';
import type { Clock } from '../../runtime/clock.ts';
import { drawId, type Random } from '../../runtime/random.ts';
import { DataDirectory } from '../storage/directory/data-directory.ts';
import {
  type DirectoryIdentity,
  encodeIdentity,
  metaKeys,
} from '../storage/directory/directory-identity.ts';
import { DurableStorage } from '../storage/records/durable-storage.ts';
import { decodeVersion, encodeRecord } from '../storage/records/record-format.ts';
import { initialNodeState, noProvenance } from '../storage/state/node-state.ts';
import { metaChanges } from '../storage/tables/meta-rows.ts';
import type { MigratedRecord } from './migrated-records.ts';
import { migrationError } from './migration-error.ts';

interface StagingComponents {
  readonly clock: Clock;
  readonly random: Random;
}

interface StagedNode {
  readonly stagingPath: string;
  /** The identity of the format 1 directory. */
  readonly identity: DirectoryIdentity;
}

interface OpenNode extends StagedNode {
  readonly directory: DataDirectory;
  readonly storage: DurableStorage;
}

const batchRecordsMax = 8_192;
const batchBytesMax = 4 * 1024 * 1024;

/** The new data directories of a migration, written through the storage code that nodes use. */
export class StagedCluster {
  readonly #components: StagingComponents;
  readonly #nodes: readonly StagedNode[];
  readonly #ring: Ring;

  constructor(components: StagingComponents, nodes: readonly StagedNode[], ring: Ring) {
    this.#components = components;
    this.#nodes = nodes;
    this.#ring = ring;
  }

  /**
   * Stores each record on all replicas of its new keys. Each node's clock ceiling is set to the newest
   * migrated clock, so that the node issues only higher versions.
   */
  write(records: Iterable<MigratedRecord>): Promise<void> {
    return this.#withNodes(async (nodes) => {
      let ceiling = 0n;
      for (const batch of batches(records)) {
        for (const { record } of batch) ceiling = laterClock(ceiling, record.version.clock);
        const copies = batch.flatMap(({ keys, record }) =>
          this.#copies(nodes, keys).map(({ node, key }) => ({ node, key, record })),
        );
        const stores = nodes.map((node) =>
          node.storage.applyBatch(copies.filter((copy) => copy.node === node)),
        );
        await Promise.all(stores);
      }
      // With a cluster id, a node starts without first meeting all others. A snapshot has none.
      const clusterId = drawId(this.#components.random);
      for (const { directory, identity } of nodes) {
        const isSnapshot = identity.snapshotMs !== undefined;
        const provenance = isSnapshot ? noProvenance : { ...noProvenance, clusterId };
        await directory.stateFile.write({ ...initialNodeState, ceiling, provenance });
        await directory.tables.checkpointAll();
      }
    });
  }

  /**
   * Reopens the directories and compares every copy with its source. Call it once, after {@link write} and
   * with the same records. A directory that was migrated from a snapshot is marked as a snapshot only now,
   * because DataDirectory would refuse to reopen it.
   */
  verify(records: Iterable<MigratedRecord>): Promise<void> {
    return this.#withNodes(async (nodes) => {
      for (const expected of records) {
        for (const { node, key } of this.#copies(nodes, expected.keys))
          verifyCopy(node, key, expected);
      }
      for (const { directory, identity } of nodes) {
        if (identity.snapshotMs === undefined) continue;
        const value = encodeIdentity({ ...directory.identity, snapshotMs: identity.snapshotMs });
        await directory.tables.write(metaChanges(metaKeys.identity, value));
        await directory.tables.checkpointAll();
      }
    });
  }

  #copies(
    nodes: readonly OpenNode[],
    keys: readonly Uint8Array[],
  ): { node: OpenNode; key: Uint8Array }[] {
    return keys.flatMap((key) => {
      const token = this.#ring.partitioner.tokenOf(key);
      const replicas = nodes.filter(({ identity }) => this.#ring.holds(identity.node, token));
      return replicas.map((node) => ({ node, key }));
    });
  }

  async #withNodes(work: (nodes: readonly OpenNode[]) => Promise<void>): Promise<void> {
    const nodes: OpenNode[] = [];
    try {
      for (const { stagingPath, identity } of this.#nodes) {
        const owner = { clusterName: identity.cluster, node: identity.node, rebuild: false };
        const directory = await DataDirectory.open(this.#components, stagingPath, owner);
        nodes.push({
          stagingPath,
          identity,
          directory,
          storage: new DurableStorage(directory.tables),
        });
        await directory.bindToRing(this.#ring.origin);
      }
      await work(nodes);
    } finally {
      for (const { directory, storage } of nodes) {
        await storage.close();
        await directory.close();
      }
    }
  }
}

function* batches(records: Iterable<MigratedRecord>): Iterable<readonly MigratedRecord[]> {
  let batch: MigratedRecord[] = [];
  let bytes = 0;
  for (const each of records) {
    bytes += recordBytes(each.legacyKey, each.record);
    if (batch.push(each) < batchRecordsMax && bytes < batchBytesMax) continue;
    yield batch;
    [batch, bytes] = [[], 0];
  }
  yield batch;
}

function verifyCopy(node: OpenNode, key: Uint8Array, { record, isLive }: MigratedRecord): void {
  const stored = node.directory.tables.get('data', key) ?? new Uint8Array();
  // Two deleted keys may share a target, where the newer tombstone wins.
  const isCorrect = isLive
    ? Buffer.compare(stored, encodeRecord(key, record)) === 0
    : compareVersions(decodeVersion(key, stored), record.version) >= 0;
  if (isCorrect) return;
  throw migrationError(
    `verification failed for key ${formatKey(key)} in ${node.stagingPath}: check the disk, and that no two --number-prefix values overlap. The original data is unchanged`,
  );
}
