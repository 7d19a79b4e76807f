import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { preferenceLists } from '../../../../src/model/placement.ts';
import type { Ring } from '../../../../src/model/ring.ts';
import {
  carriedLoads,
  hasEnoughLoadData,
  ownersByLoad,
} from '../../../../src/server/ring/even-load.ts';
import {
  mergeLoads,
  packLoads,
  type TokenLoad,
  unpackLoads,
} from '../../../../src/server/ring/token-loads.ts';
import { ringOf } from '../../../support/cluster/node-context.ts';
import { fc } from '../../../support/fast-check.ts';

const loadsOf = (callsOf: (token: number) => number): readonly TokenLoad[] =>
  Array.from({ length: 256 }, (_, token) => ({ keys: 100, bytes: 10_000, calls: callsOf(token) }));
const mostOf = (ring: Ring, owners: readonly string[], loads: readonly TokenLoad[]) =>
  Math.max(...[...carriedLoads(ring, owners, loads).values()].map(({ part }) => part));
const unevennessOf = (ring: Ring, owners: readonly string[], loads: readonly TokenLoad[]) =>
  [...carriedLoads(ring, owners, loads).values()].reduce((sum, { part }) => sum + part * part, 0);
const movedOf = (ring: Ring, owners: readonly string[]) =>
  owners.filter((owner, token) => owner !== ring.owners[token]).length;

describe('owners by load', () => {
  const ring = ringOf('a', 'b', 'c', 'd', 'e');

  it('are unchanged if the load is nearly even or the sample is too small', () => {
    const even = loadsOf((token) => 1_000 + (token % 7));
    assert.deepEqual(ownersByLoad(ring, even), ring.owners);
    assert.equal(hasEnoughLoadData(loadsOf(() => 0).map((load) => ({ ...load, keys: 30 }))), false);
  });

  it('spread a hot part of the ring with few moves', () => {
    const hot = loadsOf((token) => (token < 30 ? 2_000 : 100));
    const owners = ownersByLoad(ring, hot);
    assert.ok(mostOf(ring, ring.owners, hot) > 0.24);
    assert.ok(mostOf(ring, owners, hot) <= 0.22);
    assert.ok(movedOf(ring, owners) <= 30, `${movedOf(ring, owners)} tokens`);
  });

  it('never worsen the balance, and keep a token per node and three replicas per token', async () => {
    const arbitraryLoads = fc
      .array(fc.nat(100_000), { minLength: 256, maxLength: 256 })
      .map((calls) => loadsOf((token) => (calls[token] ?? 0) ** 2 / 1_000));
    await fc.assert(
      fc.property(arbitraryLoads, (loads) => {
        const owners = ownersByLoad(ring, loads);
        assert.ok(unevennessOf(ring, owners, loads) <= unevennessOf(ring, ring.owners, loads));
        assert.equal(new Set(owners).size, 5);
        assert.ok(preferenceLists(owners, 3).every((list) => new Set(list).size === 3));
      }),
      { numRuns: 20 },
    );
  });
});

describe('packed token loads', () => {
  it('are accurate to about 5% and can be merged', () => {
    const loads = loadsOf((token) => token ** 4);
    const back = unpackLoads(packLoads(loads));
    for (const [token, { calls }] of back.entries()) {
      assert.ok(Math.abs(calls - token ** 4) <= 0.06 * (1 + token ** 4), `${token}: ${calls}`);
    }
    const [merged] = mergeLoads([back, back, unpackLoads(Uint8Array.of(1))]);
    assert.equal(merged?.keys, back[0]?.keys);
    assert.equal(mergeLoads([loads, loads])[2]?.calls, 32);
  });
});
