import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { problemsOf } from './check-history.ts';
import type { Call } from './history.ts';
import { callsOf } from './known-calls.ts';
import { cyclesIn } from './serializability.ts';

/**
 * Parses one operation per line: its client and time, and then its steps with their keys, as in
 * `t 0-9 a: put x v1; b: get y v2`. A line with several steps is a transaction.
 */
function historyOf(...lines: string[]): Call[] {
  return lines.flatMap((line) => {
    const [client, time, ...words] = line.split(' ');
    const steps = words.join(' ').split('; ');
    const transaction = { outcome: time?.endsWith('?') ? 'uncertain' : 'applied' } as const;
    return steps.flatMap((step) => {
      const [key = '', rest] = step.split(': ');
      const calls = callsOf(`${client} ${time} ${rest}`);
      return calls.map((call) => ({ ...call, key, ...(steps.length > 1 && { transaction }) }));
    });
  });
}

const setup = 's 0-1 a: put a0 v0; b: put b0 v0';

const serializable: Record<string, readonly string[]> = {
  'reads on either side of a transaction': [
    't 10-50 a: put a1 v1; b: put b1 v1',
    'r 11-20 a: get a0 v0',
    'r 21-30 b: get b1 v1',
    'r 31-40 a: get a1 v1; b: get b1 v1',
  ],
  'concurrent reads that see different sides': [
    't 10-50 a: put a1 v1; b: put b1 v1',
    'p 20-30 a: get a1 v1',
    'q 30-40 b: get b0 v0',
  ],
  'a put that overtakes a transaction on one key': [
    't 10-50 a: put a1 v1; b: put b1 v1',
    'p 20-25 a: put a2 v2',
    'r 30-60 a: get a2 v2; b: get b1 v1',
  ],
  'a weak read of half a transaction': [
    't 10-50 a: put a1 v1; b: put b1 v1',
    'r 20-25 a: get a1 v1',
    'r 30-35 b: get b0 v0 ONE',
  ],
  'an unknown transaction that never takes effect': [
    't 10-? a: put a1; b: put b1',
    'r 20-30 a: get a0 v0; b: get b0 v0',
  ],
  'an unknown transaction that takes effect late': [
    't 10-? a: put a1; b: put b1',
    'r 20-30 a: get a0 v0; b: get b0 v0',
    'r 80-90 a: get a1 v1',
  ],
};

const anomalies: Record<string, readonly string[]> = {
  'a transaction that reads half of another': [
    't 10-50 a: put a1 v1; b: put b1 v1',
    'r 20-30 a: get a1 v1; b: get b0 v0',
  ],
  'successive gets that see a transaction and then miss it': [
    't 10-50 a: put a1 v1; b: put b1 v1',
    'p 20-25 a: get a1 v1',
    'q 30-35 b: get b0 v0',
  ],
  'a write skew': ['t 10-50 a: get a0 v0; b: put b1 v1', 'u 10-50 b: get b0 v0; a: put a1 v1'],
  'transactions whose writes interleave': [
    't 10-50 a: put a1 v1; b: put b2 v2',
    'u 10-50 a: put a2 v2; b: put b1 v1',
  ],
  'a read of a later put without an earlier one': [
    'p 20-25 a: put a1 v1',
    'p 30-35 b: put b1 v1',
    'r 10-50 a: get a0 v0; b: get b1 v1',
  ],
  'a get that misses a transaction after a put has replaced its other key': [
    't 10-50 a: put a1 v1; b: put b1 v1',
    'p 20-25 a: put a2 v2',
    'r 30-35 b: get b0 v0',
  ],
  'a read of a key that a visible transaction has created': [
    't 10-50 a: put a1 v1; c: put c1 v1',
    'r 20-30 a: get a1 v1; c: get nothing',
  ],
  'half of an unknown transaction': [
    't 10-? a: put a1; b: delete',
    'r 20-25 a: get a1 v1',
    'r 30-35 b: get b0 v0',
  ],
  'a write skew with an unknown transaction': [
    't 10-? a: get a0 if=v0; b: put b1',
    'u 10-50 b: get b0 v0; a: put a1 v1',
    'r 60-70 b: get b1 v1',
  ],
};

describe('the serializability checker', () => {
  for (const [name, lines] of Object.entries(serializable))
    it(`accepts ${name}`, () => assert.deepEqual(problemsOf(historyOf(setup, ...lines)), []));

  for (const [name, lines] of Object.entries(anomalies)) {
    it(`finds ${name}, although each key is linearizable`, () => {
      const problems = problemsOf(historyOf(setup, ...lines));
      assert.equal(problems.length, 1, problems.join('\n'));
      assert.match(problems[0] ?? '', /^not strictly serializable/);
    });
  }

  it('reports only the operations of the cycle', () => {
    const lines = anomalies['a transaction that reads half of another'] ?? [];
    const [problem = ''] = cyclesIn(historyOf(setup, ...lines, 'z 60-70 a: get a1 v1'));
    const clients = [...problem.matchAll(/key \w: (\w)/g)].map(([, client]) => client);
    assert.deepEqual(clients.toSorted(), ['r', 'r', 't', 't']);
  });

  it('checks a long history', () => {
    const lines = Array.from({ length: 5_000 }, (_, index) => {
      const version = `v${String(index).padStart(5, '0')}`;
      return `t ${2 * index}-${2 * index + 1} a: put x ${version}; b: put x ${version}`;
    });
    assert.deepEqual(cyclesIn(historyOf(...lines)), []);
  });
});
