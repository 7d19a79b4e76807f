import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { leaseWriteTime } from '../../../../src/model/lease.ts';
import { clockAtMs } from '../../../../src/model/version.ts';
import type { VersionedValue } from '../../../../src/model/versioned-value.ts';
import type { LateLease } from '../../../../src/server/protocol/ports.ts';
import { LeaseTimers } from '../../../../src/server/replica/lease-timers.ts';
import { contextOf } from '../../../support/cluster/node-context.ts';
import { assertOwned } from '../../../support/runtime/retained-bytes.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

const key = Buffer.from('lock:a');

/** A lease of 10 s. All have the same version. */
function leaseOf(writtenMs: number, requestId = 'request'): VersionedValue {
  return {
    version: { clock: 1n, node: 'a', number: 1 },
    value: { kind: 'json', bytes: Buffer.from('{}'), expireTimeMs: writtenMs + 10_000 },
    origin: {
      madeAt: leaseWriteTime(clockAtMs(writtenMs), 10_000),
      requestId,
      keyAbsentSince: undefined,
    },
  };
}

function setUp() {
  const time = new SimulatedTime();
  const host = new SimulatedHost(time);
  const lease = leaseOf(host.realtimeMs());
  const pending = { ballot: lease.version, record: lease };
  const proposals = { of: (asked: Uint8Array) => (key.equals(asked) ? pending : undefined) };
  const storage = { versionOf: () => undefined, visit: () => undefined, proposals };
  return { time, host, lease, timers: new LeaseTimers({ ...contextOf(host), storage }) };
}

it('a lease whose timer starts late owns the bytes of its key', () => {
  const { host, timers } = setUp();
  const late: LateLease[] = [];
  timers.onLate((lease) => late.push(lease));
  timers.note(key, leaseOf(host.realtimeMs() - 5_000));
  assertOwned(late[0]?.key);
});

describe('a lease that is committed long after a proposal', () => {
  it('is timed from its first accept, however many other leases are proposed', async () => {
    const { time, host, lease, timers } = setUp();
    timers.noteAccepted(key, lease);
    await time.advance(9_000);
    host.skewMs = 3_600_000;
    for (let index = 0; index < 5_000; index++)
      timers.noteAccepted(Buffer.from(`lock:${index}`), lease);
    timers.noteAccepted(key, lease);
    timers.note(key, lease);
    await time.advance(999);
    assert.equal(timers.isRunning(key, lease), true);
    await time.advance(1);
    assert.equal(timers.isRunning(key, lease), false);
  });

  const others: Record<string, (writtenMs: number) => VersionedValue> = {
    request: (writtenMs) => leaseOf(writtenMs, 'other'),
    'write time': (writtenMs) => leaseOf(writtenMs + 9_000),
  };
  for (const [difference, otherOf] of Object.entries(others)) {
    it(`is not timed from the accept of its version with another ${difference}`, async () => {
      const { time, host, lease, timers } = setUp();
      const other = otherOf(host.realtimeMs());
      timers.noteAccepted(key, lease);
      await time.advance(9_000);
      timers.note(key, other);
      await time.advance(9_999);
      assert.equal(timers.isRunning(key, other), true);
    });
  }
});
