import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { formatHostPort } from '../../../src/model/node-address.ts';
import { partitionerNamed, partitionerNames, tokenCount } from '../../../src/model/partitioner.ts';
import { evenOwners, Ring } from '../../../src/model/ring.ts';
import { fc } from '../../support/fast-check.ts';

function names(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `replica${index}`);
}

function evenRing(count: number, replicationFactor = 3): Ring {
  return new Ring({
    epoch: 1,
    partitioner: partitionerNamed('byte-ordered'),
    replicationFactor,
    owners: evenOwners(names(count)),
  });
}

describe('an even ring', () => {
  it('of four nodes gives each 64 consecutive tokens, replicated on the next two nodes', () => {
    const ring = evenRing(4);
    const quarters = [
      [0, 63, [0, 1, 2]],
      [64, 127, [1, 2, 3]],
      [128, 191, [2, 3, 0]],
      [192, 255, [3, 0, 1]],
    ] as const;
    for (const [first, last, indexes] of quarters) {
      const expected = indexes.map((index) => `replica${index}`);
      for (let token = first; token <= last; token++) {
        assert.deepEqual(ring.preferenceList(token), expected, `token ${token}`);
      }
    }
  });

  it('of 1 to 256 nodes divides all tokens into equal contiguous ranges', () => {
    for (let count = 1; count <= tokenCount; count++) {
      const ring = evenRing(count);
      assert.deepEqual(ring.nodes, names(count));
      let next = 0;
      for (const [index, { owner, first, last }] of ring.ranges().entries()) {
        assert.equal(owner, `replica${index}`);
        assert.equal(first, next);
        assert.equal(first, Math.floor((tokenCount * index) / count));
        assert.ok(Math.abs(ring.tokensOwned(owner) - tokenCount / count) < 1);
        assert.equal(last - first + 1, ring.tokensOwned(owner));
        next = last + 1;
      }
      assert.equal(next, tokenCount);
    }
  });

  it('of 1 to 256 nodes lists the owner and the next distinct nodes clockwise', () => {
    for (let count = 1; count <= tokenCount; count++) {
      const ring = evenRing(count);
      const replicas = Math.min(3, count);
      assert.equal(ring.replicas, replicas);
      for (let token = 0; token < tokenCount; token++) {
        const owner = names(count).indexOf(ring.ownerOf(token));
        const expected = names(replicas).map((_, step) => `replica${(owner + step) % count}`);
        assert.deepEqual(ring.preferenceList(token), expected);
      }
    }
  });

  it('rejects zero nodes and more nodes than tokens', () => {
    assert.throws(() => evenOwners([]), /1 to 256/);
    assert.throws(() => evenOwners(names(257)), /1 to 256/);
  });

  it('rejects tokens outside 0 to 255', () => {
    assert.throws(() => evenRing(4).preferenceList(256), /0 to 255/);
    assert.throws(() => evenRing(4).ownerOf(-1), /0 to 255/);
  });
});

const arbitraryRing = fc.record({
  epoch: fc.integer({ min: 1, max: 3 }),
  partitioner: fc.constantFrom(...partitionerNames.map(partitionerNamed)),
  replicationFactor: fc.integer({ min: 1, max: 5 }),
  // Few long arcs, to generate both equal rings and rings that differ in one owner.
  owners: fc
    .array(fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.constantFrom(64, 128)), {
      minLength: 4,
      maxLength: 4,
    })
    .map((arcs) =>
      [...arcs.flatMap(([owner, width]) => Array<string>(width).fill(owner))].slice(0, tokenCount),
    ),
});

describe('a ring with arbitrary owners', () => {
  it('lists distinct replicas, up to the replication factor or the node count', async () => {
    await fc.assert(
      fc.property(arbitraryRing, fc.integer({ min: 0, max: 255 }), (init, token) => {
        const ring = new Ring(init);
        const list = ring.preferenceList(token);
        assert.equal(list[0], init.owners[token]);
        assert.equal(new Set(list).size, list.length);
        assert.equal(list.length, Math.min(init.replicationFactor, new Set(init.owners).size));
        for (const node of ring.nodes) {
          assert.equal(ring.holds(node, token), list.includes(node));
          assert.equal(ring.tokensHeld(node).has(token), list.includes(node));
        }
      }),
    );
  });

  it('has the same digest as another if and only if they are equal', async () => {
    const text = (init: ConstructorParameters<typeof Ring>[0]) =>
      JSON.stringify([init.epoch, init.partitioner.name, init.replicationFactor, init.owners]);
    await fc.assert(
      fc.property(arbitraryRing, arbitraryRing, (left, right) => {
        const isEqual = text(left) === text(right);
        assert.equal(new Ring(left).digest() === new Ring(right).digest(), isEqual);
      }),
    );
  });

  it('changes its digest when any one field changes', () => {
    const init = {
      epoch: 1,
      partitioner: partitionerNamed('byte-ordered'),
      replicationFactor: 3,
      owners: evenOwners(names(4)),
    };
    const digests = [
      init,
      { ...init, epoch: 2 },
      { ...init, partitioner: partitionerNamed('hash') },
      { ...init, replicationFactor: 2 },
      { ...init, owners: evenOwners(['replica1', 'replica0', 'replica2', 'replica3']) },
      { ...init, owners: evenOwners(names(4)).with(255, 'replica0') },
    ].map((each) => new Ring(each).digest());
    assert.equal(new Set(digests).size, digests.length);
    assert.equal(new Ring({ ...init }).digest(), digests[0]);
  });
});

describe('formatHostPort', () => {
  it('puts IPv6 addresses in brackets', () => {
    assert.equal(formatHostPort({ host: 'localhost', port: 9090 }), 'localhost:9090');
    assert.equal(formatHostPort({ host: '::1', port: 9090 }), '[::1]:9090');
  });
});
