/** Restores a backup into a new simulated cluster, and checks what the documentation promises of it. */
import { encodeText } from '../../../src/base/bytes.ts';

import { tokenCount } from '../../../src/model/partitioner.ts';
import { clockAtMs, formatVersion } from '../../../src/model/version.ts';
import { entryToWire } from '../../../src/wire/codecs/entry-proto.ts';
import { textValue } from '../../support/simulated-cluster.ts';
import { realtimeStartMs } from '../../support/simulated-time.ts';
import { CallRecorder } from '../../support/workloads/call-recorder.ts';
import { type ExportBackup, rethrowUnlessFailedRequest, type SnapshotBackup } from './backups.ts';
import type { Acknowledged } from './cold-keys.ts';
import { keyOnToken } from './key-on-token.ts';
import type { OperatedCluster } from './operated-cluster.ts';

const retryMs = 50;

/** Gives each node of the backup its snapshot, except `missing`. No node may have started yet. */
export function placeSnapshots(
  cluster: OperatedCluster,
  { addresses, snapshots }: Pick<SnapshotBackup, 'addresses' | 'snapshots'>,
  missing?: string,
): void {
  for (const node of [...cluster.names]) cluster.retire(node);
  for (const address of addresses) cluster.machines.set(address);
  for (const [node, snapshot] of snapshots) {
    cluster.add(node);
    cluster.restore(node, node === missing ? undefined : snapshot);
  }
}

/**
 * Imports an export in parts, with pauses in which GC rounds run. The first part has an expired key on
 * every token, and one part is sent twice, as after an interruption.
 */
export async function importSlowly(cluster: OperatedCluster, backup: ExportBackup): Promise<void> {
  const { entries } = backup;
  const version = { clock: clockAtMs(realtimeStartMs), node: 'replica0' };
  const record = { version, value: { ...textValue('cached'), expireTimeMs: realtimeStartMs + 1 } };
  const expired = Array.from({ length: tokenCount }, (_, token) =>
    entryToWire(
      { key: keyOnToken(cluster.ring, token, 'expired'), record },
      cluster.ring,
      entries[0]?.clusterId,
    ),
  );
  const partOf = (part: number) => entries.filter((_, index) => index % 3 === part);
  for (const part of [expired, ...[0, 1, 1, 2].map(partOf)]) {
    await importExport(cluster, { ...backup, entries: part });
    await cluster.time.sleep(cluster.random.below(4_000));
  }
}

/** Imports an export, repeating it until it succeeds. */
async function importExport(cluster: OperatedCluster, { entries }: ExportBackup): Promise<void> {
  const request = { entries: [...entries], asNew: false, overwrite: false, dryRun: false };
  for (let result: unknown; result === undefined; await cluster.time.sleep(retryMs)) {
    if (cluster.joined.length === 0) continue;
    result = await cluster
      .ask(cluster.random.pick(cluster.joined), (handlers) =>
        handlers.importEntries(request, { timeoutMs: 10_000 }),
      )
      .catch(rethrowUnlessFailedRequest);
  }
}

/** Reads each key as soon as some node serves it. @returns a message for each write that is missing. */
export async function missingWrites(
  cluster: OperatedCluster,
  acknowledged: Acknowledged,
): Promise<string[]> {
  const reads = [...acknowledged].map(async ([key, version]) => {
    const request = {
      key: encodeText(key),
      level: 'QUORUM',
      timeoutMs: 2_000,
      isExplained: false,
    } as const;
    for (; ; await cluster.time.sleep(retryMs)) {
      if (cluster.joined.length === 0) continue;
      const node = cluster.random.pick(cluster.joined);
      const read = await cluster
        .ask(node, () => cluster.engine(node).parts.coordinator.get(request))
        .catch(rethrowUnlessFailedRequest);
      if (!read) continue;
      const found = read.record?.value && formatVersion(read.record.version);
      return (found ?? '') >= version
        ? []
        : [`${key} has version ${found} instead of at least ${version}`];
    }
  });
  return (await Promise.all(reads)).flat();
}

/**
 * Inspects a node that had no snapshot as soon as it serves reads. A quorum read would usually hide a
 * missing record.
 *
 * @returns a message for each write that the node replicates but lacks.
 */
export async function unrebuiltWrites(
  cluster: OperatedCluster,
  node: string,
  acknowledged: Acknowledged,
): Promise<string[]> {
  const isServing = () =>
    cluster.joined.includes(node) &&
    cluster.engine(node).parts.links.replicaStatusOf(node).servesReads;
  while (!isServing()) await cluster.time.sleep(retryMs);
  if (cluster.ring.change !== undefined) return [];
  return [...acknowledged].flatMap(([name, version]) => {
    const key = encodeText(name);
    const record = cluster.engine(node).parts.storage.get(key);
    const isHeld = record !== undefined && formatVersion(record.version) >= version;
    return isHeld || !cluster.replicasOf(key).includes(node)
      ? []
      : [`${node} serves reads without ${name}`];
  });
}

/** Creates a lock key as soon as a node allows it. @returns the fencing token, if no earlier try applied. */
export async function fencingToken(
  cluster: OperatedCluster,
  node: string,
  key: string,
): Promise<string | undefined> {
  const recorder = new CallRecorder(cluster);
  const wanted = {
    by: node,
    key: encodeText(key),
    kind: 'put',
    condition: 'absent',
    timeoutMs: 2_000,
  } as const;
  for (; ; await cluster.time.sleep(retryMs)) {
    if (!cluster.isUp(node)) continue;
    const { kind, outcome, version } = await recorder.call(wanted);
    if (outcome === 'ok') return kind === 'put' ? version : undefined;
  }
}
