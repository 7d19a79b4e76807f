import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { encodeText } from '../../../src/base/bytes.ts';
import { droppedValue, type VersionedValue } from '../../../src/model/versioned-value.ts';
import { textRecord, versionAt } from '../../unit/model/samples.ts';
import { StoredRecords } from './stored-records.ts';

const [key, otherKey] = [Uint8Array.of(1), Uint8Array.of(2)];

function conditional(number: number, text: string, requestId: string): VersionedValue {
  const origin = { madeAt: 1n, requestId, keyAbsentSince: undefined };
  return { ...textRecord({ ...versionAt(1), number }, text), origin };
}

describe('the checker of stored records', () => {
  let stored: StoredRecords;

  beforeEach(() => {
    stored = new StoredRecords();
  });

  const problemsAfter = (...records: readonly VersionedValue[]) => {
    for (const record of records) stored.add(key, record);
    return stored.problems().join('\n');
  };

  it('accepts copies of a record, also without its expired value', () => {
    const record = conditional(1, 'a', 'r');
    stored.add(otherKey, conditional(2, 'b', 'r'));
    assert.equal(problemsAfter(record, { ...record }, { ...record, value: droppedValue(5) }), '');
  });

  it('finds a request in two versions', () => {
    assert.match(problemsAfter(conditional(1, '1', 'r'), conditional(3, '3', 'r')), /stored twice/);
  });

  it('finds an increment that is stored both in its batch and alone', () => {
    assert.equal(problemsAfter(conditional(2, '1', 'r.0'), conditional(3, '2', 'r.1')), '');
    assert.match(problemsAfter(conditional(1, '2', 'r')), /stored twice/);
  });

  for (const [what, other] of Object.entries({
    values: conditional(1, `${'x'.repeat(99)}b`, 'r'),
    requests: conditional(1, `${'x'.repeat(99)}a`, 's'),
  })) {
    it(`finds two ${what} for one version`, () => {
      assert.match(
        problemsAfter(conditional(1, `${'x'.repeat(99)}a`, 'r'), other),
        /both .* stored/,
      );
    });
  }

  it('finds a denied request, even if it is stored after the denial', () => {
    stored.deny(key, { requestId: 'r' });
    assert.equal(problemsAfter(conditional(1, 'a', 's')), '');
    assert.match(problemsAfter(conditional(2, 'a', 'r')), /reported as not applied/);
  });

  it('finds a denied value under its own key only', () => {
    stored.deny(otherKey, { value: encodeText('a') });
    assert.equal(problemsAfter(textRecord(versionAt(1), 'a')), '');
    stored.deny(key, { value: encodeText('a') });
    assert.match(problemsAfter(), /reported as not applied/);
  });
});
