import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ttlMsMax } from '../../../src/base/limits.ts';
import { ttlFromWire, wholeTtl } from '../../../src/wire/ttl-proto.ts';
import { durationToWire } from '../../../src/wire/version-proto.ts';
import { fc } from '../../support/fast-check.ts';

const invalid = { code: 'INVALID_TTL', details: { field: 'ttl', mayHaveApplied: false } };

describe('a time to live on the wire', () => {
  it('round-trips to the millisecond', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: ttlMsMax }), (ttlMs) =>
        assert.equal(ttlFromWire(durationToWire(wholeTtl(ttlMs))), ttlMs),
      ),
    );
    assert.equal(ttlFromWire(undefined), undefined);
  });

  it('is rounded up, so that it never becomes zero', () => {
    assert.equal(ttlFromWire({ seconds: 0n, nanos: 1 }), 1);
    assert.equal(ttlFromWire({ seconds: 2n, nanos: 1_000_001 }), 2_002);
    assert.equal(wholeTtl(0.2), 1);
  });

  it('is rejected if zero, negative, malformed or over 3,650 days', () => {
    const daysMax = BigInt(3_650 * 86_400);
    assert.equal(ttlFromWire({ seconds: daysMax, nanos: 0 }), ttlMsMax);
    for (const [seconds, nanos] of [
      [0n, 0],
      [-1n, 0],
      [0n, -1],
      [1n, -1],
      [1n, 1_000_000_000],
      [daysMax, 1],
      [2n ** 63n - 1n, 0],
    ] as const) {
      assert.throws(() => ttlFromWire({ seconds, nanos }), invalid, `${seconds} ${nanos}`);
    }
    for (const ttlMs of [0, -5, Number.NaN, Number.POSITIVE_INFINITY]) {
      assert.throws(() => wholeTtl(ttlMs), invalid, String(ttlMs));
    }
  });
});
