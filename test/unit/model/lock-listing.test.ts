import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  formatWaiters,
  holderLabel,
  type LockKind,
  LockListing,
} from '../../../src/model/lock-listing.ts';

const held = { holder: 'db1:7:id' };
const queueOf = (...clients: string[]) => ({
  tickets: clients.map((client, number) => ({ client, number, label: 'extra' })),
  stalledMs: 0,
});

/** Lists as a node does. Returns one `name state waiters` line per row, and `…` if truncated. */
function list(
  values: Record<string, unknown>,
  { kind = 'lock' as LockKind, prefix = '', rowsMax = 10, isAbandoned = false } = {},
): readonly string[] {
  const listing = new LockListing(kind, prefix, rowsMax);
  const keys = Object.keys(values).filter((key) => key.startsWith(textOf(listing.keyPrefix)));
  for (const key of keys.sort().slice(0, listing.keysMax)) {
    listing.add({ key, json: values[key], expireTimeMs: undefined });
  }
  const { rows, isTruncated } = listing.finish(isAbandoned);
  const lines = rows.map((row) => `${textOf(row.name)} ${row.state} ${formatWaiters(row)}`);
  return isTruncated ? [...lines, '…'] : lines;
}

const textOf = (bytes: Uint8Array) => Buffer.from(bytes).toString();

describe('LockListing', () => {
  it('joins locks with their queues and orders rows by name', () => {
    const rows = list({
      'lock:a': held,
      'lock:a b': held,
      'lock:a#quorate-waiters': queueOf('x', 'y'),
      'lock:b c': held,
      'lock:b#quorate-waiters': queueOf('x'),
      'lock:c#quorate-waiters': queueOf(),
    });
    assert.deepEqual(rows, ['a held 2', 'a b held 0', 'b free 1', 'b c held 0']);
  });

  it('reports no waiters and no queues for elections', () => {
    const values = { 'lead:a': held, 'lead:a#quorate-waiters': queueOf('x') };
    const rows = list(values, { kind: 'election' });
    assert.deepEqual(rows, ['a held unknown', 'a#quorate-waiters foreign unknown']);
  });

  it('lists every value that is neither a lock nor a queue as foreign', () => {
    for (const value of [undefined, null, 7, 'text', [], { holder: 7 }, { tickets: [null] }]) {
      const rows = list({ 'lock:a': value, 'lock:a#quorate-waiters': value });
      assert.deepEqual(rows, ['a foreign 0', 'a#quorate-waiters foreign 0']);
    }
  });

  it('marks the count as a lower bound only if one client has used all its tickets', () => {
    const rows = list({
      'lock:a#quorate-waiters': queueOf(...Array(64).fill('x'), 'y'),
      'lock:b#quorate-waiters': queueOf(...Array(63).fill('x'), 'y'),
    });
    assert.deepEqual(rows, ['a free 65+', 'b free 64']);
  });

  it('does not report a held lock as free when the prefix matches only its queue', () => {
    const values = { 'lock:a': held, 'lock:a#quorate-waiters': queueOf('x') };
    assert.deepEqual(list(values, { prefix: 'a#' }), []);
    assert.deepEqual(list(values, { prefix: 'a' }), ['a held 1']);
  });

  it('is truncated only if there are more rows than the limit', () => {
    const values = { 'lock:a': held, 'lock:a#quorate-waiters': queueOf('x') };
    assert.deepEqual(list(values, { rowsMax: 1 }), ['a held 1']);
    assert.deepEqual(list({ ...values, 'lock:b': held }, { rowsMax: 1 }), ['a held 1', '…']);
    assert.deepEqual(list({ 'lock:a': held, 'lock:b': held }, { rowsMax: 1 }), ['a held 0', '…']);
  });

  it('reports unknown waiters if the list ends before the queue', () => {
    const values = { 'lock:a': held, 'lock:a 1': held, 'lock:a 2': held };
    assert.deepEqual(list(values, { rowsMax: 1 }), ['a held unknown', '…']);
    assert.deepEqual(list({ 'lock:a': held }, { isAbandoned: true }), ['a held unknown', '…']);
  });
});

describe('holderLabel', () => {
  it('removes the ID unless nothing else remains', () => {
    assert.deepEqual(['db1:7:id', ':id', 'id'].map(holderLabel), ['db1:7', ':id', 'id']);
  });
});

it('leaves a name prefix of any length to the check of the node', () => {
  assert.equal(new LockListing('lock', 'x'.repeat(500_000), 1).keyPrefix.length, 500_005);
});
