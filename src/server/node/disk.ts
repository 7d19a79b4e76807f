import type { Ring } from '../../model/ring.ts';
import { clockAtMs } from '../../model/version.ts';
import type { HintLimits } from '../hinted-handoff/hint-store.ts';
import { RepairBacklog } from '../hinted-handoff/repair-backlog.ts';
import type { OwnData, PeerDataBook } from '../peers/data-history.ts';
import { DurableOwnData } from '../peers/durable-own-data.ts';
import { DurablePeerData } from '../peers/durable-peer-data.ts';
import type { DiskStats } from '../protocol/disk-stats.ts';
import { clockDriftMsMax } from '../protocol/hybrid-clock.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { WriteGuard } from '../protocol/ports.ts';
import { RebuildProgress } from '../repair/rebuild-progress.ts';
import { type SnapshotState, snapshotBytes } from '../storage/directory/snapshot.ts';
import { DurableStorage } from '../storage/records/durable-storage.ts';
import { Outcomes } from '../storage/records/outcomes.ts';
import { Promises } from '../storage/records/promises.ts';
import { SharedDigests } from '../storage/records/shared-digests.ts';
import type { Storage } from '../storage/records/storage.ts';
import { DurableRing } from '../storage/state/durable-ring.ts';
import { DurableState } from '../storage/state/durable-state.ts';
import { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import { GcVotes } from '../storage/state/gc-votes.ts';
import type { NodeState } from '../storage/state/node-state.ts';
import { RestoreMarker } from '../storage/state/restore-marker.ts';
import type { StateFile } from '../storage/state/state-file.ts';
import type { StoredRing } from '../storage/state/stored-ring.ts';
import { StoredTimestamps } from '../storage/state/stored-timestamps.ts';
import type { Tables } from '../storage/tables/tables.ts';
import { BootstrapStates } from '../topology/bootstrap-states.ts';
import { DurableWriteGuard } from './durable-write-guard.ts';

/**
 * Everything a node keeps: records, debts and what it knows of its peers in tables, and in a small
 * file of its own what must be writable while the disk is full. Where tables and file come from is
 * another's concern, so a node in memory and a simulated one keep the same in the same way.
 */
export interface Disk {
  readonly kind: 'memory' | 'durable';
  readonly ring: DurableRing;
  /** No version made before this run has a greater clock; `undefined` if nothing remembers. */
  readonly clockCeiling: bigint | undefined;
  readonly storage: Storage;
  readonly ledger: RepairBacklog;
  readonly floors: GcThresholdStore;
  readonly gcVotes: GcVotes;
  readonly sharedDigests: SharedDigests;
  readonly bootstrapStates: BootstrapStates;
  readonly promises: Promises;
  readonly outcomes: Outcomes;
  /** See AntiEntropy. */
  readonly comparedAt: StoredTimestamps;
  readonly restoreMarker: RestoreMarker;
  readonly ownData: OwnData;
  readonly peerData: PeerDataBook;
  readonly writeGuard: WriteGuard;
  /** While the disk does not yet hold what a lost one held. */
  readonly rebuild?: RebuildProgress;
  /** Makes copies of all that while the node serves. */
  readonly snapshots?: Snapshots;
  /** Measures it; `undefined` for one in memory. */
  measure(): Promise<DiskStats | undefined>;
  /** Reports each change of the disk space, and the current state at once unless space is available. */
  onSpace(listener: (space: DiskSpace) => void): void;
  /**
   * Closes it once everything asked for is durable.
   *
   * @param isClean whether every write of this node is known to its replicas or kept for them.
   */
  close(isClean: boolean): Promise<void>;
}

/** Whether a disk has space for all writes, only for deletes, or for none. */
export type DiskSpace = 'available' | 'reserve-only' | 'exhausted';

/** Writes copies of what a node keeps. */
interface Snapshots {
  /** See DataDirectory. */
  write(directory: string): Promise<void>;
  /** How many bytes of a copy are written so far. */
  bytesIn(directory: string): number;
}

/** What a node finds when it starts: an open DataDirectory, or what stands in for one. */
export interface OpenDirectory {
  /** How the peers know the data; empty if it ends with the process. */
  readonly dataId: string;
  readonly identity?: { readonly lineage?: string };
  readonly tables: Tables;
  readonly stateFile: StateFile<NodeState>;
  readonly ringFile: StateFile<StoredRing>;
  /** Whether it does not yet hold what a lost one held. */
  readonly isRebuilding: boolean;
  finishRebuild(): Promise<void>;
  measure?(): Promise<DiskStats>;
  writeSnapshot?(path: string, kept: () => SnapshotState): Promise<void>;
  close(): Promise<void>;
}

interface DiskOptions {
  /** The first ring of the cluster, which is the current one unless the directory has a newer one. */
  readonly firstRing: Ring;
  readonly limits: HintLimits;
  /** The disk has failed: what it holds is unknown until the process has started again. */
  readonly onFailure: (reason: unknown) => void;
}

/** Begins to use a directory; settles when what an unclean stop left undone is marked. */
export async function openDisk(
  runtime: Omit<NodeContext, 'ring'>,
  directory: OpenDirectory,
  { limits, firstRing, onFailure }: DiskOptions,
): Promise<Disk> {
  const { tables, dataId } = directory;
  const ring = new DurableRing(directory.ringFile, firstRing, onFailure);
  const context = { ...runtime, ring };
  const state = new DurableState(directory.stateFile, onFailure);
  const ledger = new RepairBacklog({ ...context, state, tables, limits });
  await ledger.markUncleanStop();
  const storage = new DurableStorage(tables);
  const floors = new GcThresholdStore(tables);
  const bootstrapStates = new BootstrapStates(runtime.node, tables, firstRing);
  const writeGuard = new DurableWriteGuard(context.clock, state);
  const latestMs = context.clock.realtimeMs() + clockDriftMsMax;
  const promises = new Promises(tables, clockAtMs(latestMs));
  tables.onState((tablesState, error) => {
    if (tablesState === 'failed') onFailure(error);
  });
  const kept = () => ({ state: state.latest, ring: directory.ringFile.read().ring });
  return {
    kind: dataId === '' ? 'memory' : 'durable',
    ring,
    // If no earlier run is known, an unknown one may have made versions.
    clockCeiling: state.durable.ceiling === 0n ? undefined : state.durable.ceiling,
    storage,
    ledger,
    floors,
    gcVotes: new GcVotes(tables),
    sharedDigests: new SharedDigests({ ring, storage, floors }),
    bootstrapStates,
    promises,
    outcomes: new Outcomes(promises.all),
    comparedAt: new StoredTimestamps(tables, 'compared-at'),
    restoreMarker: new RestoreMarker(tables),
    ownData: new DurableOwnData(
      state,
      dataId,
      () => directory.isRebuilding,
      directory.identity?.lineage,
    ),
    peerData: new DurablePeerData(tables),
    writeGuard,
    ...(directory.isRebuilding && { rebuild: new RebuildProgress(directory) }),
    ...(directory.writeSnapshot && {
      snapshots: {
        write: async (path) => directory.writeSnapshot?.(path, () => kept()),
        bytesIn: snapshotBytes,
      },
    }),
    measure: async () => directory.measure?.(),
    onSpace: (listener) => watchSpace(tables, listener),
    close: async (isClean) => {
      await storage.close();
      await ledger.settled();
      await writeGuard.stop(isClean);
      await state.stop();
      await ring.stop();
      await directory.close();
    },
  };
}

function watchSpace(tables: Tables, listener: (space: DiskSpace) => void): void {
  const report = () => {
    if (tables.state === 'read-only') listener('exhausted');
    if (tables.state === 'open') listener(tables.reserve?.isRaised ? 'reserve-only' : 'available');
  };
  tables.onState(report);
  tables.reserve?.onChange(report);
  if (tables.state === 'open' && tables.reserve?.isRaised) report();
}
