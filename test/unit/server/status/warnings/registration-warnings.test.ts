import assert from 'node:assert/strict';
import { it } from 'node:test';
import { StaticMembership } from '../../../../../src/server/membership/membership.ts';
import {
  registrationWarning,
  UnregisteredPeers,
} from '../../../../../src/server/status/warnings/registration-warnings.ts';
import { contextOf, ringOf } from '../../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

it('a node warns of a live peer that stays unregistered in its ZooKeeper', async () => {
  const time = new SimulatedTime();
  const context = contextOf(new SimulatedHost(time), ringOf('a', 'b', 'down'));
  const registered = new Set(['a']);
  const view = new StaticMembership(context.ring).view();
  const peers = new UnregisteredPeers({
    ...context,
    links: { isLive: (node) => node !== 'down' },
    membership: { view: () => ({ ...view, state: 'connected', registered }) },
    zookeeper: 'new:2181/quorate',
  });
  assert.equal(peers.warning(), undefined);
  await time.advance(5_000);
  assert.match(peers.warning() ?? '', /not registered in ZooKeeper at new:2181\/quorate: b; /);
  registered.add('b');
  assert.equal(peers.warning(), undefined);
});

it('a node warns about a local registered host only if other machines are involved', () => {
  for (const [host, peer, zookeeper, warns] of [
    ['0.0.0.0', '10.0.0.2', 'localhost', true],
    ['::', '::', 'zk', true],
    ['localhost', '10.0.0.2', 'zk', true],
    ['0.0.0.0', '0.0.0.0', '127.0.0.1', false],
    ['127.0.0.1', '127.0.0.2', 'zk', false],
    ['db1', '10.0.0.2', 'zk', false],
  ] as const) {
    const registration = { node: 'a', host, memberIps: [peer], zookeeperHosts: [zookeeper] };
    assert.equal(registrationWarning(registration) !== undefined, warns, `${host}, ${peer}`);
  }
});
