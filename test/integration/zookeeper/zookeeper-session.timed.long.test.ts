/**
 * Sessions with a real ZooKeeper that is paused, killed, restarted and wiped. Skipped if ZooKeeper
 * is not installed; test/unit/zookeeper/zookeeper-session.slow.test.ts covers the same cases on the fake
 * server.
 */

import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import { queryObjects } from 'node:v8';
import type { LocalZookeeper } from '../../../src/cli/cluster/local-zookeeper.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import { ZookeeperMembership } from '../../../src/server/membership/zookeeper-membership.ts';
import type {
  OpenConnection,
  OpenedSession,
  ServerAddress,
} from '../../../src/zookeeper/connection.ts';
import { clientConnections } from '../../../src/zookeeper/zookeeper-connection.ts';
import { ZookeeperSession } from '../../../src/zookeeper/zookeeper-session.ts';
import { contextOf, ringOf } from '../../support/cluster/node-context.ts';
import { zookeeperSessionConformance } from '../../support/conformance/zookeeper-session.ts';
import { byLength, isSoak } from '../../support/long-suite.ts';
import { until } from '../../support/processes.ts';
import { settlesBeforeTimer } from '../../support/runtime/timer-order.ts';
import { FakeZookeeper } from '../../support/zookeeper/fake-zookeeper.ts';
import { recordChanges, type SessionChange } from '../../support/zookeeper/session-changes.ts';
import { skipWithoutZookeeper, startZookeeper } from '../../support/zookeeper/zookeeper.ts';

const sessionTimeoutMs = 2_000;
const skip = skipWithoutZookeeper();
const clock = new SystemClock();
const random = new SystemRandom();
/** How often sessions are made to expire. */
const rounds = byLength({ ci: 4, release: 10, soak: 100 });
/** The server expires a session on the first 500 ms tick after its timeout. */
const idleMs = isSoak ? 10 * sessionTimeoutMs : sessionTimeoutMs + 1_000;
const bytes = (text: string) => Buffer.from(text);

let zookeeper: LocalZookeeper;
let sessions: ZookeeperSession[] = [];
let memberships: ZookeeperMembership[] = [];
let rootNumber = 0;
/** The most recent session handshake responses. */
let opened: readonly OpenedSession[] = [];

const connect: OpenConnection = (request, listener) =>
  clientConnections()(request, {
    onChange: listener.onChange,
    onEnd: listener.onEnd,
    onOpen: (session) => {
      opened = [...opened.slice(-9), session];
      listener.onOpen(session);
    },
  });

function create(port = zookeeper.port, root = '', timeoutMs = sessionTimeoutMs): ZookeeperSession {
  const servers: readonly ServerAddress[] = [{ host: '127.0.0.1', port }];
  const session = new ZookeeperSession(
    { clock, random, logger: silentLogger, connect },
    { servers, root, sessionTimeoutMs: timeoutMs },
  );
  sessions.push(session);
  return session;
}

async function open(port?: number, root?: string, timeoutMs?: number) {
  const session = create(port, root, timeoutMs);
  const changes = recordChanges(session);
  session.start();
  await until('connected', () => session.state === 'connected');
  return { session, changes };
}

/** How many objects are in use after garbage was collected. */
const liveObjects = () => Number(queryObjects(Object, { format: 'count' }));

/** The timers, sockets and other resources that keep this process alive. */
const resources = () => process.getActiveResourcesInfo();

/** The resources that are open in addition to `baseline`. */
function resourcesBeyond(baseline: readonly string[]): string[] {
  const extra = resources();
  for (const kind of baseline) if (extra.includes(kind)) extra.splice(extra.indexOf(kind), 1);
  return extra;
}

const statesOf = (changes: readonly SessionChange[]) => changes.map(({ state }) => state);

async function stopSessions(): Promise<void> {
  await Promise.all(memberships.map((membership) => membership.stop()));
  memberships = [];
  await Promise.all(sessions.map((session) => session.stop()));
  sessions = [];
}

/** Simulates expiry by closing the session from another connection, using its id and password. */
async function closeFromOutside(session: ZookeeperSession): Promise<void> {
  const proof = opened.find(({ sessionId }) => sessionId === session.sessionId);
  assert.ok(proof);
  await new Promise<void>((resolve) => {
    const server = { host: '127.0.0.1', port: zookeeper.port };
    const connection = clientConnections()(
      { server, sessionTimeoutMs, resume: { ...proof, lastZxid: 0n } },
      {
        onOpen: () => connection.closeSession(),
        onChange: () => undefined,
        onEnd: () => resolve(),
      },
    );
  });
}

describe('sessions with a real ZooKeeper', { skip }, () => {
  before(async () => {
    const started = await startZookeeper();
    assert.ok(started);
    zookeeper = started;
  });

  afterEach(stopSessions);

  after(() => zookeeper.stop());

  zookeeperSessionConformance('a real ZooKeeper', async () => {
    const root = `/test/root${++rootNumber}`;
    return {
      open: async () => (await open(undefined, root)).session,
      settle: (promise) => promise,
      until: (condition) => until('the condition holds', condition),
      stop: stopSessions,
    };
  });

  it('survive a server restart that keeps its data', async () => {
    const { session, changes } = await open();
    const { sessionId } = session;
    await session.createEphemeral('/restarted', bytes('1'));
    await zookeeper.kill();
    await until('suspended', () => session.state === 'suspended');
    await zookeeper.start();
    await until('connected', () => session.state === 'connected');
    if (session.sessionId === sessionId) {
      assert.deepEqual(statesOf(changes), ['connected', 'suspended', 'connected']);
      assert.equal((await session.exists('/restarted'))?.ephemeralOwner, sessionId);
    } else {
      // After a slow restart the session is lost, and its ephemeral znode expires with it.
      assert.deepEqual(statesOf(changes), ['connected', 'suspended', 'lost', 'connected']);
    }
  });

  it('are lost during a long outage and replaced afterwards', async () => {
    const { session, changes } = await open();
    await zookeeper.kill();
    await until('lost', () => session.state === 'lost', sessionTimeoutMs);
    await zookeeper.start();
    await until('connected', () => session.state === 'connected', 3_000);
    assert.equal(changes.at(-1)?.isNewSession, true);
    const stat = await session.createEphemeral('/new', bytes('1'));
    assert.equal(stat.ephemeralOwner, session.sessionId);
  });

  it('survive a server that comes back empty', async () => {
    const { session, changes } = await open();
    await session.createPersistent('/before', bytes('1'));
    for (let change = 0; change < 20; change++) await session.set('/before', bytes(`${change}`));
    await zookeeper.kill();
    zookeeper.empty();
    await zookeeper.start();
    await until('a new session', () => changes.at(-1)?.isNewSession === true && changes.length > 2);
    assert.equal(await session.exists('/before'), undefined);
  });

  it('detect a paused server within two thirds of the timeout, and reconnect', async () => {
    // The last third of the timeout is the margin for a slow host.
    const timeoutMs = 4 * sessionTimeoutMs;
    const { session, changes } = await open(undefined, undefined, timeoutMs);
    assert.ok(zookeeper.pid);
    process.kill(zookeeper.pid, 'SIGSTOP');
    const stoppedAtMs = performance.now();
    await until('suspended', () => session.state === 'suspended', timeoutMs);
    await until('lost', () => session.state === 'lost', timeoutMs);
    const lostMs = performance.now() - stoppedAtMs;
    assert.ok(lostMs < timeoutMs, `lost after ${lostMs} ms`);
    const other = create();
    other.start();
    assert.ok(await settlesBeforeTimer(other.stop(), 1_500));
    process.kill(zookeeper.pid, 'SIGCONT');
    await until('connected', () => session.state === 'connected', 20_000);
    assert.equal(changes.at(-1)?.isNewSession, true);
  });

  it('close within a second while the server is paused', async () => {
    const { session } = await open();
    assert.ok(zookeeper.pid);
    process.kill(zookeeper.pid, 'SIGSTOP');
    const startedAtMs = performance.now();
    const isInTime = await settlesBeforeTimer(session.stop(), 1_500);
    const tookMs = performance.now() - startedAtMs;
    process.kill(zookeeper.pid, 'SIGCONT');
    assert.ok(tookMs > 900 && isInTime, `${tookMs} ms`);
  });

  it('detect repeated expiry without leaking resources', async (t) => {
    const session = create(undefined, '/expiring');
    const changes = recordChanges(session);
    // Add membership, as in a real node. It registers again after each expiry.
    const membership = new ZookeeperMembership({
      ...contextOf(clock, ringOf('replica0')),
      session,
      own: { host: '127.0.0.1', port: 1, incarnation: 1n },
      clusterId: () => 'cluster',
      startupWindowMs: 0,
    });
    const isRegistered = async () =>
      (await session.exists('/members/replica0').catch(() => undefined))?.ephemeralOwner ===
        session.sessionId && membership.view().leader === 'replica0';
    memberships.push(membership);
    await membership.start(5_000);
    await until('it is registered', isRegistered);
    // The final check runs inside `until`, which has a timer of its own.
    const resourcesBefore = [...resources(), 'Timeout'];
    // Warm-up excludes one-time allocations, and counting objects excludes compiled code.
    const warmUp = Math.ceil(rounds / 5);
    let objectsBefore = 0;
    let startMs = 0;
    for (let round = -warmUp; round < rounds; round++) {
      if (round === 0) {
        objectsBefore = liveObjects();
        startMs = performance.now();
      }
      changes.length = 0;
      const { sessionId } = session;
      // On a stalled machine, the session may be suspended briefly.
      await until('it has a znode', () =>
        session.createEphemeral('/again', bytes(`${round}`)).then(Boolean, () => false),
      );
      while (session.sessionId === sessionId) {
        // The connections compete for the session, and the client may regain it before the close.
        await closeFromOutside(session);
        await until('connected again', () => session.state === 'connected');
      }
      // No suspension precedes the loss if the server answers a request with SESSION_EXPIRED.
      assert.deepEqual(statesOf(changes).slice(-2), ['lost', 'connected']);
      assert.equal(changes.at(-1)?.isNewSession, true);
      await until('its znode is gone', () =>
        session.exists('/again').then(
          (stat) => stat === undefined,
          () => false,
        ),
      );
      await until('it is registered again', isRegistered);
    }
    const moreObjects = liveObjects() - objectsBefore;
    t.diagnostic(
      `${rounds} expiries in ${Math.round(performance.now() - startMs)} ms, ${moreObjects} more objects`,
    );
    await until(
      () => `nothing more is open: ${resourcesBeyond(resourcesBefore)}`,
      () => resourcesBeyond(resourcesBefore).length === 0,
    );
    assert.ok(moreObjects < 100 + 2 * rounds, `${moreObjects} more objects`);
  });

  it('stay alive while the client is idle for longer than the timeout', async () => {
    const { session, changes } = await open();
    const { sessionId } = session;
    await session.createEphemeral('/idle', bytes('1'));
    const untilMs = performance.now() + idleMs;
    await until('the time is over', () => performance.now() > untilMs, 2 * idleMs);
    assert.deepEqual(statesOf(changes), ['connected']);
    assert.equal((await session.exists('/idle'))?.ephemeralOwner, sessionId);
  });

  it('are not trusted after the event loop blocks for longer than the timeout', async () => {
    const { session, changes } = await open();
    const { sessionId } = session;
    const endMs = performance.now() + sessionTimeoutMs * 1.75;
    while (performance.now() < endMs);
    assert.equal(session.state, 'suspended');
    await until('a new session', () => changes.at(-1)?.isNewSession === true && changes.length > 1);
    assert.deepEqual(statesOf(changes), ['connected', 'suspended', 'lost', 'connected']);
    assert.notEqual(session.sessionId, sessionId);
  });
});

describe('sessions over TCP with the fake ZooKeeper', () => {
  afterEach(stopSessions);

  it('leak no sockets across repeated disconnects', async () => {
    const fake = new FakeZookeeper(clock);
    const port = await fake.listen();
    const { session, changes } = await open(port);
    for (let round = 0; round < rounds; round++) {
      changes.length = 0;
      if (round % 2 === 0) fake.dropConnections();
      else fake.expire(session.sessionId ?? 0n);
      await until('connected again', () => statesOf(changes).includes('connected'));
    }
    await until('one connection', () => fake.connectionCount === 1);
    await session.stop();
    await until('no connection', () => fake.connectionCount === 0);
    await fake.stop();
  });
});
