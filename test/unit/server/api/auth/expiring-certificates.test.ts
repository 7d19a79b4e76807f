import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ExpiringCertificates } from '../../../../../src/server/api/auth/expiring-certificates.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

const dayMs = 86_400_000;

function setUp() {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const denied = new Set<string>();
  const expiring = new ExpiringCertificates(clock, ({ name }) => !denied.has(name.name));
  const use = (name: string, daysLeft: number, lifeDays = 365): void => {
    const validUntilMs = clock.realtimeMs() + daysLeft * dayMs;
    const validFromMs = validUntilMs - lifeDays * dayMs;
    expiring.note({
      name: { cluster: 'c', kind: 'user', name },
      isOld: false,
      validFromMs,
      validUntilMs,
    });
  };
  return { denied, time, use, warnings: () => expiring.warnings().join('\n') };
}

it('warns of a client certificate for an hour after its last use', async () => {
  const { time, use, warnings } = setUp();
  use('ops', 31);
  assert.equal(warnings(), '');
  use('shop', 5);
  await time.advance(3_500_000);
  assert.match(warnings(), /^a client of user shop has a certificate that expires at/);
  await time.advance(200_000);
  assert.equal(warnings(), '');
});

it('stops warning once only the renewed certificate is in use', async () => {
  const { time, use, warnings } = setUp();
  use('shop', 5);
  use('shop', 365);
  assert.match(warnings(), /user shop/);
  await time.advance(3_000);
  assert.equal(warnings(), '');
});

it('does not warn of a certificate that gives no access', () => {
  const { denied, use, warnings } = setUp();
  denied.add('stranger');
  use('stranger', 5);
  use('shop', 5);
  assert.match(warnings(), /^a client of user shop [^\n]*$/);
  denied.add('shop');
  assert.equal(warnings(), '');
});

it('warns of a short-lived certificate only after it has expired', () => {
  const { use, warnings } = setUp();
  use('job', 0.01, 1);
  assert.equal(warnings(), '');
  use('job', -0.01, 1);
  assert.match(warnings(), /user job has a certificate that expired at/);
});

it('names the three most urgent users, and counts the others', () => {
  const { use, warnings } = setUp();
  for (const days of [9, 3, 7, 1, 2]) use(`u${days}`, days);
  assert.match(warnings(), /^.* u1 .*\n.* u2 .*\n.* u3 .*\nthe certificates of 2 more users/);
});
