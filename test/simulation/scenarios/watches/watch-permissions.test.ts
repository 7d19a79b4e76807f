import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decodeText } from '../../../../src/base/bytes.ts';
import { parseUsers } from '../../../../src/config/users-file.ts';
import { everything } from '../../../../src/model/key-range.ts';
import type { WatchEvents } from '../../../../src/model/range-request.ts';
import { silentLogger } from '../../../../src/runtime/logger.ts';
import { Audit } from '../../../../src/server/api/auth/audit.ts';
import { Authorizer } from '../../../../src/server/api/auth/authorizer.ts';
import { Users } from '../../../../src/server/api/auth/users.ts';
import type { Handlers } from '../../../../src/server/api/request/engine.ts';
import { rangeHandlers } from '../../../../src/server/handlers/range-handlers.ts';
import { hashOf } from '../../../../src/tls/secret.ts';
import { fakeConnection } from '../../../support/network/fake-connection.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

/** A users file in which the caller reads the one-letter prefixes in `grant`, or has a built-in role. */
function usersWith(grant: string): Users {
  const role = ['admin', 'status'].includes(grant) ? grant : 'app';
  const lines = [...grant].map((prefix) => `role app read ${prefix}`);
  lines.push(`user web ${role} sha256:${hashOf('token')}`);
  return new Users(parseUsers(lines.join('\n'), 'users.txt'), 'cluster');
}

/** A cluster with the keys a and b. */
async function start() {
  const cluster = await SimulatedCluster.start({ nodes: 3 });
  const put = (key: string) => cluster.put('replica0', key.charCodeAt(0), 'x');
  for (const key of 'ab') await put(key);
  await cluster.time.advance(100);
  /** Watches all keys. Without a grant, the node has no users file. */
  const watch = (node: string, grant: string | undefined, position?: Uint8Array) => {
    const users = { current: usersWith(grant ?? 'status') };
    const audit = new Audit({ clock: cluster.host(node), logger: silentLogger });
    const guard = new Authorizer({
      users: grant ? users : undefined,
      audit,
      clock: cluster.host(node),
      drain: () => assert.fail(),
    });
    const cancels: (() => void)[] = [];
    const responses = guard.guarded(rangeHandlers(cluster.engine(node).parts) as Handlers).watch(
      { range: everything, includesCurrent: position === undefined, position },
      {
        caller: () => ({ authorization: 'Bearer token', connection: fakeConnection() }),
        onCancel: (cancel) => cancels.push(cancel),
      },
    ) as AsyncGenerator<WatchEvents, undefined>;
    const next = async () => (await cluster.time.settle(responses.next())).value;
    const untilCurrent = async () => {
      const events: (string | undefined)[] = [];
      for (;;) {
        const response = (await next()) ?? assert.fail('the watch ended');
        if (response.isRestart) events.push('restart');
        events.push(...response.changes.map(({ key }) => decodeText(key)));
        if (response.isCurrent) return { events, position: response.position };
      }
    };
    return { users, next, untilCurrent, cancels };
  };
  return { cluster, put, watch };
}

describe('an open watch', () => {
  it('fails when its caller may no longer read any watched key', async () => {
    const { put, watch } = await start();
    const { users, next, untilCurrent } = watch('replica0', 'a');
    const { position } = await untilCurrent();
    users.current = usersWith('status');
    await put('a');
    await assert.rejects(next(), { code: 'PERMISSION_DENIED' });
    assert.deepEqual((await watch('replica0', 'a', position).untilCurrent()).events, ['a']);
  });

  it('restarts when its caller loses or gains a prefix, also without a write', async () => {
    const { cluster, watch } = await start();
    const { users, next, untilCurrent, cancels } = watch('replica0', 'ab');
    await untilCurrent();
    for (const grant of ['a', 'ab']) {
      users.current = usersWith(grant);
      assert.deepEqual((await untilCurrent()).events, ['restart', ...grant]);
    }
    for (const cancel of cancels) cancel();
    assert.equal(await next(), undefined);
    assert.equal(cluster.engine('replica0').parts.watches.count, 0);
  });

  it('continues when the users file changes but the readable keys do not', async () => {
    const { put, watch } = await start();
    const { users, next, untilCurrent } = watch('replica0', 'ab');
    await untilCurrent();
    users.current = usersWith('bab');
    await put('a');
    assert.equal((await next())?.isRestart, false);
  });
});

it('a resumed watch restarts exactly if the readable keys differ from those of its position', async () => {
  const { watch } = await start();
  for (const [before, after, expected] of [
    ['a', 'a', []],
    [undefined, 'admin', []],
    ['admin', undefined, []],
    ['a', 'ab', ['restart', 'a', 'b']],
    ['ab', 'b', ['restart', 'b']],
    ['admin', 'a', ['restart', 'a']],
    ['a', 'admin', ['restart', 'a', 'b']],
    ['a', undefined, ['restart', 'a', 'b']],
  ] as const) {
    const { position } = await watch('replica0', before).untilCurrent();
    const { events } = await watch('replica1', after, position).untilCurrent();
    assert.deepEqual(events, expected, `from ${before} to ${after}`);
  }
});
