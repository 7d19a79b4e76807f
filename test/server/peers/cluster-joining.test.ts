import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterJoining } from '../../../src/server/peers/cluster-joining.ts';
import { contextOf } from '../../support/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../support/simulated-time.ts';
import { dataOf } from './fake-streams.ts';

/** The first of three nodes, which cannot reach ZooKeeper and learns that after a while. */
const joinWithoutZookeeper = (heard: ReadonlyMap<string, string>, answerMs: number) =>
  join(heard, answerMs, undefined);

/** @param found the id that ZooKeeper answers. */
function join(
  heard: ReadonlyMap<string, string>,
  answerMs: number,
  found: string | undefined,
  isRebuilding = false,
) {
  const time = new SimulatedTime();
  const ownData = {
    origin: { ...dataOf('1-a'), isRebuilding },
    clusterId: '',
    joinCluster: async (id: string) => {
      ownData.clusterId = id;
    },
    addReplaced: () => undefined,
    mark: () => undefined,
  };
  const agree = () =>
    new Promise<string | undefined>((resolve) =>
      time.at(time.nowMs + answerMs, () => resolve(found)),
    );
  const joining = new ClusterJoining({
    ...contextOf(new SimulatedHost(time)),
    ownData,
    register: { agree },
    heard: () => heard,
    onJoined: () => undefined,
  });
  joining.start();
  return { time, ownData };
}

describe('the first node of a new cluster, which cannot reach ZooKeeper', () => {
  it('leaves a node that has just come the time to bring an id from there', async () => {
    const heard = new Map([['b', '']]);
    const { time, ownData } = joinWithoutZookeeper(heard, 1);
    await time.advance(60_000);
    heard.set('c', '');
    await time.advance(3_000);
    assert.equal(ownData.clusterId, '');
    heard.set('c', 'from ZooKeeper');
    await time.advance(1_000);
    assert.equal(ownData.clusterId, 'from ZooKeeper');
  });

  it('takes the id that another brings while it waits for an answer', async () => {
    const heard = new Map([
      ['b', ''],
      ['c', ''],
    ]);
    const { time, ownData } = joinWithoutZookeeper(heard, 4_000);
    await time.advance(10_000);
    assert.equal(ownData.clusterId, '');
    heard.set('c', 'from ZooKeeper');
    await time.advance(5_000);
    assert.equal(ownData.clusterId, 'from ZooKeeper');
  });

  it('draws an id when no other node brings one', async () => {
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
  it('founds no cluster in a ZooKeeper that has lost its own', async () => {
    const heard = new Map<string, string>();
    const { time, ownData } = join(heard, 1, 'new', true);
    await time.advance(60_000);
    assert.equal(ownData.clusterId, '');
    heard.set('b', 'that of the others');
    await time.advance(1_000);
    assert.equal(ownData.clusterId, 'that of the others');
  });

  it('takes the id in ZooKeeper when none of the others has one', async () => {
    const heard = new Map([
      ['b', ''],
      ['c', ''],
    ]);
    const { time, ownData } = join(heard, 1, 'in ZooKeeper', true);
    await time.advance(60_000);
    assert.equal(ownData.clusterId, 'in ZooKeeper');
  });
});
