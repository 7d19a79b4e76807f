import { asBuffer, encodeText } from '../../../base/bytes.ts';
import { checksum } from '../tables/checksum.ts';
import type { Tables } from '../tables/tables.ts';

/** How far the scrub has progressed. */
export interface ScrubPosition {
  /** The key at which the current pass continues. */
  readonly next: Uint8Array;
  /** When the last pass ended, in milliseconds since 1970. */
  readonly lastPassMs: number | undefined;
}

const rowKey = encodeText('scrub-progress');
const checksumBytes = 4;
const format = 1;

/**
 * Persists the scrub position, best-effort. The row is a CRC-32C and then the text
 * `FORMAT LAST_PASS_MS HEX_KEY`. Releases up to 0.3.0 ignore it.
 */
export class ScrubProgress {
  readonly #tables: Pick<Tables, 'get' | 'write'>;

  constructor(tables: Pick<Tables, 'get' | 'write'>) {
    this.#tables = tables;
  }

  /** Returns the start of a first pass if the row is missing or corrupt. */
  read(): ScrubPosition {
    const row = asBuffer(this.#tables.get('meta', rowKey) ?? new Uint8Array());
    const text = row.subarray(checksumBytes);
    const [rowFormat, lastPassMs, key = ''] = text.toString().split(' ');
    if (Number(rowFormat) !== format || row.readUInt32BE() !== checksum(text))
      return { next: new Uint8Array(), lastPassMs: undefined };
    return { next: Buffer.from(key, 'hex'), lastPassMs: Number(lastPassMs) || undefined };
  }

  /** Ignores a full or failed disk, which is reported elsewhere. */
  write({ next, lastPassMs = 0 }: ScrubPosition): void {
    const text = Buffer.from(`${format} ${lastPassMs} ${asBuffer(next).toString('hex')}`);
    const value = Buffer.concat([Buffer.alloc(checksumBytes), text]);
    value.writeUInt32BE(checksum(text));
    this.#tables.write([{ table: 'meta', key: rowKey, value }]).catch(() => undefined);
  }
}
