import assert from 'node:assert/strict';
import { it } from 'node:test';
import { Users } from '../../../src/server/api/auth/users.ts';
import { Revocations } from '../../../src/server/config/revocations.ts';
import { ClusterWarnings } from '../../../src/server/node/cluster-warnings.ts';
import type { OperatorReport } from '../../../src/server/protocol/heartbeat-stats.ts';
import { keeperOf, ringOf } from '../../support/node-context.ts';

/** The warnings at node `a`, whose peer `b` sends the report while `c` is down. */
function warningsOf(usersText: string | undefined, operatorReport?: OperatorReport): string {
  const users = { current: new Users([], 'test', new Revocations(usersText)) };
  return new ClusterWarnings({
    node: 'a',
    ring: keeperOf(ringOf('a', 'b', 'c')),
    users: usersText === undefined ? undefined : users,
    heartbeatOf: (peer) =>
      peer === 'b' ? { ...(operatorReport && { operatorReport }) } : undefined,
  })
    .all()
    .join();
}

it('warns of a missing users file only if a peer has one', () => {
  assert.equal(warningsOf(undefined), '');
  assert.equal(warningsOf(undefined, { hasUsers: false, warnings: [] }), '');
  assert.match(warningsOf(undefined, { hasUsers: true, warnings: [] }), /^a runs without --users/);
});

it('warns of a live older release only if a certificate is revoked', () => {
  const text = '#!revoke user ada 2027-01-31T12:00:00Z';
  assert.equal(warningsOf(''), '');
  assert.equal(warningsOf(text, { hasUsers: true, warnings: [] }), '');
  assert.equal(warningsOf(text), 'b runs a release that accepts revoked certificates: upgrade it');
});
