import type { Database, RootDatabase } from 'lmdb';
import { asBuffer, decodeText, encodeText } from '../../../base/bytes.ts';
import type { Ring } from '../../../model/ring.ts';
import { ringOfOrigin } from '../../../model/ring-origin.ts';
import { GcThresholds, noThresholds, thresholdsBytes } from '../../protocol/gc-thresholds.ts';
import { checksum } from '../tables/checksum.ts';
import { lmdb } from '../tables/lmdb-library.ts';

type LegacyTable = 'data' | 'damaged' | 'hints' | 'meta';

const encodings = { keyEncoding: 'binary', encoding: 'binary' } as const;

/**
 * Read-only access to the database of data format 1. LmdbTables cannot serve here, because opening
 * it adds tables to the file. Probe the file first: LMDB crashes on some kinds of corruption.
 */
export class LegacyDatabase {
  readonly #root: RootDatabase<Buffer, Uint8Array>;
  readonly #tables: Readonly<Record<LegacyTable, Database<Buffer, Uint8Array>>>;

  constructor(path: string) {
    this.#root = lmdb.open({ path, ...encodings, noSubdir: true, readOnly: true });
    const table = (name: LegacyTable) => this.#root.openDB({ name, ...encodings });
    this.#tables = {
      data: table('data'),
      damaged: table('damaged'),
      hints: table('hints'),
      meta: table('meta'),
    };
  }

  get(table: LegacyTable, key: Uint8Array): Uint8Array | undefined {
    return this.#tables[table].getBinary(asBuffer(key));
  }

  keys(table: LegacyTable): Iterable<Uint8Array> {
    // Without a start key, the library may skip keys that begin with a low byte.
    return this.#tables[table].getKeys({ start: Buffer.alloc(1) });
  }

  count(table: LegacyTable): number {
    const stats: { readonly entryCount?: number } = this.#tables[table].getStats();
    return stats.entryCount ?? 0;
  }

  get ring(): Ring | undefined {
    return ringOfOrigin(this.#metaText('ring') ?? '');
  }

  get isRebuilding(): boolean {
    return this.#metaText('rebuilding') !== undefined;
  }

  /** Whether this data replaced a lost disk. */
  get isRebuilt(): boolean {
    return JSON.parse(this.#metaText('identity') ?? '{}')['isRebuilt'] === true;
  }

  /** The data id that this node last saw on a peer. Ids sort by creation time. */
  peerDataId(node: string): string | undefined {
    return this.#metaText(`peer/${node}`) || undefined;
  }

  /** The GC threshold of each token; `undefined` if the row is corrupt. */
  get gcThresholds(): GcThresholds | undefined {
    const row = this.get('meta', encodeText('floors'));
    if (row === undefined) return noThresholds;
    const clocks = row.subarray(4);
    const isIntact =
      clocks.length === 2 * thresholdsBytes && asBuffer(row).readUInt32BE(0) === checksum(clocks);
    return isIntact ? GcThresholds.fromBytes(clocks.subarray(0, thresholdsBytes)) : undefined;
  }

  close(): Promise<void> {
    return this.#root.close();
  }

  #metaText(name: string): string | undefined {
    const row = this.get('meta', encodeText(name));
    return row && decodeText(row);
  }
}
