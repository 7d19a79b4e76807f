import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorumTally } from '../../../../src/server/protocol/quorum-tally.ts';
import { fc } from '../../../support/fast-check.ts';

const nodes = ['a', 'b', 'c', 'd', 'e'];

describe('QuorumTally', () => {
  it('is pending until enough nodes have succeeded', () => {
    const tally = new QuorumTally([{ nodes, required: 2 }], nodes.slice(0, 3));
    assert.equal(tally.outcome(), 'pending');
    tally.succeed('a');
    assert.equal(tally.outcome(), 'pending');
    tally.succeed('b');
    assert.equal(tally.outcome(), 'reached');
  });

  it('is unreachable as soon as too few candidates remain', () => {
    const tally = new QuorumTally([{ nodes, required: 2 }], nodes.slice(0, 3));
    tally.fail('a');
    assert.equal(tally.outcome(), 'pending');
    tally.fail('b');
    assert.equal(tally.outcome(), 'unreachable');
  });

  it('is unreachable from the start with fewer candidates than required', () => {
    assert.equal(
      new QuorumTally([{ nodes, required: 3 }], nodes.slice(0, 2)).outcome(),
      'unreachable',
    );
  });

  it('requires every quorum, and counts a node in each one that contains it', () => {
    const quorums = [
      { nodes: ['a', 'b', 'c'], required: 2 },
      { nodes: ['c', 'd', 'e'], required: 2 },
    ];
    const tally = new QuorumTally(quorums, nodes);
    for (const node of ['a', 'b', 'c']) tally.succeed(node);
    assert.equal(tally.outcome(), 'pending');
    tally.fail('e');
    assert.equal(tally.outcome(), 'pending');
    tally.succeed('d');
    assert.equal(tally.outcome(), 'reached');
    const other = new QuorumTally(quorums, nodes);
    for (const node of ['d', 'e']) other.fail(node);
    assert.equal(other.outcome(), 'unreachable');
  });

  it('counts only the first reply of each node, in any order', async () => {
    const answers = fc.array(fc.tuple(fc.constantFrom(...nodes), fc.boolean()), {
      maxLength: 30,
    });
    await fc.assert(
      fc.property(answers, fc.integer({ min: 1, max: 6 }), (said, required) => {
        const tally = new QuorumTally([{ nodes, required }], nodes);
        const first = new Map<string, boolean>();
        for (const [node, isSuccess] of said) {
          if (isSuccess) tally.succeed(node);
          else tally.fail(node);
          if (!first.has(node)) first.set(node, isSuccess);
          const successes = [...first.values()].filter(Boolean).length;
          const failures = first.size - successes;
          assert.equal(tally.received, successes);
          assert.equal(tally.failed, failures);
          assert.equal(tally.hasFailed(node), first.get(node) === false);
          const isPossible = 5 - failures >= required;
          const rest = isPossible ? 'pending' : 'unreachable';
          assert.equal(tally.outcome(), successes >= required ? 'reached' : rest);
        }
      }),
    );
  });
});
