import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterJoining } from '../../../../../src/server/peers/identity/cluster-joining.ts';
import { ownRelease } from '../../../../../src/server/peers/identity/handshake.ts';
import type { ClusterIdentity } from '../../../../../src/server/protocol/ports.ts';
import { contextOf } from '../../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';
import { dataOf } from '../fake-streams.ts';

/** The first of three nodes. Its ZooKeeper calls fail after a delay. */
const joinWithoutZookeeper = (heard: ReadonlyMap<string, string>, answerMs: number) =>
  join(heard, answerMs, undefined);

/** @param found the ID that ZooKeeper returns. */
function join(
  heard: ReadonlyMap<string, string>,
  answerMs: number,
  found: string | undefined,
  isRebuilding = false,
) {
  const time = new SimulatedTime();
  const ownData = {
    origin: { ...dataOf('d'.repeat(32)), isRebuilding },
    clusterId: '',
    joinCluster: async (id: string) => {
      ownData.clusterId = id;
    },
    addReplaced: () => undefined,
    supersede: () => undefined,
    mark: () => undefined,
  };
  const agree = () =>
    new Promise<ClusterIdentity | undefined>((resolve) =>
      time.at(time.nowMs + answerMs, () =>
        resolve(found === undefined ? undefined : { clusterId: found, versionBaseline: 0n }),
      ),
    );
  const joining = new ClusterJoining({
    ...contextOf(new SimulatedHost(time)),
    ownData,
    register: {
      agree,
      replace: async () => 'taken',
      deleteCommand: 'the command',
      foreignPresence: async () => 'none',
      isLastToClaim: async () => false,
      claim: async () => undefined,
      isStartupWindowOver: false,
    },
    heard: () =>
      new Map(
        [...heard].map(([node, clusterId]) => [
          node,
          {
            clusterId,
            epoch: 1,
            clockMs: 0,
            versionBaseline: 0n,
            data: { id: node, isRebuilding: false, replaced: [] },
            release: ownRelease,
          },
        ]),
      ),
    onJoined: () => undefined,
  });
  joining.start();
  return { joining, time, ownData };
}

describe('the first node of a new cluster, which cannot reach ZooKeeper', () => {
  it('gives a newly connected peer time to fetch an ID from ZooKeeper', async () => {
    const heard = new Map([['b', '']]);
    const { time, ownData } = joinWithoutZookeeper(heard, 1);
    await time.advance(60_000);
    heard.set('c', '');
    await time.advance(3_000);
    assert.equal(ownData.clusterId, '');
    for (const node of ['b', 'c']) heard.set(node, 'from ZooKeeper');
    await time.advance(1_000);
    assert.equal(ownData.clusterId, 'from ZooKeeper');
  });

  it('adopts an ID that a peer supplies during the ZooKeeper call', async () => {
    const heard = new Map([
      ['b', ''],
      ['c', ''],
    ]);
    const { time, ownData } = joinWithoutZookeeper(heard, 4_000);
    await time.advance(10_000);
    assert.equal(ownData.clusterId, '');
    for (const node of ['b', 'c']) heard.set(node, 'from ZooKeeper');
    await time.advance(5_000);
    assert.equal(ownData.clusterId, 'from ZooKeeper');
  });

  it('generates an ID when no peer supplies one', async () => {
    const heard = new Map([
      ['b', ''],
      ['c', ''],
    ]);
    const { time, ownData } = joinWithoutZookeeper(heard, 1);
    await time.advance(6_000);
    assert.match(ownData.clusterId, /^[0-9a-f]{32}$/);
  });
});

describe('a node that rebuilds its data', () => {
  it('does not create a cluster ID in a ZooKeeper that lost its data', async () => {
    const heard = new Map<string, string>();
    const { time, ownData } = join(heard, 1, 'new', true);
    await time.advance(60_000);
    assert.equal(ownData.clusterId, '');
    heard.set('b', 'that of the others');
    await time.advance(1_000);
    assert.equal(ownData.clusterId, 'that of the others');
  });

  it('waits for an operator if no peer has an ID, but ZooKeeper has one', async () => {
    const heard = new Map([
      ['b', ''],
      ['c', ''],
    ]);
    const { joining, time, ownData } = join(heard, 1, 'a'.repeat(32), true);
    await time.advance(60_000);
    assert.equal(ownData.clusterId, '');
    assert.match(joining.obstacle() ?? '', /delete the root with the command/);
  });
});

describe('a connection from a member that joined later', () => {
  const heard = new Map([
    ['b', ''],
    ['c', ''],
  ]);

  it('prevents founding only while the ring does not list that member', async () => {
    for (const [caller, isFounded] of [
      ['z', false],
      ['c', true],
    ] as const) {
      const { joining, time, ownData } = joinWithoutZookeeper(heard, 1);
      joining.noteLaterMember(caller);
      await time.advance(10_000);
      assert.equal(ownData.clusterId !== '', isFounded);
    }
  });
});
