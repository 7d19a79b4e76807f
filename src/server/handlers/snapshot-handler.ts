import type { SnapshotRequest, SnapshotResponse } from '../../../generated/quorate/v1/cluster.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { RingView } from '../../model/ring.ts';
import { awaitWithin, type Clock } from '../../runtime/clock.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { StoredTimestamps } from '../storage/state/stored-timestamps.ts';

/** Writes a snapshot of the node's data into a directory. */
export interface SnapshotWriter {
  write(directory: string): Promise<void>;
  /** Bytes written so far. */
  bytesIn(directory: string): number;
}

interface SnapshotComponents {
  readonly clock: Clock;
  readonly lastSnapshots: Pick<StoredTimestamps, 'set'>;
  readonly logger: Logger;
  readonly node: string;
  readonly ring: RingView;
  /** `undefined` for an in-memory node. */
  readonly snapshots: SnapshotWriter | undefined;
}

const progressEveryMs = 500;

/** Writes a snapshot and reports progress. */
export async function* snapshot(
  { clock, lastSnapshots, logger, node, ring, snapshots }: SnapshotComponents,
  { directory }: SnapshotRequest,
): AsyncIterable<SnapshotResponse> {
  if (snapshots === undefined) {
    const message = 'The node keeps its data in memory only: use `quorate export` instead';
    throw new QuorateError('CONFIGURATION', { mayHaveApplied: false }, message);
  }
  if (ring.current.change !== undefined) {
    const message =
      'The ring is changing, and keys could be missing from a snapshot: wait for the change to finish';
    throw new QuorateError('NODE_NOT_READY', { mayHaveApplied: false }, message);
  }
  const writing = snapshots.write(directory);
  const done = writing.then(
    () => {
      lastSnapshots.set(node, Math.floor(clock.realtimeMs()));
      logger.info('snapshot written', { directory });
    },
    (error: unknown) =>
      logger.error('writing a snapshot failed', { directory, reason: String(error) }),
  );
  while (!(await awaitWithin(clock, done, progressEveryMs)))
    yield { bytes: BigInt(snapshots.bytesIn(directory)), done: false };
  await writing;
  yield { bytes: BigInt(snapshots.bytesIn(directory)), done: true };
}
