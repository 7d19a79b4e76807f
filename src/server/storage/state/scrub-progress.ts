import { asBuffer, encodeText } from '../../../base/bytes.ts';
import type { Tables } from '../tables/tables.ts';
import { encodeTextRow, readTextRow } from './text-row.ts';

/** How far the scrub has progressed. */
export interface ScrubPosition {
  /** The key at which the current pass continues. */
  readonly next: Uint8Array;
  /** When the last pass ended, in milliseconds since 1970. */
  readonly lastPassMs: number | undefined;
}

const rowKey = encodeText('scrub-progress');
const format = 1;

/** Persists the scrub position, best-effort. */
export class ScrubProgress {
  readonly #tables: Pick<Tables, 'get' | 'write'>;

  constructor(tables: Pick<Tables, 'get' | 'write'>) {
    this.#tables = tables;
  }

  /** Returns the start of a first pass if the row is missing or corrupt. */
  read(): ScrubPosition {
    const [lastPassMs, key] = readTextRow(this.#tables, rowKey, format) ?? [];
    return {
      next: key ? Buffer.from(key, 'hex') : new Uint8Array(),
      lastPassMs: Number(lastPassMs) || undefined,
    };
  }

  /** Ignores a full or failed disk, which is reported elsewhere. */
  write({ next, lastPassMs = 0 }: ScrubPosition): void {
    const row = encodeTextRow(rowKey, format, [lastPassMs, asBuffer(next).toString('hex')]);
    this.#tables.write([row]).catch(() => undefined);
  }
}
