/**
 * One test for each known failure mode of node-zookeeper-client and ZooKeeper. The real client runs
 * against a fake server in simulated time. For real servers, see
 * test/integration/zookeeper/zookeeper-session.timed.long.test.ts.
 */
import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { ZookeeperError } from '../../../src/zookeeper/zookeeper-error.ts';
import { FakeZnodes } from '../../support/zookeeper/fake-znodes.ts';
import {
  bytes,
  codeOf,
  heapBytes,
  sessionTimeoutMs,
  ZookeeperFixture,
} from './zookeeper-fixture.ts';

let fixture: ZookeeperFixture;

beforeEach(() => {
  fixture = new ZookeeperFixture();
});

afterEach(async () => {
  const stopped = Promise.all(fixture.sessions.map((session) => session.stop()));
  await fixture.settle(stopped);
  assert.equal(fixture.clock.timerCount, 0, 'a timer is left');
  await fixture.time.advance(10);
  assert.equal(fixture.zookeeper.connectionCount, 0, 'a connection is left');
});

describe('a server that stops responding', () => {
  it('suspends the session after half the timeout and loses it after two thirds', async () => {
    const { session, changes } = await fixture.open();
    await fixture.time.advance(sessionTimeoutMs * 3);
    assert.deepEqual(
      changes.map(({ state }) => state),
      ['connected'],
    );
    fixture.zookeeper.state = 'mute';
    const mutedAtMs = fixture.time.nowMs;
    await fixture.time.until(() => session.state === 'suspended');
    const suspendedMs = fixture.time.nowMs - mutedAtMs;
    assert.ok(suspendedMs <= sessionTimeoutMs / 2, `suspended after ${suspendedMs} ms`);
    assert.ok(suspendedMs >= sessionTimeoutMs / 4, `suspended after ${suspendedMs} ms`);
    await fixture.time.until(() => session.state === 'lost');
    const lostMs = fixture.time.nowMs - mutedAtMs;
    assert.ok(lostMs <= (sessionTimeoutMs * 2) / 3 + sessionTimeoutMs / 8, `lost after ${lostMs}`);
    assert.equal(session.sessionId, undefined);
    assert.deepEqual(
      changes.map(({ state }) => state),
      ['connected', 'suspended', 'lost'],
    );
  });

  it('is abandoned, and used again once it responds', async () => {
    const { session, changes } = await fixture.open();
    fixture.zookeeper.state = 'mute';
    await fixture.time.until(() => session.state === 'lost');
    await fixture.time.advance(5);
    assert.equal(fixture.socketCount, 2);
    assert.equal(fixture.zookeeper.connectionCount, 1);
    fixture.zookeeper.state = 'up';
    await fixture.time.until(() => session.state === 'connected');
    assert.equal(changes.at(-1)?.isNewSession, true);
  });

  it('keeps the session if it responds in time', async () => {
    const { session, changes } = await fixture.open();
    const { sessionId } = session;
    fixture.zookeeper.state = 'paused';
    await fixture.time.until(() => session.state === 'suspended');
    assert.equal(await codeOf(session.exists('/a')), 'NOT_CONNECTED');
    fixture.zookeeper.state = 'up';
    await fixture.time.until(() => session.state === 'connected', 100);
    assert.equal(session.sessionId, sessionId);
    // The state change tells rejected callers when to retry.
    assert.deepEqual(
      changes.map(({ state }) => state),
      ['connected', 'suspended', 'connected'],
    );
    assert.equal(changes.at(-1)?.isNewSession, false);
  });
});

describe('a server that accepts connections but never responds', () => {
  it('is skipped within half the session timeout', async () => {
    const other = fixture.addServer(2);
    for (const seed of [1, 2, 3, 4]) {
      fixture.zookeeper.state = seed % 2 === 0 ? 'paused' : 'mute';
      const startedAtMs = fixture.time.nowMs;
      const { session } = await fixture.open({ ports: [1, 2], seed });
      assert.ok(fixture.time.nowMs - startedAtMs <= sessionTimeoutMs / 2);
      await fixture.settle(session.stop());
    }
    assert.equal(other.requests.get('connect'), 4);
    assert.equal(other.connectionCount, 0);
    fixture.zookeeper.state = 'up';
  });

  it('is skipped in time even when two of three servers hang', async () => {
    fixture.zookeeper.state = 'mute';
    fixture.addServer(2).state = 'paused';
    fixture.addServer(3);
    let triedMost = 0;
    for (let seed = 1; seed <= 12; seed++) {
      const startedAtMs = fixture.time.nowMs;
      fixture.socketCount = 0;
      const { session } = await fixture.open({ ports: [1, 2, 3], seed });
      const tookMs = fixture.time.nowMs - startedAtMs;
      assert.ok(tookMs <= sessionTimeoutMs / 2, `connected after ${tookMs} ms`);
      triedMost = Math.max(triedMost, fixture.socketCount);
      await fixture.settle(session.stop());
    }
    assert.equal(triedMost, 3);
    fixture.zookeeper.state = 'up';
  });

  it('is abandoned while its session resumes on another server', async () => {
    const other = fixture.addServer(2);
    other.shareWith(fixture.zookeeper);
    const { session, changes } = await fixture.open({ ports: [1, 2] });
    const { sessionId } = session;
    const [held, free] =
      fixture.zookeeper.connectionCount === 1
        ? [fixture.zookeeper, other]
        : [other, fixture.zookeeper];
    held.state = 'down';
    await fixture.time.until(() => free.connectionCount === 1);
    await fixture.time.until(() => session.state === 'connected');
    assert.equal(session.sessionId, sessionId);
    assert.deepEqual(
      changes.map(({ state }) => state),
      ['connected', 'suspended', 'connected'],
    );
  });
});

describe('a partial frame', () => {
  it('does not corrupt the next connection', async () => {
    const { session } = await fixture.open();
    const { sessionId } = session;
    fixture.zookeeper.injectFault('children', 'cut');
    assert.equal(await fixture.codeOf(session.children('/')), 'CONNECTION_LOST');
    await fixture.time.until(() => session.state === 'connected', 1_000);
    assert.equal(session.sessionId, sessionId);
    assert.deepEqual(await fixture.settle(session.children('/')), []);
  });
});

describe('unexpected server behaviour', () => {
  for (const number of [-118, -125, -127, 77]) {
    it(`does not crash the process: error code ${number}`, async () => {
      const { session, changes } = await fixture.open();
      const { sessionId } = session;
      fixture.zookeeper.injectFault('get', number);
      const codes = Promise.all([session.get('/'), session.children('/')].map(codeOf));
      assert.deepEqual(await fixture.settle(codes), ['CONNECTION_LOST', 'CONNECTION_LOST']);
      await fixture.time.until(() => session.state === 'connected', 1_000);
      assert.equal(session.sessionId, sessionId);
      assert.deepEqual(await fixture.settle(session.children('/')), []);
      assert.deepEqual(
        changes.map(({ state }) => state),
        ['connected', 'suspended', 'connected'],
      );
    });
  }

  it('does not crash the process: an unknown event type', async () => {
    const { session } = await fixture.open();
    fixture.zookeeper.sendEvent(7, '/a');
    await fixture.time.advance(2);
    assert.equal(session.state, 'suspended');
    await fixture.time.until(() => session.state === 'connected', 1_000);
  });

  it('does not crash the process: garbage', async () => {
    const { session } = await fixture.open();
    fixture.zookeeper.sendRaw(Buffer.from('000000040badf00d', 'hex'));
    await fixture.time.until(() => session.state === 'suspended', 1_000);
    await fixture.time.until(() => session.state === 'connected', 1_000);
  });

  it('does not crash the process: 4,000 events in one chunk', async () => {
    const { session, changes } = await fixture.open();
    fixture.zookeeper.sendEvent(3, '/a', 4_000);
    await fixture.time.advance(2);
    assert.equal(session.state, 'connected');
    assert.equal(changes.length, 1);
  });

  it('causes a backoff when connections close immediately', async () => {
    const { session } = await fixture.open();
    const before = fixture.zookeeper.requests.get('connect') ?? 0;
    const untilMs = fixture.time.nowMs + 10_000;
    while (fixture.time.nowMs < untilMs) {
      if (session.state === 'connected') fixture.zookeeper.sendEvent(7, '/a');
      await fixture.time.advance(10);
    }
    const connects = (fixture.zookeeper.requests.get('connect') ?? 0) - before;
    assert.ok(connects <= 20, `${connects} connections in 10 s`);
  });
});

describe('a call', () => {
  it('times out after half the session timeout', async () => {
    const { session } = await fixture.open();
    fixture.zookeeper.state = 'mute';
    const startedAtMs = fixture.time.nowMs;
    assert.equal(await fixture.codeOf(session.children('/')), 'TIMEOUT');
    assert.equal(fixture.time.nowMs - startedAtMs, sessionTimeoutMs / 2);
    fixture.zookeeper.state = 'up';
  });

  it('fails when the connection closes', async () => {
    const { session } = await fixture.open();
    fixture.zookeeper.state = 'paused';
    const code = codeOf(session.set('/a', bytes('1')));
    fixture.zookeeper.dropConnections();
    assert.equal(await fixture.settle(code), 'CONNECTION_LOST');
    fixture.zookeeper.state = 'up';
  });

  it('is refused unless connected, and never sent later', async () => {
    const { session } = fixture.create();
    assert.equal(
      await fixture.codeOf(session.createPersistent('/early', bytes(''))),
      'NOT_CONNECTED',
    );
    fixture.zookeeper.state = 'down';
    session.start();
    await fixture.time.advance(500);
    assert.equal(
      await fixture.codeOf(session.createPersistent('/early', bytes(''))),
      'NOT_CONNECTED',
    );
    fixture.zookeeper.state = 'up';
    await fixture.time.until(() => session.state === 'connected');
    await fixture.time.advance(sessionTimeoutMs);
    assert.deepEqual(fixture.zookeeper.znodes.paths, ['/']);
  });

  it('is refused while 1,000 calls are pending', async () => {
    const { session } = await fixture.open();
    fixture.zookeeper.state = 'paused';
    const open = Array.from({ length: 1_000 }, () => session.exists('/'));
    assert.equal(await codeOf(session.exists('/')), 'OVERLOADED');
    fixture.zookeeper.state = 'up';
    await fixture.settle(Promise.all(open));
    assert.equal(await fixture.codeOf(session.exists('/')), 'OK');
  });
});

describe('an expired session', () => {
  it('is abandoned and replaced immediately', async () => {
    const { session, changes } = await fixture.open();
    const first = session.sessionId;
    await fixture.settle(session.createEphemeral('/a', bytes('1')));
    fixture.zookeeper.expire(first ?? 0n);
    await fixture.time.until(() => changes.length === 4, 1_000);
    assert.deepEqual(
      changes.map(({ state, isNewSession }) => [state, isNewSession]),
      [
        ['connected', true],
        ['suspended', false],
        ['lost', false],
        ['connected', true],
      ],
    );
    assert.notEqual(session.sessionId, first);
    assert.equal(await fixture.settle(session.exists('/a')), undefined);
    const stat = await fixture.settle(session.createEphemeral('/a', bytes('1')));
    assert.equal(stat.ephemeralOwner, session.sessionId);
  });

  it('is also detected from the error of a call', async () => {
    const { session, changes } = await fixture.open();
    fixture.zookeeper.injectFault('get', -112);
    assert.equal(await fixture.codeOf(session.get('/')), 'SESSION_EXPIRED');
    await fixture.time.until(() => session.state === 'connected', 1_000);
    assert.deepEqual(
      changes.map(({ state }) => state),
      ['connected', 'lost', 'connected'],
    );
  });

  it('leaves no watch of the old session behind, and new ones work', async () => {
    const { session } = await fixture.open();
    let events = 0;
    const onChange = () => {
      events++;
    };
    session.onState((state) => {
      if (state === 'connected') session.children('/', onChange).catch(() => undefined);
    });
    await fixture.settle(session.children('/', () => assert.fail('a watch of the old session')));
    fixture.zookeeper.expire(session.sessionId ?? 0n);
    await fixture.time.until(() => session.state === 'suspended', 100);
    await fixture.time.until(() => session.state === 'connected', 1_000);
    await fixture.time.advance(5);
    assert.equal(fixture.zookeeper.znodes.watchCount, 1);
    fixture.zookeeper.znodes.create('/a', bytes(''), 0, 0n);
    await fixture.time.advance(5);
    assert.equal(events, 1);
  });
});

describe('stopping a session', () => {
  it('works before the first connection', async () => {
    fixture.zookeeper.state = 'down';
    const { session } = fixture.create();
    session.start();
    await fixture.settle(session.stop());
    const unstarted = fixture.create().session;
    await fixture.settle(unstarted.stop());
    assert.equal(session.state, 'lost');
  });

  it('works while connecting', async () => {
    const { session } = fixture.create();
    session.start();
    await fixture.time.advance(1);
    await fixture.settle(session.stop());
    await fixture.time.advance(10);
    assert.deepEqual(fixture.zookeeper.sessionIds.length <= 1, true);
    assert.equal(fixture.zookeeper.connectionCount, 0);
  });

  it('takes a second at most with a hung server', async () => {
    const { session } = await fixture.open();
    fixture.zookeeper.state = 'mute';
    const startedAtMs = fixture.time.nowMs;
    await fixture.settle(session.stop());
    assert.equal(fixture.time.nowMs - startedAtMs, 1_000);
    await fixture.time.advance(5);
    assert.equal(fixture.zookeeper.connectionCount, 0);
  });

  it('deletes its ephemeral znodes immediately and rejects further calls', async () => {
    const { session, changes } = await fixture.open();
    await fixture.settle(session.createEphemeral('/a', bytes('1')));
    const startedAtMs = fixture.time.nowMs;
    await fixture.settle(session.stop());
    assert.ok(fixture.time.nowMs - startedAtMs < 100);
    assert.equal(fixture.zookeeper.znodes.has('/a'), false);
    assert.deepEqual(fixture.zookeeper.sessionIds, []);
    assert.equal(await fixture.codeOf(session.exists('/')), 'NOT_CONNECTED');
    assert.deepEqual(
      changes.map(({ state }) => state),
      ['connected'],
    );
  });
});

describe('a create whose response is lost', () => {
  it('succeeds without being resent', async () => {
    const { session } = await fixture.open();
    fixture.zookeeper.injectFault('create', 'drop');
    const stat = await fixture.settle(session.createEphemeral('/a', bytes('1')));
    assert.equal(stat.ephemeralOwner, session.sessionId);
    assert.equal(fixture.zookeeper.requests.get('create'), 1);
  });

  it('is reported as not applied if the znode is missing', async () => {
    const { session } = await fixture.open();
    fixture.zookeeper.injectFault('create', 'lose');
    const error = await fixture.settle(
      session.createEphemeral('/a', bytes('1')).catch((thrown: unknown) => thrown),
    );
    assert.ok(error instanceof ZookeeperError);
    assert.equal(error.code, 'CONNECTION_LOST');
    assert.equal(error.mayHaveApplied, false);
    assert.equal(fixture.zookeeper.requests.get('create'), 1);
  });

  it('has an unknown outcome if the session is also lost', async () => {
    const { session } = await fixture.open();
    fixture.zookeeper.injectFault('create', 'drop');
    const failed = session.createEphemeral('/a', bytes('1')).catch((thrown: unknown) => thrown);
    await fixture.time.until(() => session.state === 'suspended', 100);
    fixture.zookeeper.state = 'down';
    const error = await fixture.settle(failed);
    assert.ok(error instanceof ZookeeperError);
    assert.equal(error.code, 'CONNECTION_LOST');
    assert.equal(error.mayHaveApplied, true);
    fixture.zookeeper.state = 'up';
  });

  it('has an unknown outcome if the session expires and is replaced', async () => {
    const { session } = await fixture.open();
    const { sessionId = 0n } = session;
    fixture.zookeeper.injectFault('create', 'drop');
    const failed = session.createEphemeral('/a', bytes('1')).catch((thrown: unknown) => thrown);
    await fixture.time.until(() => session.state === 'suspended', 100);
    fixture.zookeeper.expire(sessionId);
    const error = await fixture.settle(failed);
    assert.ok(error instanceof ZookeeperError);
    assert.equal(error.mayHaveApplied, true);
  });

  it('succeeds on retry only if this session owns the znode', async () => {
    const { session } = await fixture.open();
    const first = await fixture.settle(session.createEphemeral('/a', bytes('1')));
    const again = await fixture.settle(session.createEphemeral('/a', bytes('1')));
    assert.equal(again.czxid, first.czxid);
    const other = await fixture.open();
    assert.equal(
      await fixture.codeOf(other.session.createEphemeral('/a', bytes('1'))),
      'NODE_EXISTS',
    );
  });

  it('is skipped for an existing znode, where ACLs may forbid it', async () => {
    const { session } = await fixture.open({ root: '/quorate' });
    await fixture.settle(session.ensure('/'));
    const noAuth = -102;
    fixture.zookeeper.injectFault('create', noAuth);
    assert.equal(await fixture.codeOf(session.ensure('/')), 'OK');
    assert.equal(await fixture.codeOf(session.ensure('/members')), 'NO_AUTH');
  });

  it('finds a sequential znode by its random prefix', async () => {
    const { session } = await fixture.open();
    await fixture.settle(session.ensure('/election'));
    const other = await fixture.open({ seed: 9 });
    const [theirs] = [
      await fixture.settle(other.session.createSequential('/election/n-', bytes(''))),
    ];
    fixture.zookeeper.injectFault('create', 'drop');
    const path = await fixture.settle(session.createSequential('/election/n-', bytes('x')));
    assert.match(path, /^\/election\/n-[0-9a-f]{32}-0000000001$/);
    assert.notEqual(path, theirs);
    const stat = await fixture.settle(session.exists(path));
    assert.equal(stat?.ephemeralOwner, session.sessionId);
    assert.equal((await fixture.settle(session.children('/election')))?.length, 2);
  });
});

describe('connecting', () => {
  it('preserves IPv6 addresses', async () => {
    const { hosts, connect } = fixture.recordHosts();
    const session = fixture.createWith(connect, [{ host: '::1', port: 1 }]);
    session.start();
    await fixture.time.until(() => session.state === 'connected');
    assert.deepEqual(hosts, ['::1']);
  });

  it('recovers after a minute without any server', async () => {
    fixture.zookeeper.state = 'down';
    const { session, changes } = fixture.create();
    session.start();
    await fixture.time.advance(60_000);
    assert.equal(session.state, 'lost');
    assert.deepEqual(changes, []);
    fixture.zookeeper.state = 'up';
    await fixture.time.until(() => session.state === 'connected', 1_100);
  });
});

describe('64-bit numbers', () => {
  it('are exact and compare with ===', async () => {
    const one = await fixture.open();
    const two = await fixture.open();
    const stat = await fixture.settle(one.session.createEphemeral('/a', bytes('1')));
    assert.equal(stat.ephemeralOwner === one.session.sessionId, true);
    assert.equal(stat.ephemeralOwner === two.session.sessionId, false);
    assert.equal(Number(one.session.sessionId), Number(two.session.sessionId));
    assert.deepEqual(fixture.zookeeper.sessionIds, [one.session.sessionId, two.session.sessionId]);
  });
});

describe('a process that was paused', () => {
  it('treats its session as suspended as soon as it resumes', async () => {
    const { session } = await fixture.open();
    let stateAtOnce: string | undefined;
    fixture.host.schedule(10, () => {
      stateAtOnce = session.state;
    });
    fixture.host.pause();
    await fixture.time.advance(sessionTimeoutMs + 1_000);
    fixture.host.resume();
    assert.equal(stateAtOnce, 'suspended');
  });

  it('learns that its session has expired, and opens another', async () => {
    const { session, changes } = await fixture.open();
    const first = session.sessionId;
    fixture.host.pause();
    await fixture.time.advance(sessionTimeoutMs * 3);
    fixture.host.resume();
    assert.notEqual(session.state, 'connected');
    await fixture.time.until(() => session.state === 'connected', 1_000);
    assert.notEqual(session.sessionId, first);
    assert.equal(changes.at(-1)?.isNewSession, true);
    assert.deepEqual(
      changes.map(({ state }) => state),
      ['connected', 'suspended', 'lost', 'connected'],
    );
  });

  it('keeps its session if the server was paused too', async () => {
    const { session, changes } = await fixture.open();
    const first = session.sessionId;
    fixture.host.pause();
    fixture.zookeeper.state = 'paused';
    fixture.zookeeper.keepSessions();
    await fixture.time.advance(sessionTimeoutMs * 2);
    fixture.host.resume();
    assert.equal(session.state, 'suspended');
    assert.deepEqual(
      changes.map(({ state }) => state),
      ['connected', 'suspended'],
    );
    await fixture.time.advance(sessionTimeoutMs / 8);
    fixture.zookeeper.state = 'up';
    await fixture.time.until(() => session.state === 'connected', 100);
    assert.equal(session.sessionId, first);
    assert.deepEqual(
      changes.map(({ state }) => state),
      ['connected', 'suspended', 'connected'],
    );
  });

  it('abandons the session without a response within a quarter of the timeout', async () => {
    const { session } = await fixture.open();
    fixture.host.pause();
    fixture.zookeeper.state = 'mute';
    await fixture.time.advance(sessionTimeoutMs * 2);
    fixture.host.resume();
    assert.equal(session.state, 'suspended');
    await fixture.time.until(() => session.state === 'lost', (sessionTimeoutMs * 3) / 8 + 1);
  });
});

describe('a session', () => {
  it('survives a server that lost its data', async () => {
    const { session, changes } = await fixture.open();
    for (let change = 0; change < 5; change++) {
      await fixture.settle(session.createPersistent(`/a${change}`, bytes('')));
    }
    fixture.zookeeper.state = 'down';
    fixture.zookeeper.empty();
    await fixture.time.advance(100);
    fixture.zookeeper.state = 'up';
    await fixture.time.until(() => changes.length === 4, sessionTimeoutMs * 2);
    assert.deepEqual(
      changes.map(({ state }) => state),
      ['connected', 'suspended', 'lost', 'connected'],
    );
    assert.deepEqual(await fixture.settle(session.children('/')), []);
  });

  it('resumes after a short outage', async () => {
    const { session, changes } = await fixture.open();
    const { sessionId } = session;
    await fixture.settle(session.createEphemeral('/a', bytes('1')));
    fixture.zookeeper.state = 'down';
    await fixture.time.advance(sessionTimeoutMs / 4);
    fixture.zookeeper.state = 'up';
    await fixture.time.until(() => session.state === 'connected', 1_100);
    assert.equal(session.sessionId, sessionId);
    assert.equal(changes.at(-1)?.isNewSession, false);
    assert.equal((await fixture.settle(session.exists('/a')))?.ephemeralOwner, sessionId);
  });

  it('does not resume on a server that is behind its last zxid', async () => {
    const behind = fixture.addServer(2);
    behind.shareWith(fixture.zookeeper);
    behind.znodes = new FakeZnodes();
    behind.state = 'down';
    const { session } = await fixture.open({ ports: [1, 2] });
    const { sessionId } = session;
    await fixture.settle(session.createPersistent('/a', bytes('')));
    fixture.zookeeper.state = 'down';
    behind.state = 'up';
    await fixture.time.advance(sessionTimeoutMs / 4);
    assert.equal(session.state, 'suspended');
    assert.ok((behind.requests.get('connect') ?? 0) > 0);
    fixture.zookeeper.state = 'up';
    await fixture.time.until(() => session.state === 'connected');
    assert.equal(session.sessionId, sessionId);
    assert.notEqual(await fixture.settle(session.exists('/a')), undefined);
  });

  it('does not leak listeners when polling an unchanged znode', async () => {
    const { session } = await fixture.open();
    const warnings: string[] = [];
    const onWarning = ({ message }: Error) => warnings.push(message);
    process.on('warning', onWarning);
    const onChange = () => undefined;
    for (let read = 0; read < 50; read++) {
      await fixture.settle(session.children('/', onChange));
      await fixture.settle(session.get('/', onChange));
    }
    process.off('warning', onWarning);
    assert.deepEqual(warnings, []);
  });

  it('calls listeners outside the client library, which would catch their exceptions', async () => {
    const { session } = fixture.create();
    const stacks: string[] = [];
    const keep = () => {
      const { stackTraceLimit } = Error;
      Error.stackTraceLimit = 100;
      stacks.push(new Error().stack ?? '');
      Error.stackTraceLimit = stackTraceLimit;
    };
    session.onState(keep);
    session.start();
    await fixture.time.until(() => session.state === 'connected');
    await fixture.settle(session.exists('/a', keep));
    await fixture.settle(session.createPersistent('/a', bytes('')));
    assert.equal(stacks.length, 2);
    for (const stack of stacks) assert.doesNotMatch(stack, /ConnectionManager/);
  });

  it('leaks nothing over 1,000 disconnects and expirations', async () => {
    const { session, changes } = await fixture.open();
    let events = 0;
    const onChange = () => {
      events++;
    };
    session.onState((state) => {
      if (state === 'connected') session.children('/', onChange).catch(() => undefined);
    });
    changes.length = 0;
    const cycle = async (round: number) => {
      const { zookeeper } = fixture;
      if (round % 3 === 0) zookeeper.dropConnections();
      else if (round % 3 === 1) zookeeper.expire(session.sessionId ?? 0n);
      else zookeeper.sendEvent(7, '/a');
      await fixture.until(() => changes.some(({ state }) => state === 'connected'));
      await fixture.time.advance(3);
      assert.ok(fixture.clock.timerCount <= 3, `${fixture.clock.timerCount} timers`);
      assert.equal(zookeeper.connectionCount, 1);
      assert.equal(zookeeper.sessionIds.length, 1);
      assert.equal(zookeeper.znodes.watchCount, 1);
      changes.length = 0;
    };
    for (let round = 0; round < 99; round++) await cycle(round);
    await fixture.time.advance(sessionTimeoutMs * 2);
    const before = heapBytes();
    for (let round = 0; round < 999; round++) await cycle(round);
    await fixture.time.advance(sessionTimeoutMs * 2);
    const grown = heapBytes() - before;
    assert.ok(grown < 1_500_000, `${grown} bytes more`);
    fixture.zookeeper.znodes.create('/a', bytes(''), 0, 0n);
    await fixture.time.advance(5);
    assert.equal(events, 1);
  });
});
