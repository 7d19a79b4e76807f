import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Ring } from '../../../../src/model/ring.ts';
import { clockAtMs } from '../../../../src/model/version.ts';
import { silentLogger } from '../../../../src/runtime/logger.ts';
import {
  registeredHost,
  ZookeeperMembership,
} from '../../../../src/server/membership/zookeeper-membership.ts';
import { encodeMember } from '../../../../src/zookeeper/znode-data.ts';
import { contextOf, ringOf } from '../../../support/cluster/node-context.ts';
import { membershipConformance } from '../../../support/conformance/membership.ts';
import { SimulatedHost } from '../../../support/simulated-time.ts';
import { bytes, sessionTimeoutMs, ZookeeperFixture } from '../../zookeeper/zookeeper-fixture.ts';

const nodes = ['replica0', 'replica1', 'replica2'];
const ring = ringOf(...nodes);

/** A ring member connected to the fake server. The port distinguishes processes with one name. */
function join(
  fixture: ZookeeperFixture,
  node: string,
  incarnation: bigint,
  port = 1,
  clusterId = 'cluster',
  versionBaseline = 0n,
) {
  const session = fixture.create().session;
  const own = { host: '127.0.0.1', port, incarnation };
  const errors: string[] = [];
  const logger = { ...silentLogger, error: (sentence: string) => errors.push(sentence) };
  const membership = new ZookeeperMembership({
    ...contextOf(fixture.clock, new Ring({ ...ring, versionBaseline })),
    node,
    logger,
    session,
    own,
    clusterId: () => clusterId,
    startupWindowMs: 3_000,
  });
  const recovered: string[] = [];
  membership.onRecovered((name) => recovered.push(name));
  const started = membership.start(2_000);
  return { membership, session, recovered, errors, started };
}

async function joinAll(fixture = new ZookeeperFixture(), clusterId?: string) {
  const members = nodes.map((node, index) =>
    join(fixture, node, BigInt(index + 10), 9_090 + index, clusterId),
  );
  await fixture.time.advance(1_000);
  return { fixture, members };
}

membershipConformance('ZookeeperMembership without a server', async (names) => {
  const fixture = new ZookeeperFixture();
  const membership = new ZookeeperMembership({
    ...contextOf(fixture.clock, ringOf(...names)),
    session: fixture.create().session,
    own: { host: 'h', port: 1, incarnation: 1n },
    clusterId: () => '',
    startupWindowMs: 3_000,
  });
  return { membership };
});

describe('ZookeeperMembership', () => {
  it('shows every registered node to every other, with its incarnation', async () => {
    const { members } = await joinAll();
    for (const { membership } of members) {
      const { state, registered, incarnations } = membership.view();
      assert.equal(state, 'connected');
      assert.deepEqual([...(registered ?? [])].sort(), nodes);
      assert.deepEqual([...incarnations.values()], [10n, 11n, 12n]);
    }
  });

  it('takes over its own former registration at once, and keeps it', async () => {
    const fixture = new ZookeeperFixture();
    const observer = join(fixture, 'replica0', 10n);
    // A killed process leaves its registration until its session expires.
    const { session } = await fixture.open();
    await fixture.settle(session.ensure('/members'));
    const old = { host: '127.0.0.1', port: 7, incarnation: 11n };
    await fixture.settle(session.createEphemeral('/members/replica1', encodeMember(old)));
    await fixture.time.advance(500);
    assert.equal(observer.membership.view().incarnations.get('replica1'), 11n);
    observer.recovered.length = 0;
    const again = join(fixture, 'replica1', 77n, 7);
    await fixture.time.advance(500);
    assert.deepEqual(observer.recovered, ['replica1']);
    assert.equal(observer.membership.view().incarnations.get('replica1'), 77n);
    await fixture.settle(session.stop());
    await fixture.time.advance(3 * sessionTimeoutMs);
    for (const { membership } of [observer, again]) {
      assert.equal(membership.view().registered?.has('replica1'), true);
    }
  });

  it('does not take the name of a process at another address', async () => {
    const { fixture, members } = await joinAll();
    const { leader, standby } = members[0]?.membership.view() ?? assert.fail();
    const { errors } = join(fixture, leader ?? '', 99n, 4_000);
    await fixture.time.advance(12_000);
    const view = members[0]?.membership.view() ?? assert.fail();
    const incarnation = BigInt(nodes.indexOf(leader ?? '') + 10);
    assert.equal(view.incarnations.get(leader ?? ''), incarnation);
    // It does not take over the election znode either.
    assert.deepEqual([view.leader, view.standby], [leader, standby]);
    assert.deepEqual(errors, ['another process is registered under this name']);
  });

  it('yields its name to a second process with its address, and regains it afterwards', async () => {
    const { fixture, members } = await joinAll();
    const [observer = assert.fail(), first = assert.fail()] = members;
    observer.recovered.length = 0;
    const requests = () => [...fixture.zookeeper.requests.values()].reduce((sum, n) => sum + n, 0);
    const before = requests();
    const second = join(fixture, 'replica1', 99n, 9_091);
    await fixture.time.advance(3_000);
    assert.deepEqual(first.errors, ['another process is registered under this name']);
    assert.ok(requests() - before < 500, `${requests() - before} requests in 3 s`);
    // A real duplicate stops when its peers refuse it.
    await fixture.settle(second.membership.stop());
    await fixture.time.advance(1_000);
    assert.equal(observer.membership.view().incarnations.get('replica1'), 11n);
    assert.equal(observer.membership.view().registered?.has('replica1'), true);
  });

  it('leaves a registration with its address alone until a peer confirms it', async () => {
    const { fixture, members } = await joinAll();
    let isConfirmed = false;
    const second = new ZookeeperMembership({
      ...contextOf(fixture.clock, ring),
      node: 'replica1',
      session: fixture.create().session,
      own: { host: '127.0.0.1', port: 9_091, incarnation: 99n },
      clusterId: () => 'cluster',
      isConfirmed: () => isConfirmed,
      startupWindowMs: 3_000,
    });
    const registered = () => members[0]?.membership.view().incarnations.get('replica1');
    void second.start(2_000);
    await fixture.time.advance(12_000);
    assert.equal(registered(), 11n);
    isConfirmed = true;
    second.reportIncarnation('replica0', 10n);
    await fixture.time.advance(100);
    assert.equal(registered(), 99n);
  });

  it('recreates its registration after it is overwritten', async () => {
    const { fixture, members } = await joinAll();
    const { session } = await fixture.open();
    await fixture.settle(session.set('/members/replica1', bytes('garbage')));
    await fixture.time.advance(12_000);
    const late = join(fixture, 'replica0', 88n, 9_090);
    await fixture.time.advance(500);
    assert.equal(late.membership.view().incarnations.get('replica1'), 11n);
    assert.deepEqual(members[1]?.errors, []);
  });

  it('raises an alarm and keeps the ring when ZooKeeper comes back empty', async () => {
    const { fixture, members } = await joinAll();
    fixture.zookeeper.empty();
    await fixture.time.advance(3 * sessionTimeoutMs);
    const told = members.flatMap(({ errors }) => errors);
    assert.ok(
      told.some((sentence) => sentence.startsWith('ZooKeeper has lost its data')),
      `${told}`,
    );
    for (const { membership } of members) assert.equal(membership.problem, undefined);
  });

  it('keeps the last member list during a ZooKeeper outage and recovers afterwards', async () => {
    const { fixture, members } = await joinAll();
    fixture.zookeeper.state = 'down';
    await fixture.time.advance(4 * sessionTimeoutMs);
    for (const { membership } of members) {
      assert.equal(membership.view().state, 'lost');
      assert.equal(membership.view().registered?.size, 3);
    }
    fixture.zookeeper.state = 'up';
    await fixture.time.advance(2 * sessionTimeoutMs);
    for (const { membership } of members) {
      assert.equal(membership.view().state, 'connected');
      assert.equal(membership.view().registered?.size, 3);
    }
  });

  it('starts without ZooKeeper and registers once it is reachable', async () => {
    const fixture = new ZookeeperFixture();
    fixture.zookeeper.state = 'down';
    const { membership, started } = join(fixture, 'replica0', 5n);
    await fixture.time.settle(started);
    assert.notEqual(membership.view().state, 'connected');
    fixture.zookeeper.state = 'up';
    await fixture.time.advance(2 * sessionTimeoutMs);
    assert.deepEqual([...(membership.view().registered ?? [])], ['replica0']);
  });

  it('waits for a slow ZooKeeper: the cluster may not be ready', async () => {
    const fixture = new ZookeeperFixture();
    fixture.zookeeper.delayMs = 250;
    const { started, session } = join(fixture, 'replica0', 5n);
    let isStarted = false;
    void started.then(() => {
      isStarted = true;
    });
    await fixture.time.advance(3_000);
    assert.deepEqual([session.state, isStarted], ['connected', false]);
    await fixture.settle(started);
  });

  it('reports a denial, not an outage, while ZooKeeper requires authentication', async () => {
    const fixture = new ZookeeperFixture();
    for (let count = 0; count < 500; count++) {
      for (const kind of ['exists', 'get', 'children', 'create', 'multi'] as const)
        fixture.zookeeper.injectFault(kind, -124);
    }
    const { membership, errors } = join(fixture, 'replica0', 1n);
    for (let step = 0; step < 50; step++) {
      await fixture.time.advance(300);
      assert.match(membership.warning ?? '', /denies replica0 access/);
    }
    assert.equal(errors.length, 1);
    fixture.zookeeper.state = 'down';
    await fixture.time.advance(2 * sessionTimeoutMs);
    assert.match(membership.warning ?? '', /cannot reach ZooKeeper: start a majority/);
  });

  it('starts when ZooKeeper denies access, and logs that once', async () => {
    const fixture = new ZookeeperFixture();
    const invalidAccessList = -114;
    for (let count = 0; count < 100; count++)
      fixture.zookeeper.injectFault('create', invalidAccessList);
    const { started, errors } = join(fixture, 'replica0', 5n);
    await fixture.settle(started);
    assert.deepEqual(errors, ['reading or writing in ZooKeeper failed']);
  });

  it('reports a ring mismatch and does not register', async () => {
    const { fixture, members } = await joinAll();
    const session = fixture.create().session;
    const otherRing = ringOf('replica1', 'replica0', 'replica2');
    const other = new ZookeeperMembership({
      ...contextOf(fixture.clock, otherRing),
      session,
      own: { host: '127.0.0.1', port: 1, incarnation: 50n },
      clusterId: () => '',
      startupWindowMs: 3_000,
    });
    await fixture.time.settle(other.start(2_000));
    const difference = `is ${ring.digest()}, this node has ${otherRing.digest()}`;
    assert.ok(other.problem?.includes(difference), other.problem);
    assert.equal(members[0]?.membership.view().incarnations.get('replica1'), 11n);
  });

  it('stores the first cluster ID proposed', async () => {
    const { fixture, members } = await joinAll(undefined, '');
    const agreed = members.map(({ membership }, index) =>
      membership.register.agree({
        clusterId: `cluster ${index}`,
        versionBaseline: BigInt(index + 1),
      }),
    );
    const [first, ...others] = await fixture.time.settle(Promise.all(agreed));
    assert.match(`${first?.clusterId} ${first?.versionBaseline}`, /^cluster [012] [123]$/);
    assert.deepEqual(others, [first, first]);
    fixture.zookeeper.state = 'down';
    await fixture.time.advance(2 * sessionTimeoutMs);
    const away = members[0]?.membership.register.agree({
      clusterId: 'another',
      versionBaseline: 9n,
    });
    assert.equal(await fixture.time.settle(away ?? assert.fail()), undefined);
  });

  it('keeps the root of a stopped cluster from a restored copy of it', async () => {
    const fixture = new ZookeeperFixture();
    const idOf = (digit: number) => `${digit}`.repeat(16) + 'a'.repeat(16);
    const original = join(fixture, 'replica0', 7n, 1, idOf(1), 1n);
    await fixture.time.settle(original.started);
    await fixture.time.settle(original.membership.stop());
    const { membership } = join(fixture, 'replica0', 8n, 1, idOf(2), 2n);
    await fixture.time.advance(20_000);
    assert.match(membership.problem ?? '', /^ZooKeeper has cluster 11111111 .* deleteall /);
    assert.equal(membership.view().registered?.size, 0);
  });

  it("limits a proposed baseline to the server's time", async () => {
    const { fixture, members } = await joinAll(undefined, '');
    const nowMs = new SimulatedHost(fixture.time).realtimeMs();
    const proposed = { clusterId: 'ahead', versionBaseline: clockAtMs(nowMs + 60_000) };
    const agreed = members.map(({ membership }) => membership.register.agree(proposed));
    for (const identity of await fixture.time.settle(Promise.all(agreed))) {
      assert.equal(identity?.clusterId, 'ahead');
      assert.ok(identity.versionBaseline >= clockAtMs(nowMs));
      assert.ok(identity.versionBaseline < clockAtMs(nowMs + 1_000));
    }
  });

  it('stores an existing cluster ID and refuses a node of another cluster', async () => {
    const fixture = new ZookeeperFixture();
    const own = join(fixture, 'replica0', 1n, 1, '11111111aaaa');
    await fixture.time.advance(500);
    const other = join(fixture, 'replica1', 2n, 2, '22222222bbbb');
    await fixture.time.settle(other.started);
    assert.equal(own.membership.problem, undefined);
    assert.match(
      other.membership.problem ?? '',
      /^ZooKeeper has cluster 11111111 under this root, this node belongs to cluster 22222222: /,
    );
    const agreed = own.membership.register.agree({ clusterId: 'new', versionBaseline: 9n });
    assert.deepEqual(await fixture.time.settle(agreed), {
      clusterId: '11111111aaaa',
      versionBaseline: 0n,
    });
  });

  it('delays readiness of a new cluster until all nodes have registered', async () => {
    const fixture = new ZookeeperFixture();
    const [first, second] = [join(fixture, 'replica0', 1n, 1), join(fixture, 'replica1', 2n, 2)];
    let ready = 0;
    for (const { started } of [first, second]) void started.then(() => ready++);
    await fixture.time.advance(2_000);
    assert.equal(ready, 0);
    const third = join(fixture, 'replica2', 3n, 3);
    void third.started.then(() => ready++);
    await fixture.time.advance(900);
    assert.equal(ready, 3);
  });

  it('declares a new cluster ready despite a missing node after the startup window', async () => {
    const fixture = new ZookeeperFixture();
    const { started } = join(fixture, 'replica0', 1n);
    let isReady = false;
    void started.then(() => {
      isReady = true;
    });
    await fixture.time.advance(2_500);
    assert.equal(isReady, false);
    await fixture.time.advance(1_500);
    assert.equal(isReady, true);
  });

  it('agrees on one leader and one standby, and fails over to the standby', async () => {
    const { fixture, members } = await joinAll();
    const views = () => members.map(({ membership }) => membership.view());
    const [{ leader, standby } = assert.fail()] = views();
    assert.ok(leader !== undefined && standby !== undefined && leader !== standby);
    for (const view of views()) assert.deepEqual([view.leader, view.standby], [leader, standby]);
    const leaving = members[nodes.indexOf(leader)];
    await fixture.settle(leaving?.membership.stop() ?? Promise.resolve());
    await fixture.time.advance(1_000);
    for (const { membership } of members.filter((member) => member !== leaving)) {
      assert.equal(membership.view().leader, standby);
      assert.notEqual(membership.view().standby, leader);
    }
  });

  it('ignores unrelated znodes in the election', async () => {
    const fixture = new ZookeeperFixture();
    const { session } = await fixture.open();
    await fixture.settle(session.ensure('/election'));
    await fixture.settle(session.createPersistent('/election/note', bytes('a note')));
    const { members } = await joinAll(fixture);
    for (const { membership } of members) {
      const { leader, standby } = membership.view();
      assert.ok(nodes.includes(leader ?? '') && nodes.includes(standby ?? ''), `${leader}`);
    }
  });

  it('increments the term with each leader, even after ZooKeeper loses its data', async () => {
    const { fixture, members } = await joinAll();
    const termNow = async () => {
      const { session } = await fixture.open();
      const status = await fixture.settle(session.get('/status'));
      await fixture.settle(session.stop());
      const read = JSON.parse(new TextDecoder().decode(status?.data)) as { term: number };
      return read.term;
    };
    const first = await termNow();
    fixture.zookeeper.empty();
    await fixture.time.advance(3 * sessionTimeoutMs);
    const second = await termNow();
    assert.ok(second > first, `${second} after ${first}`);
    for (const { membership } of members) assert.equal(membership.view().registered?.size, 3);
  });
});

it('a node registers --host only in place of a wildcard', () => {
  assert.equal(registeredHost('0.0.0.0', '10.0.0.1'), '10.0.0.1');
  assert.equal(registeredHost('0.0.0.0', '::'), '0.0.0.0');
  assert.equal(registeredHost('db1', '10.0.0.1'), 'db1');
});
