import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { compareBytes, encodeText } from '../../../src/base/bytes.ts';
import { reservedKeys } from '../../../src/model/decision-key.ts';
import type { KeyRange } from '../../../src/model/key-range.ts';
import { everything } from '../../../src/model/key-range.ts';
import { murmur3 } from '../../../src/model/murmur3.ts';
import {
  byteOrderedPartitioner,
  hashPartitioner,
  partitionerNamed,
  partitionerNames,
  partsOf,
  tokenCount,
  tokensIn,
} from '../../../src/model/partitioner.ts';
import { evenOwners, Ring } from '../../../src/model/ring.ts';
import { fc } from '../../support/fast-check.ts';
import { arbitraryKey } from './samples.ts';

const keys = fc.oneof(
  arbitraryKey,
  fc.nat(300).map((number) => encodeText(String(number))),
  fc
    .tuple(fc.nat(99), arbitraryKey)
    .map(([number, rest]) => Buffer.concat([encodeText(String(number)), rest])),
);

for (const partitioner of partitionerNames.map(partitionerNamed)) {
  describe(`the partitioner ${partitioner.name}`, () => {
    it('maps only the canonical spellings of 0 to 255 to the token of that number', () => {
      for (let token = 0; token < tokenCount; token++) {
        assert.equal(partitioner.tokenOf(encodeText(String(token))), token);
      }
      const others = ['007', '00', '256', '999', '+7', '7.', ' 7'].map(encodeText);
      const byRule = others.map((key) =>
        partitioner.name === 'hash' ? murmur3(key) >>> 24 : key[0],
      );
      assert.deepEqual(others.map(partitioner.tokenOf), byRule);
    });

    it('returns sorted, disjoint subranges that cover all keys of the given tokens', async () => {
      const tokens = fc.uniqueArray(fc.nat(tokenCount - 1), { maxLength: 5 });
      await fc.assert(
        fc.property(keys, keys, keys, tokens, (one, two, three, others) => {
          const [start, key, end] = [one, two, three].sort(compareBytes);
          assert.ok(start !== undefined && key !== undefined && end !== undefined);
          const range = { start, end };
          const wanted = [...others, partitioner.tokenOf(key)];
          const parts = partsOf(partitioner, wanted, range);
          const holding = parts.filter((part) => {
            return compareBytes(part.start, key) <= 0 && isBefore(key, part.end);
          });
          assert.equal(holding.length, compareBytes(key, end) < 0 ? 1 : 0);
          for (const [index, part] of parts.entries()) {
            assert.ok(compareBytes(start, part.start) <= 0 && isBefore(part.start, part.end));
            const before = parts[index - 1]?.end;
            assert.ok(index === 0 || (before && compareBytes(before, part.start) < 0));
          }
        }),
      );
      assert.deepEqual(partsOf(partitioner, [], everything), []);
    });

    it('lists the token of every key in a range', async () => {
      await fc.assert(
        fc.property(keys, keys, keys, (first, second, third) => {
          const three: [Uint8Array, Uint8Array, Uint8Array] = [first, second, third];
          const [start, key, end] = three.sort(compareBytes);
          const isWithin = compareBytes(key, end) < 0;
          const token = partitioner.tokenOf(key);
          assert.ok(!isWithin || tokensIn(partitioner, { start, end }).includes(token));
          assert.ok(tokensIn(partitioner, { start, end: undefined }).includes(token));
        }),
      );
    });
  });
}

describe('the byte-ordered partitioner', () => {
  it('maps keys with the same first byte to the same token', () => {
    for (const key of ['user:1', 'user:2', 'u']) {
      assert.equal(byteOrderedPartitioner.tokenOf(encodeText(key)), 0x75);
    }
  });

  it('skips the key ranges of other tokens, but includes numeric keys and decisions', () => {
    const starts = (tokens: readonly number[], from: string) => {
      const range = { start: encodeText(from), end: undefined };
      const parts = partsOf(byteOrderedPartitioner, tokens, range);
      return parts.map(({ start }) => Buffer.from(start).toString('latin1'));
    };
    const decisions = '\xffquorate/decision/u';
    assert.deepEqual(starts([0x75], 'b'), ['u', decisions]);
    assert.deepEqual(starts([0x75], '1'), ['117', 'u', decisions]);
    assert.deepEqual(starts([0x75, 0x76], 'b'), ['u', decisions]);
    assert.deepEqual(starts([0x75], 'v'), [decisions]);
    assert.deepEqual(
      tokensIn(byteOrderedPartitioner, { start: encodeText('7'), end: encodeText('70') }),
      [7, 0x37],
    );
  });

  it('needs the tokens of decisions only for a range that has no other keys', () => {
    const tokensOf = (range: KeyRange) => tokensIn(byteOrderedPartitioner, range);
    assert.deepEqual(tokensOf({ start: Uint8Array.of(254), end: undefined }), [254, 255]);
    assert.deepEqual(tokensOf({ start: reservedKeys.start, end: undefined }), [255]);
    assert.equal(tokensOf(reservedKeys).length, 256);
  });
});

describe('the hash partitioner', () => {
  it('uses the most significant byte of the murmur3 hash', () => {
    assert.equal(hashPartitioner.tokenOf(encodeText('test')), 0xba);
    assert.equal(hashPartitioner.tokenOf(encodeText('Hello, world!')), 0xc0);
  });

  it('gives each of four nodes its share of 2,000 text keys', () => {
    const owners = evenOwners(['a', 'b', 'c', 'd']);
    const ring = new Ring({ epoch: 1, partitioner: hashPartitioner, replicationFactor: 3, owners });
    const owned = new Map(ring.nodes.map((node) => [node, 0]));
    for (let user = 1; user <= 2_000; user++) {
      const owner = ring.ownerOf(hashPartitioner.tokenOf(encodeText(`user:${user}`)));
      owned.set(owner, (owned.get(owner) ?? 0) + 1);
    }
    for (const [node, keys] of owned)
      assert.ok(keys > 400 && keys < 600, `${node}: ${keys} of 500`);
  });
});

function isBefore(key: Uint8Array, end: Uint8Array | undefined): boolean {
  return end === undefined || compareBytes(key, end) < 0;
}
