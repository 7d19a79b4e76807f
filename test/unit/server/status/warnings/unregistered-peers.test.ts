import assert from 'node:assert/strict';
import { it } from 'node:test';
import { StaticMembership } from '../../../../../src/server/membership/membership.ts';
import { UnregisteredPeers } from '../../../../../src/server/status/warnings/unregistered-peers.ts';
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
