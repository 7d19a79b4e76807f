import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { brokenLedgerIn, type LedgerChange, type LedgerView } from './ledger.ts';

const changes: readonly LedgerChange[] = [
  { id: 'a', outcome: 'ok', startMs: 0, endMs: 10 },
  { id: 'b', outcome: 'uncertain', startMs: 0, endMs: 10 },
  { id: 'c', outcome: 'failed', startMs: 0, endMs: 10 },
  { id: 'd', outcome: 'ok', startMs: 90, endMs: 100 },
];

function view(startMs: number, ids: string): LedgerView {
  return { startMs, endMs: startMs + 5, ids: [...ids] };
}

const cases: readonly (readonly [string, readonly LedgerView[], readonly string[]])[] = [
  ['accepts an uncertain change that applies late', [view(20, 'a'), view(30, 'ab')], []],
  ['accepts a read that overlaps a change', [view(10, '')], []],
  ['rejects a doubled change', [view(20, 'abb')], ['b took effect twice']],
  ['rejects a denied change', [view(20, 'ac')], ['c was reported as not applied, but was']],
  ['rejects a change before its request', [view(20, 'ad')], ['d was never requested']],
  ['rejects the loss of an acknowledged change', [view(20, 'b')], ['a was applied, but is lost']],
  [
    'rejects the loss of an observed change',
    [view(20, 'ab'), view(30, 'a')],
    ['b was applied, but is lost'],
  ],
  [
    'rejects concurrent reads of diverging values',
    [view(1, 'a'), view(2, 'b')],
    ['a is missing from a value with other changes'],
  ],
];

describe('the ledger checker', () => {
  for (const [name, views, problems] of cases) {
    it(name, () => assert.deepEqual(brokenLedgerIn(changes, views), problems));
  }
});
