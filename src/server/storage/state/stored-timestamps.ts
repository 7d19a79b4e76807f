import { decodeText, encodeText } from '../../../base/bytes.ts';
import { metaChanges, readMeta } from '../tables/meta-rows.ts';
import type { Tables } from '../tables/tables.ts';

/**
 * Per-node timestamps in Unix milliseconds, persisted best-effort and mainly used in status
 * reports.
 */
export class StoredTimestamps {
  readonly #tables: Pick<Tables, 'write'>;
  readonly #rowKey: Uint8Array;
  readonly #times: Map<string, number>;

  /** @param name key of the `meta` row. */
  constructor(tables: Pick<Tables, 'get' | 'write'>, name: string) {
    this.#tables = tables;
    this.#rowKey = encodeText(name);
    this.#times = read(tables, this.#rowKey);
  }

  of(node: string): number | undefined {
    return this.#times.get(node);
  }

  /** Sets or clears a timestamp. On a full disk the change may not survive a restart. */
  set(node: string, ms: number | undefined): void {
    if (this.#times.get(node) === ms) return;
    if (ms === undefined) this.#times.delete(node);
    else this.#times.set(node, ms);
    const value = encodeText(JSON.stringify([...this.#times]));
    this.#tables.write(metaChanges(this.#rowKey, value)).catch(() => undefined);
  }
}

/** Ignores a corrupt row: losing these timestamps must not prevent startup. */
function read(tables: Pick<Tables, 'get'>, rowKey: Uint8Array): Map<string, number> {
  try {
    const bytes = readMeta(tables, rowKey);
    return new Map(bytes && (JSON.parse(decodeText(bytes) ?? '') as [string, number][]));
  } catch {
    return new Map();
  }
}
