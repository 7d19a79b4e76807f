import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { evenOwners } from '../../../../src/model/ring.ts';
import { allTokens, TokenSet } from '../../../../src/model/token-set.ts';
import { isFencedOff } from '../../../../src/server/replica/ring-fence.ts';
import { advanceChange, beginChange } from '../../../../src/server/ring/ring-change.ts';
import { ringOf } from '../../../support/cluster/node-context.ts';
import { numberKey } from '../../model/samples.ts';

describe('a replica whose ring has changed', () => {
  const owners = evenOwners(['b', 'c', 'd', 'a']);
  const change = { id: '', command: '', owners, isPaused: false, without: [] };
  const begun = beginChange(ringOf('a', 'b', 'c', 'd'), change);
  // Tokens 0 to 7 are joint since epoch 3.
  const ring = advanceChange(begun, 8, () => false) ?? begun;
  const record = { version: { clock: 1n, node: 'a' }, value: undefined };

  it('refuses only requests planned before their token changed', () => {
    const reading = (key: number, epoch?: number) =>
      isFencedOff(ring, { operation: 'read-value', epoch, key: numberKey(key) });
    assert.deepEqual([reading(7, 2), reading(7, 3), reading(7, 4)], [true, false, false]);
    assert.equal(reading(8, 2), false, 'the epochs of other tokens do not matter');
    assert.equal(reading(7), false, 'a request without an epoch is not fenced');
  });

  it('fences writes as well as reads', () => {
    const store = { operation: 'store', key: numberKey(7), record } as const;
    assert.equal(isFencedOff(ring, { ...store, epoch: 2 }), true);
    assert.equal(isFencedOff(ring, { ...store, epoch: 3 }), false);
  });

  it('refuses a multi-token request if any token has changed', () => {
    const listing = (tokens: TokenSet, epoch: number) =>
      isFencedOff(ring, {
        operation: 'list',
        epoch,
        key: new Uint8Array(),
        tokens: tokens.toBytes(),
      });
    assert.equal(listing(TokenSet.of([7, 9]), 2), true);
    assert.equal(listing(TokenSet.of([8, 9]), 2), false);
    assert.equal(listing(allTokens, 3), false);
    assert.equal(isFencedOff(ring, { operation: 'query-clock', epoch: 2 }), true);
    const watch = {
      operation: 'watch',
      key: numberKey(9),
      end: undefined,
      since: undefined,
    } as const;
    assert.equal(isFencedOff(ring, { ...watch, isLongPoll: true, epoch: 2 }), true);
  });
});
