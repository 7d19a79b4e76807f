import assert from 'node:assert/strict';
import { it } from 'node:test';
import { CertificateConnections } from '../../../../../src/server/api/auth/certificate-connections.ts';
import { fakeConnection } from '../../../../support/network/fake-connection.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

/** Opens a connection whose certificate expires in `leftMs`. @returns when it is drained. */
async function drainedAfterMs(leftMs: number) {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const startMs = time.nowMs;
  const proof = {
    name: { cluster: 'c', kind: 'user', name: 'shop' },
    isOld: false,
    validFromMs: 0,
    validUntilMs: clock.realtimeMs() + leftMs,
  } as const;
  const drains: number[] = [];
  const certificates = new CertificateConnections({
    clock,
    users: undefined,
    drain: () => drains.push(time.nowMs - startMs),
  });
  const close = () => assert.fail('the client still has time to leave');
  certificates.track(fakeConnection({ proof, close }), proof);
  while (time.nowMs < startMs + 10_000) {
    certificates.sweep();
    await time.advance(500);
  }
  return drains;
}

it('drains a connection 3 s before its certificate expires', async () => {
  assert.deepEqual(await drainedAfterMs(5_000), [2_000]);
});

it('drains a later connection at the expiry', async () => {
  assert.deepEqual(await drainedAfterMs(2_000), [2_000]);
});

it('drains a connection at once if its certificate had already expired', async () => {
  assert.deepEqual(await drainedAfterMs(-1_000), [0]);
});
