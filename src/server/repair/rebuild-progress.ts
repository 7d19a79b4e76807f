import { decodeText, encodeText, formatHex, parseHex } from '../../base/bytes.ts';
import { GcThresholds } from '../protocol/gc-thresholds.ts';
import { metaKeys } from '../storage/directory/directory-identity.ts';
import { metaChanges, readMeta } from '../storage/tables/meta-rows.ts';
import type { Tables } from '../storage/tables/tables.ts';

/** The persisted progress of a rebuild. */
export interface RebuildState {
  /** Identifies the ring from which the sources and their tokens were derived. */
  readonly ringDigest: string;
  /** That ring's `lastMove`. Absent from the rows that releases up to 0.5.0 stored. */
  readonly lastMove?: number | undefined;
  readonly sources: ReadonlyMap<string, SourceProgress>;
  readonly keysCopied: number;
  /** The highest that the sources have reported. 1.0.x neither stores nor reads them. */
  readonly closedTimestamps?: GcThresholds | undefined;
}

/** The progress of the stream from one peer. */
export interface SourceProgress {
  /** The key at which the next slice begins. */
  readonly next: Uint8Array;
  readonly isDone: boolean;
  /** The peer's data ID, if known. */
  readonly dataId?: string | undefined;
}

/** Stores progress in the database being rebuilt, so a cursor is never ahead of its data. */
export class RebuildProgress {
  readonly #directory: { readonly tables: Tables; finishRebuild(): Promise<void> };

  constructor(directory: { readonly tables: Tables; finishRebuild(): Promise<void> }) {
    this.#directory = directory;
  }

  /** The last saved state, if any. */
  read(): RebuildState | undefined {
    return readProgress(this.#directory.tables);
  }

  /** Resolves once the state is durable. */
  save({ sources, closedTimestamps, ...fields }: RebuildState): Promise<void> {
    const rows = [...sources].map(([name, { next, isDone, dataId = '' }]) => [
      name,
      formatHex(next),
      isDone,
      dataId,
    ]);
    const closed = closedTimestamps && formatHex(closedTimestamps.toBytes());
    const value = encodeText(JSON.stringify({ ...fields, sources: rows, closed }));
    return this.#directory.tables.write(metaChanges(metaKeys.rebuildProgress, value));
  }

  /** Durably marks the rebuild complete and deletes its progress. */
  finish(): Promise<void> {
    return this.#directory.finishRebuild();
  }
}

/** If the bytes cannot be read the copy starts over, which is always safe. */
function readProgress(tables: Tables): RebuildState | undefined {
  try {
    const bytes = readMeta(tables, metaKeys.rebuildProgress);
    if (bytes === undefined) return undefined;
    const { ringDigest, lastMove, keysCopied, sources, closed } = JSON.parse(
      decodeText(bytes) ?? '',
    );
    const entries = (sources as readonly [string, string, boolean, string?][]).map(
      ([name, next, isDone, dataId]) =>
        [
          name,
          {
            next: parseHex(next) ?? new Uint8Array(),
            isDone: isDone === true,
            ...(dataId && { dataId }),
          },
        ] as const,
    );
    return {
      ringDigest: String(ringDigest),
      ...(typeof lastMove === 'number' && { lastMove }),
      keysCopied: Number(keysCopied),
      sources: new Map(entries),
      ...(closed && { closedTimestamps: GcThresholds.fromBytes(Buffer.from(closed, 'hex')) }),
    };
  } catch {
    return undefined;
  }
}
