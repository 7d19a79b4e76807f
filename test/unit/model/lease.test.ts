import assert from 'node:assert/strict';
import { it } from 'node:test';
import { leaseDurationOf, leaseMsMax, leaseWriteTime } from '../../../src/model/lease.ts';
import { clockAtMs } from '../../../src/model/version.ts';
import { fc } from '../../support/fast-check.ts';

it('recovers the TTL of a lease from its write time, whatever its expiry time', async () => {
  const clocks = fc.bigInt({ min: clockAtMs(1e12), max: clockAtMs(2e12) });
  await fc.assert(
    fc.property(clocks, fc.integer({ min: 1, max: 2 * leaseMsMax }), (clock, ttlMs) => {
      const madeAt = leaseWriteTime(clock, ttlMs);
      assert.ok(madeAt >= clock && madeAt < clock + clockAtMs(1) / 32n);
      const duration = leaseDurationOf(Buffer.from('lock:a'), {
        version: { clock, node: 'a', number: 1 },
        value: { kind: 'text', bytes: new Uint8Array(), expireTimeMs: 1 },
        origin: { madeAt, requestId: 'id', keyAbsentSince: undefined },
      });
      const excessMs = (duration?.ms ?? -1) - Math.min(ttlMs, leaseMsMax);
      assert.ok(excessMs >= 0 && excessMs < (ttlMs <= 60_000 ? 125 : 10_000));
      assert.ok(ttlMs <= leaseMsMax || duration?.isExact === false);
    }),
  );
});
