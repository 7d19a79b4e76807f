import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { tokenCount } from '../../../../src/model/partitioner.ts';
import { preferenceLists } from '../../../../src/model/placement.ts';
import { evenOwners, Ring, type RingChange } from '../../../../src/model/ring.ts';
import {
  abortChange,
  advanceChange,
  beginChange,
  isRollback,
} from '../../../../src/server/ring/ring-change.ts';
import { formatRing, parseRing } from '../../../../src/server/ring/ring-text.ts';
import { ringOf } from '../../../support/cluster/node-context.ts';
import { fc } from '../../../support/fast-check.ts';

const names = ['a', 'b', 'c', 'd', 'e'];

function changeTo(owners: readonly string[]): RingChange {
  return { id: 'id', command: 'move', owners, isPaused: false, without: [] };
}

const arbitraryOwners = fc
  .array(fc.constantFrom(...names), { minLength: 4, maxLength: 16 })
  .map((owners) => Array.from({ length: tokenCount }, (_, token) => owners[token % owners.length]))
  .map((owners) => owners.map((owner) => owner ?? 'a'));

/** The transitions allowed for a token between two epochs. */
function checkStep(before: Ring, after: Ring): void {
  assert.equal(after.epoch, before.epoch + 1);
  for (let token = 0; token < tokenCount; token++) {
    const [was, is] = [before.placeOf(token), after.placeOf(token)];
    const isChanged = [...was.replicas].sort().join() !== [...is.replicas].sort().join();
    if (isChanged) assert.deepEqual(is.replicas, was.next, 'no token skips the joint stage');
    if (isChanged) assert.equal(is.next, undefined, 'nor does it leave and enter at once');
    const hasMoved = isChanged || was.next?.join() !== is.next?.join();
    assert.equal(is.changedAt, hasMoved ? after.epoch : was.changedAt);
    for (const node of after.holdersOf(token)) {
      const since = before.holds(node, token) ? was.enteredAt[node] : after.epoch;
      assert.equal(is.enteredAt[node], since, 'who enters again begins anew');
    }
  }
}

describe('a ring change', () => {
  it('takes every token through the joint stage and terminates, whenever it is aborted', async () => {
    const steps = fc.array(fc.constantFrom('copied', 'some copied', 'aborted'), { maxLength: 12 });
    await fc.assert(
      fc.property(arbitraryOwners, arbitraryOwners, steps, (from, to, script) => {
        const { epoch, partitioner, replicationFactor } = ringOf('a');
        const origin = new Ring({ epoch, partitioner, replicationFactor, owners: from });
        let ring = beginChange(origin, changeTo(to));
        checkStep(origin, ring);
        for (let step = 0; ring.change !== undefined; step++) {
          assert.ok(step < 200, 'it ends');
          const isAborted = script[step] === 'aborted' && !isRollback(ring);
          const isCopied = (token: number) => script[step] !== 'some copied' || token % 2 === 0;
          const next = isAborted ? abortChange(ring) : advanceChange(ring, 32, isCopied);
          if (next === undefined) continue;
          checkStep(ring, next);
          assert.ok(next.jointTokens.tokens().length <= 32);
          ring = next;
        }
        const lists = preferenceLists(ring.owners, 3);
        assert.deepEqual(
          ring.places.map(({ replicas }) => replicas),
          lists,
        );
        assert.ok([from, to].some((owners) => owners.join() === ring.owners.join()));
        assert.equal(ring.origin, origin.origin);
      }),
      { numRuns: 60 },
    );
  });

  it('waits for streaming, and moves no further tokens while paused', () => {
    const change = changeTo(evenOwners(['b', 'c', 'd', 'a']));
    const joint = advanceChange(beginChange(ringOf('a', 'b', 'c', 'd'), change), 8, () => false);
    assert.deepEqual(joint?.jointTokens.tokens(), [0, 1, 2, 3, 4, 5, 6, 7]);
    assert.ok(joint && advanceChange(joint, 8, () => false) === undefined);
    const paused = new Ring({ ...joint, change: { ...change, isPaused: true } });
    const settled = advanceChange(paused, 8, () => true);
    assert.ok(settled?.jointTokens.isEmpty);
    assert.equal(
      advanceChange(settled, 8, () => true),
      undefined,
    );
  });

  it('round-trips through text, and malformed text is rejected', () => {
    const begun = beginChange(ringOf('a', 'b', 'c', 'd'), changeTo(evenOwners(['d', 'b', 'a'])));
    const ring = new Ring({
      ...(advanceChange(begun, 20, () => false) ?? begun),
      versionBaseline: 2n ** 60n + 1n,
    });
    const text = formatRing(ring);
    const back = parseRing(text);
    const exact = (_name: string, value: unknown) =>
      typeof value === 'bigint' ? `${value}n` : value;
    assert.deepEqual(JSON.stringify(back, exact), JSON.stringify(ring, exact));
    assert.equal(back?.holds('d', 3), ring.holds('d', 3));
    assert.ok(text.length < 4_000, `${text.length} characters`);
    for (const other of ['', '{}', '7', text.slice(1), text.replace('"hash"', '"x"').slice(3)]) {
      assert.equal(parseRing(other), undefined);
    }
    assert.equal(parseRing(text.replace(/,\d+\]/, ',1]')), undefined, 'a token is missing');
  });
});
