import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { formatVersion } from '../../../src/model/version.ts';
import { versionAt } from '../../unit/model/samples.ts';
import type { Call } from './history.ts';
import { mismatchesIn } from './mixed-key.ts';

/** A version in the chain of one put, which has number 0. */
function at(number: number, laterCount?: number): string {
  const batched = laterCount !== undefined && { laterCount };
  return formatVersion({ ...versionAt(1), ...(number > 0 && { number }), ...batched });
}

function call(
  kind: Call['kind'],
  text: string | undefined,
  version: string,
  more: Partial<Call> = {},
): Call {
  const times = { startMs: 0, endMs: 1 };
  return {
    client: 'c',
    key: 'k',
    kind,
    level: 'QUORUM',
    outcome: 'ok',
    text,
    version,
    ...times,
    ...more,
  };
}

/** @param chain the stored values, beginning with that of the put. */
function problemsOf(chain: readonly (string | undefined)[], ...calls: readonly Call[]): string {
  const records = chain.map((content, number) => {
    const requestId = number > 0 ? `r${number}` : undefined;
    return [at(number), { version: at(number), requestId, content }] as const;
  });
  return mismatchesIn(calls, new Map(records)).join('\n');
}

const uncertain = { outcome: 'uncertain' } as const;
const replacing = (number: number) => ({ expectedVersion: at(number), replaced: { text: '5' } });
const creating = { replaced: { text: undefined } };

describe('the checker of a key with mixed writes', () => {
  it('accepts a batch, a conditional delete, an increment from zero and a compare-and-set', () => {
    const calls = [
      call('put', '5', at(0)),
      call('add', '6', at(1, 1)),
      call('add', '7', at(1)),
      call('delete', undefined, at(2), replacing(1)),
      call('add', '1', at(3)),
      call('put', '40', '', { ...replacing(3), ...uncertain }),
      call('get', '40', at(4)),
    ];
    assert.equal(problemsOf(['5', '7', undefined, '1', '40'], ...calls), '');
  });

  it('lets only an uncertain increment explain a step that was not acknowledged', () => {
    const chain = ['5', '6', '7'];
    const acknowledged = call('add', '7', at(2));
    const other = (outcome: Call['outcome']) => call('add', undefined, '', { outcome });
    assert.equal(problemsOf(chain, acknowledged, other('uncertain')), '');
    assert.match(problemsOf(chain, acknowledged, other('failed')), /1 stored increments/);
  });

  it('finds a lost increment', () => {
    assert.match(
      problemsOf(['5', '6'], call('add', '6', at(1, 1)), call('add', '6', at(1))),
      /changes 5 to 6/,
    );
    assert.match(problemsOf(['5', '5'], call('add', '5', at(1))), /changes 5 to 5/);
  });

  it('finds a result that is not stored', () => {
    assert.match(problemsOf(['5'], call('get', '6', at(0))), /5 is stored/);
    assert.match(problemsOf(['5'], call('get', '6', at(1))), /no replica has stored/);
  });

  it('finds a misjudged condition', () => {
    assert.match(problemsOf(['5'], call('get', '5', at(0), replacing(0))), /condition held/);
    assert.match(problemsOf(['5', '9'], call('put', '9', at(1), replacing(3))), /did not hold/);
    assert.match(problemsOf(['5', '9'], call('put', '9', at(1), creating)), /key existed/);
  });
});
