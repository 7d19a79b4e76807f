import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { entryLineOf, printGet } from '../../../../src/cli/framework/key-value-output.ts';
import { commandLineSession } from '../../../../src/cli/framework/session.ts';
import type { Explanation, ReplicaState } from '../../../../src/model/request.ts';

/** Explains a read of an absent key. @returns the lines below the table of replicas. */
function repairLines(states: readonly ReplicaState[], repairsStarted = 0): readonly string[] {
  const explanation: Explanation = {
    coordinator: 'n0',
    ringEpoch: 1,
    token: 7,
    consistency: 'ONE',
    required: 1,
    received: 1,
    replicas: states.map((state, index) => ({
      node: `n${index}`,
      state,
      isHinted: false,
      version: '',
      milliseconds: 1,
    })),
    writeBacks: 0,
    repairsStarted,
    hintsStarted: 0,
    isSuperseded: false,
  };
  const said: string[] = [];
  const session = { ...commandLineSession, say: (text: string) => void said.push(text) };
  printGet(
    session,
    '7',
    { value: undefined, version: '', writeTimeMs: undefined, expireTimeMs: undefined, explanation },
    'table',
  );
  return said.slice(said.findIndex((text) => text.startsWith('replica ')) + 1);
}

describe('the explanation of a read', () => {
  it('names the live replicas that may still be repaired', () => {
    assert.deepEqual(repairLines(['answered', 'not-asked', 'pending', 'down']), [
      'write-backs 0',
      'read repair, if enabled, checks n1, n2 after the response',
    ]);
  });

  it('counts the repairs of replicas that answered', () => {
    assert.deepEqual(repairLines(['answered', 'answered'], 1), [
      'write-backs 0, repairs started 1',
    ]);
  });
});

it('escapes line separators and bidirectional controls in a value only for a terminal', (context) => {
  const { isTTY } = process.stdout;
  context.after(() => Object.assign(process.stdout, { isTTY }));
  const text = 'a\u202eb\u2028c\u2066';
  const value = { kind: 'text', text } as const;
  const entry = { value, version: '', writeTimeMs: undefined, expireTimeMs: undefined };
  process.stdout.isTTY = true;
  assert.equal(entryLineOf('k', entry, 'raw'), 'k\ta\\u202eb\\u2028c\\u2066');
  process.stdout.isTTY = false;
  assert.equal(entryLineOf('k', entry, 'raw'), `k\t${text}`);
});
