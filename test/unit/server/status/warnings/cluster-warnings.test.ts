import assert from 'node:assert/strict';
import { it } from 'node:test';
import { Revocations } from '../../../../../src/config/revocations.ts';
import { parseUsers } from '../../../../../src/config/users-file.ts';
import { silentLogger } from '../../../../../src/runtime/logger.ts';
import { Users } from '../../../../../src/server/api/auth/users.ts';
import type { OperatorReport } from '../../../../../src/server/protocol/heartbeat-stats.ts';
import { distinctWarnings } from '../../../../../src/server/status/warning.ts';
import { ClusterWarnings } from '../../../../../src/server/status/warnings/cluster-warnings.ts';
import { keeperOf, ringOf } from '../../../../support/cluster/node-context.ts';

const usersOf = (text: string): Users =>
  new Users(parseUsers(text, 'users.txt'), 'test', new Revocations(text));

/** The warnings at node `a`, whose peer `b` sends the report while `c` is down. */
function statusOf(
  usersText: string | undefined,
  report?: Partial<OperatorReport>,
): ReturnType<typeof distinctWarnings> {
  const empty = { hasUsers: false, usersDigest: '', warningKinds: [], warnings: [] };
  const heartbeat = report === undefined ? {} : { operatorReport: { ...empty, ...report } };
  const warnings = new ClusterWarnings({
    logger: silentLogger,
    node: 'a',
    ring: keeperOf(ringOf('a', 'b', 'c')),
    users: usersText === undefined ? undefined : { current: usersOf(usersText) },
    ownWarnings: () => [],
    heartbeatOf: (peer) => (peer === 'b' ? heartbeat : undefined),
  });
  return distinctWarnings(warnings.all());
}

const warningsOf = (...args: Parameters<typeof statusOf>): string =>
  statusOf(...args).warnings.join();
const admin = 'user ops admin\n';
const revocation = '#!revoke user ada 2027-01-31T12:00:00Z';

it('warns of a missing users file only if a peer has one', () => {
  assert.equal(warningsOf(undefined), '');
  assert.equal(warningsOf(undefined, { hasUsers: false }), '');
  assert.match(warningsOf(undefined, { hasUsers: true }), /^a runs without --users/);
});

it('reports a missing users file once on both nodes, under two kinds', () => {
  for (const status of [statusOf(undefined, { hasUsers: true }), statusOf(admin, {})]) {
    assert.deepEqual(
      [status.warnings.length, status.warningKinds],
      [1, ['access', 'missing-users']],
    );
  }
});

it('logs one error when a node without users finds that a peer has them', (context) => {
  const error = context.mock.fn();
  const operatorReport = { hasUsers: false, usersDigest: '', warningKinds: [], warnings: [] };
  const warnings = new ClusterWarnings({
    logger: { ...silentLogger, error },
    node: 'a',
    ring: keeperOf(ringOf('a', 'b')),
    users: undefined,
    ownWarnings: () => [],
    heartbeatOf: (peer) => (peer === 'b' ? { operatorReport } : undefined),
  });
  const counts = [false, true, true, false, true].map((hasUsers) => {
    operatorReport.hasUsers = hasUsers;
    warnings.report();
    return error.mock.callCount();
  });
  assert.deepEqual(counts, [0, 1, 1, 1, 2]);
  assert.match(error.mock.calls[0]?.arguments[0], /runs without --users/);
});

it('warns of users files that differ in more than comments and order', () => {
  const text = `role shop read cart:\nuser ada shop\n${admin}`;
  const against = (other: string): string =>
    warningsOf(text, { hasUsers: true, usersDigest: usersOf(other).digest });
  assert.equal(against(`# Users\nrole shop read cart:\n${admin}user  ada  shop\n`), '');
  for (const other of [
    admin,
    text + revocation,
    text.replace('read', 'write'),
    text.replace('cart:', 'car'),
    text.replace('ada shop', `ada shop sha256:${'0'.repeat(64)}`),
  ]) {
    assert.match(against(other), /^the users files differ.*a \| b\)$/);
  }
});

it("bounds a peer's warnings, and removes their control characters", () => {
  const sent = Array.from({ length: 99 }, (_, index) => `${index}\u001b[2J\n${'x'.repeat(9_999)}`);
  const { warnings, warningKinds } = statusOf(undefined, {
    warnings: sent,
    warningKinds: sent.map(() => 'future'),
  });
  assert.equal(warnings.length, 16);
  assert.match(warnings[0] ?? '', /^0\?\[2J\?x{494}…$/);
  assert.deepEqual(warningKinds, ['future']);
});
