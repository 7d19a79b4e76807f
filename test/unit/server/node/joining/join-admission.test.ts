import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { JoinRequest } from '../../../../../generated/quorate/internal/v1/peer.ts';
import type { NodeAddress } from '../../../../../src/model/node-address.ts';
import { silentLogger } from '../../../../../src/runtime/logger.ts';
import { AddressBook } from '../../../../../src/server/handlers/address-book.ts';
import { AddressPublisher } from '../../../../../src/server/node/joining/address-publisher.ts';
import { JoinAdmission } from '../../../../../src/server/node/joining/join-admission.ts';
import { type JoinParams, joinRequestOf } from '../../../../../src/server/node/joining/joining.ts';
import { nextEpoch } from '../../../../../src/server/ring/ring-change.ts';
import { SimulatedCluster } from '../../../../support/simulated-cluster.ts';

const moved: NodeAddress = { name: 'replica1', host: 'elsewhere', port: 1 };

/** A cluster whose ring has changed, and replica0 as a seed with `file` as its replicas file. */
async function seeded(nodes: number, file: readonly NodeAddress[] = []) {
  const cluster = await SimulatedCluster.start({ nodes, isDurable: true });
  const { context, parts } = cluster.engine('replica0');
  await cluster.time.settle(parts.ringChanges.decide((ring) => nextEpoch(ring, {})));
  const addresses = new AddressBook({ current: file }, context.ring);
  const identity = { clusterName: 'quorate', clusterId: 'own' };
  const logged: string[] = [];
  const admission = new JoinAdmission({
    ...{ ...context, ...parts, ...identity, addresses },
    publisher: new AddressPublisher({ ...context, ...parts, addresses }),
    logger: { ...silentLogger, warn: (event) => logged.push(event) },
    ownData: { clusterId: 'own' },
    peerData: { knownOf: () => ({ id: 'current', replaced: ['former'], mark: 2n << 40n }) },
    seenFrames: { faultOf: () => undefined },
    isDurable: true,
    isRestoring: () => false,
    probeNonce: async () => undefined,
  });
  const params = { ...identity, ...moved, node: moved.name, through: '', isRebuilding: false };
  return {
    cluster,
    addresses,
    logged,
    announce: async (directory?: Partial<JoinParams['data']>, fields?: Partial<JoinRequest>) => {
      const data = directory && {
        dataId: '',
        marks: [],
        replacedDataIds: [],
        epoch: 2,
        ...directory,
      };
      const request = { ...joinRequestOf({ ...params, data }, moved, ''), ...fields };
      return (await cluster.time.settle(admission.admit(request, undefined))).refusal;
    },
    hostInRing: () => cluster.ring.addresses.find(({ name }) => name === moved.name)?.host,
  };
}

describe('a member that announces a new address', () => {
  it('is admitted just after its previous process has ended', async () => {
    const { cluster, announce, hostInRing } = await seeded(3);
    cluster.network.isolate('replica1');
    assert.equal(await announce(), '');
    assert.equal(hostInRing(), 'elsewhere');
  });

  it('is refused while any peer of the seed reaches the original', async () => {
    const { cluster, announce, hostInRing } = await seeded(3);
    cluster.network.cut('replica0', 'replica1');
    await cluster.time.advance(10_000);
    assert.match(await announce(), /a node named replica1 already exists/);
    assert.equal(hostInRing(), 'replica1');
  });

  it('is refused before the ring changes if it lacks a capability of 1.0.0', async () => {
    const { cluster, announce, hostInRing } = await seeded(3);
    cluster.kill('replica1');
    assert.match(await announce(undefined, { capabilities: ['zones'] }), /upgrade replica1$/);
    assert.equal(hostInRing(), 'replica1');
  });

  it('does not get it with an outdated directory', async () => {
    const { cluster, announce, hostInRing } = await seeded(3);
    cluster.kill('replica1');
    const marks = [1n << 40n, 2n << 40n];
    assert.match(await announce({ dataId: 'former', marks }), /has been replaced/);
    assert.match(await announce({ dataId: 'current', marks: [1n << 40n] }), /old copy/);
    assert.match(await announce({ dataId: 'unknown', marks }), /different data directory/);
    assert.equal(hostInRing(), 'replica1');
    assert.equal(await announce({ dataId: 'current', marks }), '');
    assert.equal(hostInRing(), 'elsewhere');
  });

  for (const [missed, directory] of [
    ['rebuild', { replacedDataIds: ['current'] }],
    ['rejoin', { epoch: 4 }],
  ] satisfies [string, Partial<JoinParams['data']>][]) {
    it(`is admitted by a seed that has missed its ${missed}`, async () => {
      const { cluster, announce } = await seeded(3);
      cluster.kill('replica1');
      assert.equal(await announce({ dataId: 'newer', ...directory }), '');
    });
  }

  it('is logged once if it keeps being refused', async () => {
    const { announce, logged } = await seeded(3);
    for (let attempt = 0; attempt < 3; attempt++) await announce();
    assert.deepEqual(logged, ['join request refused']);
  });

  it('updates the ring although the replicas file of the seed has the address', async () => {
    const { cluster, announce, hostInRing } = await seeded(3, [moved]);
    cluster.kill('replica1');
    assert.equal(await announce(), '');
    await cluster.time.advance(1_000);
    assert.equal(hostInRing(), 'elsewhere');
  });

  it('is admitted before the ring changes if the majority needs its vote', async () => {
    const { cluster, addresses, announce, hostInRing } = await seeded(2);
    cluster.kill('replica1');
    assert.equal(await announce(), '');
    assert.equal(addresses.of('replica1').host, 'elsewhere');
    await cluster.time.advance(30_000);
    await cluster.time.settle(cluster.boot('replica1'));
    await cluster.time.advance(5_000);
    assert.equal(hostInRing(), 'elsewhere');
  });

  it('is refused by a seed that is cut off from a majority without it', async () => {
    const { cluster, addresses, announce } = await seeded(3);
    cluster.network.isolate('replica0');
    assert.match(await announce(), /no majority/);
    assert.equal(addresses.of('replica1').host, 'replica1');
  });
});
