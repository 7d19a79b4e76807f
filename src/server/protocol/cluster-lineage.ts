/**
 * The part of a cluster's internal ID that survives a snapshot restore.
 *
 * A restored cluster needs a new ID to fence the nodes that were not restored, yet clients must
 * recognize it. The new ID therefore keeps the second half of the old one, its lineage. Nodes
 * already exchange and persist the whole ID, so those that join or rebuild later inherit it too.
 */
const lineageStart = 16;

export function lineageOf(clusterId: string): string {
  return clusterId.slice(lineageStart);
}

/** Combines a fresh random ID with the lineage from a snapshot, if there is a valid one. */
export function withLineage(randomId: string, lineage = ''): string {
  return /^[0-9a-f]{16}$/.test(lineage) ? randomId.slice(0, lineageStart) + lineage : randomId;
}

/** Starts a new cluster ID with the data ID of its founder, so that peers can recognize that node. */
export function foundedBy(clusterId: string, dataId: string): string {
  return dataId === '' ? clusterId : withLineage(dataId, lineageOf(clusterId));
}

export function isFoundedBy(clusterId: string, dataId: string): boolean {
  return dataId !== '' && foundedBy(clusterId, dataId) === clusterId;
}
