import { it } from 'node:test';
import { leaseWriteTime } from '../../../src/model/lease.ts';
import { clockAtMs } from '../../../src/model/version.ts';
import type { LateLease } from '../../../src/server/protocol/ports.ts';
import { LeaseTimers } from '../../../src/server/replica/lease-timers.ts';
import { contextOf } from '../../support/cluster/node-context.ts';
import { assertOwned } from '../../support/runtime/retained-bytes.ts';
import { SimulatedHost, SimulatedTime } from '../../support/simulated-time.ts';

it('a lease whose timer starts late owns the bytes of its key', () => {
  const host = new SimulatedHost(new SimulatedTime());
  const storage = { versionOf: () => undefined, visit: () => undefined };
  const timers = new LeaseTimers({ ...contextOf(host), storage });
  const late: LateLease[] = [];
  timers.onLate((lease) => late.push(lease));
  const writtenMs = host.realtimeMs() - 5_000;
  const madeAt = leaseWriteTime(clockAtMs(writtenMs), 10_000);
  timers.note(Buffer.from('lock:a'), {
    version: { clock: madeAt, node: 'a', number: 1 },
    value: { kind: 'json', bytes: Buffer.from('{}'), expireTimeMs: writtenMs + 10_000 },
    origin: { madeAt, requestId: 'request', keyAbsentSince: undefined },
  });
  assertOwned(late[0]?.key);
});
