import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Call } from '../simulation/checkers/history.ts';
import { AcknowledgedWrites, type KeyState, omissionsIn } from './acknowledged-writes.ts';

function put(version: string, changes: Partial<Call> = {}): Call {
  const call = { client: 'a', key: 'k', kind: 'put', level: 'QUORUM', outcome: 'ok' } as const;
  return { ...call, startMs: 0, endMs: 1, text: `value ${version}`, version, ...changes };
}

describe('the check of an export', () => {
  const omissions = (calls: readonly Call[], exported?: KeyState) =>
    omissionsIn(new Map(exported && [['k', exported]]), new AcknowledgedWrites([calls]).now());

  it('accepts the newest acknowledged write or a later one', () => {
    assert.deepEqual(omissions([put('2'), put('1')], put('2')), []);
    assert.deepEqual(omissions([put('2')], put('3')), []);
  });

  it('reports a missing key, an older version and another value', () => {
    assert.deepEqual(omissions([put('1')]), ['key k: value 1 at 1 is missing']);
    assert.equal(omissions([put('2'), put('1')], put('1')).length, 1);
    assert.equal(omissions([put('1')], put('1', { text: undefined })).length, 1);
  });

  it('does not require uncertain writes or writes at ONE', () => {
    assert.deepEqual(
      omissions([put('1', { outcome: 'uncertain' }), put('2', { level: 'ONE' })]),
      [],
    );
  });

  it('requires a write that finished before an exported put began', () => {
    const seat = put('1', { key: 'seat', startMs: 0, endMs: 2 });
    const implied = (startMs: number, exportedVersion: string) => {
      const writes = new AcknowledgedWrites([[seat, put('3', { startMs, endMs: 4 })]]);
      return [...writes.impliedBy(new Map([['k', put(exportedVersion)]])).keys()];
    };
    assert.deepEqual([implied(3, '3'), implied(1, '3'), implied(3, '2')], [['seat'], [], []]);
  });

  it('requires a write only of exports that begin after it', () => {
    const calls = [put('1')];
    const writes = new AcknowledgedWrites([calls]);
    const before = writes.now();
    calls.push(put('2'));
    assert.deepEqual([writes.now().get('k')?.version, before.get('k')?.version], ['2', '1']);
  });
});
