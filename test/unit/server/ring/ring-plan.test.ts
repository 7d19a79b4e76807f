import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { requiredAcks } from '../../../../src/model/consistency-level.ts';
import { Ring } from '../../../../src/model/ring.ts';
import { balancedOwners } from '../../../../src/server/ring/even-ring.ts';
import { nextEpoch } from '../../../../src/server/ring/ring-change.ts';
import { withNode } from '../../../../src/server/ring/ring-nodes.ts';
import {
  planBalance,
  planJoin,
  planLeave,
  planMove,
  planReplace,
} from '../../../../src/server/ring/ring-plan.ts';
import { ringOf } from '../../../support/cluster/node-context.ts';
import { fc } from '../../../support/fast-check.ts';

const ring = ringOf('a', 'b', 'c', 'd');

describe('a plan to move tokens', () => {
  it('reports the tokens that each node will own and stream', () => {
    const { command, owners, shares } = planMove(ring, { first: 32, last: 99, node: 'd' });
    assert.equal(command, 'move 32-99 d');
    assert.deepEqual([owners[31], owners[32], owners[99], owners[100]], ['a', 'd', 'd', 'b']);
    assert.deepEqual(
      shares.map(({ node, tokensOwned, tokensOwnedAfter, tokensCopied }) => [
        node,
        tokensOwned,
        tokensOwnedAfter,
        tokensCopied,
      ]),
      [
        ['a', 64, 32, 0],
        ['b', 64, 28, 0],
        ['c', 64, 64, 0],
        ['d', 64, 132, 64],
      ],
    );
  });

  it('has an id determined by the command and the ring', () => {
    const wish = { first: 7, last: 7, node: 'd' };
    const { id } = planMove(ring, wish);
    assert.match(id, /^[0-9a-f]{8}$/);
    assert.equal(planMove(ring, wish).id, id);
    assert.notEqual(planMove(ring, { ...wish, last: 8 }).id, id);
    assert.notEqual(planMove(nextEpoch(ring, {}), wish).id, id);
  });

  it('is rejected for unknown nodes, invalid tokens and no-ops', () => {
    const refused = (wish: Parameters<typeof planMove>[1], message: RegExp) =>
      assert.throws(() => planMove(ring, wish), { code: 'INVALID_ARGUMENT', message });
    refused({ first: 0, last: 9, node: 'x' }, /no node "x": use one of a, b, c, d/);
    refused({ first: 9, last: 8, node: 'd' }, /tokens are 0 to 255/);
    refused({ first: 0, last: 256, node: 'd' }, /tokens are 0 to 255/);
    refused({ first: 0, last: 9, node: 'a' }, /already owns tokens 0-9/);
    refused({ first: 0, last: 63, node: 'd' }, /a would own no tokens/);
  });
});

describe('a join plan', () => {
  const wide = withNode(ring, { name: 'e', host: 'e', port: 1 });

  it('gives the node an equal share, and no other node streams', () => {
    const { command, shares } = planJoin(wide, 'e');
    assert.equal(command, 'join e');
    assert.deepEqual(
      shares.map(({ node, tokensOwnedAfter, tokensCopied }) => [
        node,
        tokensOwnedAfter,
        tokensCopied,
      ]),
      [
        ['e', 51, 153],
        ['a', 51, 0],
        ['b', 51, 0],
        ['c', 51, 0],
        ['d', 52, 0],
      ],
    );
  });

  it('can give the node exactly the tokens of the node it replaces', () => {
    const { leaver, owners, shares } = planReplace(wide, 'b', 'e');
    assert.equal(leaver, 'b');
    assert.ok(
      owners.every((owner, token) => owner === (wide.owners[token] ?? '').replace('b', 'e')),
    );
    const copied = shares.filter(({ tokensCopied }) => tokensCopied > 0);
    assert.deepEqual(copied, [
      { node: 'e', tokensOwned: 0, tokensOwnedAfter: 64, tokensCopied: 192 },
    ]);
  });

  it('is rejected for an unknown node or one that owns tokens', () => {
    assert.throws(() => planJoin(ring, 'e'), {
      message: /start it first, with quorate replica e --join/,
    });
    assert.throws(() => planJoin(wide, 'a'), { message: /a already owns 64 tokens/ });
    assert.throws(() => planReplace(wide, 'x', 'e'), { message: /no node "x"/ });
  });
});

describe('a decommission plan', () => {
  it("distributes the node's tokens evenly and moves no others", () => {
    const { command, leaver, owners, shares } = planLeave(ring, 'c');
    assert.deepEqual([command, leaver], ['leave c', 'c']);
    assert.deepEqual(
      shares.map(({ tokensOwnedAfter }) => tokensOwnedAfter).sort(),
      [0, 85, 85, 86],
    );
    const isKept = ring.owners.every((owner, token) => owner === 'c' || owner === owners[token]);
    assert.ok(isKept);
  });

  it('copies each token only once in a balanced ring', () => {
    const five = ringOf('a', 'b', 'c', 'd', 'e');
    const held = five.tokensHeld('d').tokens().length;
    const copied = planLeave(five, 'd').shares.map(({ tokensCopied }) => tokensCopied);
    assert.equal(
      copied.reduce((total, tokens) => total + tokens, 0),
      held,
    );
  });

  it('is refused for the last node', () => {
    assert.throws(() => planLeave(ringOf('a'), 'a'), { message: /a is the only node/ });
    assert.throws(() => planLeave(ring, 'x'), { message: /no node "x"/ });
  });

  it('makes every majority of the new replicas intersect every majority of the old', () => {
    // The remaining replicas therefore need not stream when the lists shrink.
    for (let replicas = 2; replicas <= 9; replicas++) {
      const [old, next] = [replicas, replicas - 1].map((count) => requiredAcks('QUORUM', count));
      assert.ok((old ?? 0) + (next ?? 0) > replicas);
    }
  });
});

describe('a plan that balances the ring', () => {
  const countsOf = (owners: readonly string[]) =>
    ['a', 'b', 'c', 'd'].map((node) => owners.filter((owner) => owner === node).length);

  const ringWith = (owners: readonly string[]) => {
    const { epoch, partitioner, replicationFactor } = ring;
    return new Ring({ epoch, partitioner, replicationFactor, owners });
  };

  it('reverses an earlier move', () => {
    const { owners } = planMove(ring, { first: 32, last: 99, node: 'd' });
    const moved = ringWith(owners);
    assert.deepEqual(planBalance(moved, []).owners, ring.owners);
    assert.throws(() => planBalance(ring, []), { message: /already evenly distributed/ });
  });

  it('balances by load given enough data, and is reproducible from its id', () => {
    const loads = ring.owners.map((_, token) => {
      return { keys: 100, bytes: 10_000, calls: token < 30 ? 5_000 : 100 };
    });
    const plan = planBalance(ring, loads);
    assert.match(plan.id, /^[0-9a-f]{8}-([0-9a-f]{6})+$/);
    const parts = plan.shares.map(({ load, loadAfter }) => [load?.part, loadAfter?.part]);
    const [before = 0, after = 0] = [0, 1].map((at) =>
      Math.max(...parts.map((all) => all[at] ?? 0)),
    );
    assert.ok(before > 0.275 && after <= 0.275, `${before} ${after}`);
    // Loads have changed since, and another node may be asked.
    assert.deepEqual(planBalance(ring, [], plan.id).owners, plan.owners);
    assert.equal(planBalance(ring, [], plan.id).id, plan.id);
    const { id } = planBalance(nextEpoch(ring, {}), [], plan.id);
    assert.notEqual(id, plan.id, 'a plan for an older ring');
    const flat = loads.map((load) => ({ ...load, calls: 100 }));
    assert.throws(() => planBalance(ring, flat), {
      message: /no move would significantly improve/,
    });
  });

  it('moves only surplus tokens', async () => {
    const arbitraryOwners = fc
      .array(fc.constantFrom('a', 'b', 'c', 'd'), { minLength: 256, maxLength: 256 })
      .map((owners) => ['a', 'b', 'c', 'd', ...owners.slice(4)]);
    await fc.assert(
      fc.property(arbitraryOwners, (owners) => {
        const uneven = ringWith(owners);
        const even = balancedOwners(uneven);
        const tooMany = countsOf(owners).map((tokens) => Math.max(0, tokens - 64));
        const moved = even.filter((owner, token) => owner !== owners[token]).length;
        assert.deepEqual(countsOf(even), [64, 64, 64, 64]);
        assert.equal(
          moved,
          tooMany.reduce((sum, tokens) => sum + tokens, 0),
        );
      }),
      { numRuns: 30 },
    );
  });
});
