import { decodeText, encodeText } from '../../../base/bytes.ts';
import { metaChanges, readMeta } from '../tables/meta-rows.ts';
import type { Tables } from '../tables/tables.ts';

/** Moments that outlive the process, by node: in milliseconds since 1970. People look at them, and little else. */
export class StoredTimestamps {
  readonly #tables: Pick<Tables, 'write'>;
  readonly #rowKey: Uint8Array;
  readonly #times: Map<string, number>;

  /** @param name of the row in the table `meta` that holds them. */
  constructor(tables: Pick<Tables, 'get' | 'write'>, name: string) {
    this.#tables = tables;
    this.#rowKey = encodeText(name);
    this.#times = read(tables, this.#rowKey);
  }

  of(node: string): number | undefined {
    return this.#times.get(node);
  }

  /** Notes a moment, or forgets it. A restart may forget what a full disk did not take. */
  set(node: string, ms: number | undefined): void {
    if (this.#times.get(node) === ms) return;
    if (ms === undefined) this.#times.delete(node);
    else this.#times.set(node, ms);
    const value = encodeText(JSON.stringify([...this.#times]));
    this.#tables.write(metaChanges(this.#rowKey, value)).catch(() => undefined);
  }
}

/** Damaged times are forgotten: they are no reason for a node not to start. */
function read(tables: Pick<Tables, 'get'>, rowKey: Uint8Array): Map<string, number> {
  try {
    const bytes = readMeta(tables, rowKey);
    return new Map(bytes && (JSON.parse(decodeText(bytes) ?? '') as [string, number][]));
  } catch {
    return new Map();
  }
}
