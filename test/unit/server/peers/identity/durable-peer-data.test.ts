import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { DurablePeerData } from '../../../../../src/server/peers/identity/durable-peer-data.ts';
import { MemoryTables } from '../../../../../src/server/storage/tables/memory-tables.ts';
import { StorageError } from '../../../../../src/server/storage/tables/storage-error.ts';
import type {
  StateListener,
  TableChange,
} from '../../../../../src/server/storage/tables/tables.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

/** Tables on a disk that is full until the test says otherwise. */
class FullTables extends MemoryTables {
  isFull = false;
  readonly listeners: StateListener[] = [];

  override writeNow(changes: readonly TableChange[]): void {
    if (this.isFull) throw new StorageError('NO_SPACE');
    super.writeNow(changes);
  }

  override onState(listener: StateListener): void {
    this.listeners.push(listener);
  }
}

describe('DurablePeerData', () => {
  const open = () => new FullTables({ clock: new SimulatedHost(new SimulatedTime()) });

  const known = (id: string, mark = 0n, replaced: readonly string[] = []) => ({
    id,
    mark,
    replaced,
  });

  it('deletes an entry durably, even while the disk is full', () => {
    const tables = open();
    const book = new DurablePeerData(tables);
    book.remember('b', known('b1'));
    tables.isFull = true;
    book.forget('b');
    assert.equal(book.knownOf('b'), undefined);
    tables.isFull = false;
    for (const listener of tables.listeners) listener('open', undefined);
    assert.equal(new DurablePeerData(tables).knownOf('b'), undefined);
  });

  it('preserves entries across a restart', () => {
    const tables = open();
    const book = new DurablePeerData(tables);
    assert.equal(book.knownOf('b'), undefined);
    book.remember('b', known('b1'));
    book.remember('c', known('c1'));
    book.remember('b', known('b2', 2n ** 63n, ['b0', 'b1']));
    const next = new DurablePeerData(tables);
    assert.deepEqual(next.knownOf('b'), known('b2', 2n ** 63n, ['b0', 'b1']));
    assert.deepEqual(next.knownOf('c'), known('c1'));
  });

  it('buffers updates while the disk is full and writes them once space is available', () => {
    const tables = open();
    const book = new DurablePeerData(tables);
    book.remember('b', known('b1'));
    tables.isFull = true;
    book.remember('b', known('b2'));
    assert.deepEqual(book.knownOf('b'), known('b2'));
    assert.deepEqual(new DurablePeerData(tables).knownOf('b'), known('b1'));
    tables.isFull = false;
    for (const listener of tables.listeners) listener('open', undefined);
    assert.deepEqual(new DurablePeerData(tables).knownOf('b'), known('b2'));
  });
});
