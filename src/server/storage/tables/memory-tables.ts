import { assert } from '../../../base/assert.ts';
import { bytesToMapKey } from '../../../base/bytes.ts';
import type { KeyRange } from '../../../model/key-range.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { GroupCommit } from './group-commit.ts';
import { emptySortedMap, entriesWithin, type SortedMap } from './sorted-map.ts';
import {
  checkChanges,
  collectKeys,
  type StateListener,
  type TableChange,
  type TableName,
  type Tables,
  type TablesState,
  tableNames,
} from './tables.ts';

/** Lets tests and the simulator control flush latency, failures and restarts. */
export interface MemoryTablesOptions {
  /** Simulates a disk flush. By default a flush succeeds immediately. */
  readonly flush?: (changes: readonly TableChange[]) => Promise<void>;
  /** Closed tables whose contents to take over, which simulates reopening a disk. */
  readonly from?: MemoryTables;
}

type Maps = ReadonlyMap<TableName, SortedMap<Uint8Array>>;

/** In-memory {@link Tables} for diskless nodes, tests and the simulator. */
export class MemoryTables implements Tables {
  readonly #maps: Maps;
  readonly #commits: GroupCommit;

  constructor(components: { readonly clock: Clock }, options: MemoryTablesOptions = {}) {
    this.#maps = options.from === undefined ? emptyMaps() : options.from.#maps;
    const flush = options.flush ?? (() => Promise.resolve());
    this.#commits = new GroupCommit(components, {
      commit: async (changes) => {
        // Copy the changes: as on a real disk, mutating them during the flush has no effect.
        const copies = changes.map((change) => ({ ...change }));
        await flush(copies);
        this.#apply(copies);
      },
      probe: () => flush([]),
    });
  }

  get state(): TablesState {
    return this.#commits.state;
  }

  onState(listener: StateListener): void {
    this.#commits.onState(listener);
  }

  get(table: TableName, key: Uint8Array): Uint8Array | undefined {
    const value = this.view(table, key);
    return value === undefined ? undefined : new Uint8Array(value);
  }

  view(table: TableName, key: Uint8Array): Uint8Array | undefined {
    return this.#map(table).get(bytesToMapKey(key));
  }

  visit(
    table: TableName,
    range: KeyRange,
    isReverse: boolean,
    visit: (key: Uint8Array, value: Uint8Array) => boolean,
  ): void {
    for (const [key, value] of entriesWithin(this.#map(table), range, isReverse)) {
      if (!visit(key, value)) break;
    }
  }

  keys(table: TableName, range: KeyRange, limit: number, isReverse = false): readonly Uint8Array[] {
    return collectKeys(this, table, { range, limit, isReverse });
  }

  count(table: TableName): number {
    return this.#map(table).size;
  }

  write(changes: readonly TableChange[], onBegin?: () => void, mayLinger?: boolean): Promise<void> {
    checkChanges(changes);
    return this.#commits.write(changes, onBegin, mayLinger);
  }

  writeNow(changes: readonly TableChange[]): void {
    checkChanges(changes);
    this.#commits.check();
    this.#apply(changes);
  }

  close(): Promise<void> {
    return this.#commits.close();
  }

  #apply(changes: readonly TableChange[]): void {
    for (const { table, key, value } of changes) {
      const map = this.#map(table);
      if (value === undefined) map.delete(bytesToMapKey(key));
      else map.set(bytesToMapKey(key), new Uint8Array(value));
    }
  }

  #map(table: TableName) {
    const map = this.#maps.get(table);
    assert(map !== undefined, 'every table has its map');
    return map;
  }
}

function emptyMaps(): Maps {
  return new Map(tableNames.map((name) => [name, emptySortedMap()]));
}
