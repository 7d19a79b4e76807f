import { QuorateError } from '../../base/quorate-error.ts';
import type { TokenSet } from '../../model/token-set.ts';
import { type KeyedRecord, recordBytes } from '../../model/versioned-value.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { RangeStreamer } from '../repair/range-streamer.ts';
import type { SpaceAlarm } from '../storage/tables/disk-reserve.ts';

/** Dependencies of {@link copyOnFullDisk}. */
export interface FullDiskCopyContext extends Pick<NodeContext, 'logger'> {
  readonly streamer: Pick<RangeStreamer, 'copyFrom'>;
  readonly reserve?: Pick<SpaceAlarm, 'spareBytes'> | undefined;
}

/** Allows for partly filled pages. */
const storedBytesPerByte = 2;

/**
 * The copy step of a GC round on a replica whose disk is full.
 *
 * An ordinary repair would need the space that only this round can free. The replica therefore
 * copies just the records that the new GC threshold affects, into the disk space that it keeps in reserve.
 * These are mainly the missed values below the threshold that are still live at it. A collectable tombstone
 * or expired value is copied only if it shadows such a value locally; see `WriteAdmission.isNeededByGc`.
 *
 * For each source, a dry run first checks that its records fit: a partial copy would use up the reserve,
 * and block a later round that needs fewer records because the others have expired.
 *
 * @returns whether the replica now holds all of those records.
 */
export async function copyOnFullDisk(
  { logger, reserve, streamer }: FullDiskCopyContext,
  sources: readonly string[],
  { tokens, clock: threshold }: { readonly tokens: TokenSet; readonly clock: bigint },
): Promise<boolean> {
  try {
    for (const source of sources) {
      let leftBytes = (reserve?.spareBytes ?? 0) / storedBytesPerByte;
      const measure = (records: readonly KeyedRecord[]) => {
        // Tombstones may use the whole reserve.
        for (const { key, record } of records)
          if (record.value !== undefined) leftBytes -= recordBytes(key, record);
        return leftBytes >= 0;
      };
      const fits = await streamer.copyFrom(source, tokens, { gc: { threshold, measure } });
      if (leftBytes < 0) logger.warn(noSpaceMessage, { tokens: tokens.tokens().length });
      if (!fits || !(await streamer.copyFrom(source, tokens, { gc: { threshold } }))) return false;
    }
    return true;
  } catch (error: unknown) {
    logger.warn('copying for tombstone GC failed', { reason: QuorateError.from(error).message });
    return false;
  }
}

const noSpaceMessage =
  'tombstone GC is waiting: the live records that this node missed do not fit on its disk; delete keys or expand the disk';
