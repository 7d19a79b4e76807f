import type { Clock } from '../../../src/runtime/clock.ts';
import { MemoryTables } from '../../../src/server/storage/tables/memory-tables.ts';
import { StorageError } from '../../../src/server/storage/tables/storage-error.ts';
import {
  scanTable,
  type TableChange,
  tableNames,
} from '../../../src/server/storage/tables/tables.ts';

/**
 * Simulated tables with flush latency and injectable I/O and disk-full errors. A power cut discards
 * unflushed data, may keep an in-flight flush, and replaces `tables` with the surviving state.
 */
export class PowerCutTables {
  readonly #clock: Clock;
  readonly #flushMs: () => number;
  #faultIn = 0;
  #flushing: readonly TableChange[] | undefined;
  #tables: MemoryTables;
  /** While true, every flush fails with NO_SPACE, including the free-space probe. */
  isFull = false;
  /** How many flushes have begun. */
  flushes = 0;

  /** @param flushMs how long each flush takes; 1 ms by default. */
  constructor(clock: Clock, flushMs: () => number = () => 1) {
    this.#clock = clock;
    this.#flushMs = flushMs;
    this.#tables = this.#open();
  }

  /** The tables since the last cut. */
  get tables(): MemoryTables {
    return this.#tables;
  }

  /** Fails the n-th flush from now with EIO; 1 is the next. */
  failFlush(nth: number): void {
    this.#faultIn = nth;
  }

  /**
   * Cuts the power. What was under way in the old tables never settles.
   *
   * @param isFlushingKept whether a transaction that is being flushed has reached the disk.
   */
  cut(isFlushingKept = false): void {
    const before = this.#tables;
    const flushing = this.#flushing ?? [];
    this.#flushing = undefined;
    this.#tables = this.#open();
    for (const table of tableNames) {
      scanTable(before, table, new Uint8Array(), ({ key, value }) => {
        this.#tables.writeNow([{ table, key, value }]);
        return true;
      });
    }
    if (isFlushingKept) this.#tables.writeNow(flushing);
  }

  #open(): MemoryTables {
    const tables: MemoryTables = new MemoryTables(
      { clock: this.#clock },
      { flush: (changes) => this.#flush(() => this.#tables === tables, changes) },
    );
    return tables;
  }

  async #flush(isPowered: () => boolean, changes: readonly TableChange[]): Promise<void> {
    if (!isPowered()) return never();
    this.flushes += 1;
    this.#faultIn -= 1;
    const isFaulty = this.#faultIn === 0;
    this.#flushing = changes;
    await new Promise<void>((resolve) => this.#clock.schedule(this.#flushMs(), resolve));
    if (!isPowered()) return never();
    this.#flushing = undefined;
    if (isFaulty) throw new Error('EIO');
    if (this.isFull) throw new StorageError('NO_SPACE');
  }
}

function never(): Promise<void> {
  return new Promise(() => undefined);
}
