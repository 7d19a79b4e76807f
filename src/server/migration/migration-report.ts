import { formatKey } from '../../config/key-spelling.ts';
import type { MigratedRecord } from './migrated-records.ts';

interface KeyChange {
  readonly from: string;
  readonly to: readonly string[];
}

/** What a migration did with the live values. Keys are spelled as on the command line. */
export class MigrationReport {
  values = 0;
  /** Keys that ended in a number byte. */
  readonly renamed: KeyChange[] = [];
  /** Text keys whose name went to a number key. */
  readonly collisions: KeyChange[] = [];

  add({ legacyKey, keys, isLive, isDisplaced }: MigratedRecord): void {
    if (!isLive) return;
    this.values++;
    if (keys.every((key) => Buffer.compare(key, legacyKey) === 0)) return;
    const change = { from: formatKey(legacyKey), to: keys.map(formatKey) };
    (isDisplaced ? this.collisions : this.renamed).push(change);
  }

  toJSON(): Readonly<Record<string, unknown>> {
    const encode = (change: KeyChange) => ({ from: change.from, to: change.to });
    return {
      values: this.values,
      renamed: this.renamed.map(encode),
      collisions: this.collisions.map(encode),
    };
  }
}
