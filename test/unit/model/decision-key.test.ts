import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  decisionKeyOf,
  isDecisionKey,
  isReservedKey,
  reservedKeys,
  withoutReservedKeys,
} from '../../../src/model/decision-key.ts';
import { isWithin } from '../../../src/model/key-range.ts';
import { byteOrderedPartitioner, hashPartitioner } from '../../../src/model/partitioner.ts';
import { fc } from '../../support/fast-check.ts';
import { arbitraryKey } from './samples.ts';

const arbitraryId = fc.uint8Array({ minLength: 16, maxLength: 16 });

/** Keys in and around the reserved range. */
const nearbyKey = fc.oneof(
  arbitraryKey,
  fc
    .tuple(fc.constantFrom('', '.', '/', '0'), fc.uint8Array({ maxLength: 2 }))
    .map(([last, rest]) => Uint8Array.of(0xff, ...Buffer.from(`quorate/decision${last}`), ...rest)),
);

describe('a decision key', () => {
  it('has the stored layout: a prefix, a token and an ID', () => {
    const key = decisionKeyOf(0x41, Buffer.from('0123456789abcdef'));
    assert.equal(Buffer.from(key).toString('latin1'), '\xffquorate/decision/A0123456789abcdef');
  });

  it('belongs to the token that it names, under every partitioner', async () => {
    await fc.assert(
      fc.property(fc.nat({ max: 255 }), arbitraryId, (token, id) => {
        const key = decisionKeyOf(token, id);
        for (const partitioner of [hashPartitioner, byteOrderedPartitioner]) {
          assert.equal(partitioner.tokenOf(key), token);
          assert.ok(partitioner.rangesOf(token).some((range) => isWithin(key, range)));
        }
      }),
    );
  });

  it('has one length, although keys of any length are reserved', () => {
    const keys = [15, 16, 17].map((idBytes) => decisionKeyOf(7, new Uint8Array(idBytes)));
    assert.deepEqual(keys.map(isDecisionKey), [false, true, false]);
    assert.deepEqual(keys.map(isReservedKey), [true, true, true]);
  });
});

describe('withoutReservedKeys', () => {
  it('covers each other key of a range once', async () => {
    const arbitraryEnd = fc.option(nearbyKey, { nil: undefined });
    await fc.assert(
      fc.property(nearbyKey, arbitraryEnd, nearbyKey, (start, end, key) => {
        const range = { start, end };
        const covering = withoutReservedKeys(range).filter((part) => isWithin(key, part));
        assert.equal(isReservedKey(key), isWithin(key, reservedKeys));
        assert.equal(covering.length, Number(isWithin(key, range) && !isReservedKey(key)));
      }),
      { numRuns: 500 },
    );
  });
});
