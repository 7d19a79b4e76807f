import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { byteOrderedPartitioner } from '../../../../../src/model/partitioner.ts';
import { evenOwners, Ring } from '../../../../../src/model/ring.ts';
import {
  firstAsked,
  planReplicas,
} from '../../../../../src/server/coordinator/plan/replica-plan.ts';
import { numberKey } from '../../../model/samples.ts';
import { jointPlanOf, planOf } from './plans.ts';

describe('a replica plan', () => {
  it('keeps the preference list and sorts live replicas by distance', () => {
    const ring = new Ring({
      epoch: 7,
      partitioner: byteOrderedPartitioner,
      replicationFactor: 3,
      owners: evenOwners(['r0', 'r1', 'r2', 'r3']),
    });
    const distances: Record<string, number> = { r0: 2, r1: -1, r2: 1, r3: 0 };
    const liveness = {
      servesReads: (node: string) => node !== 'r2',
      takesWrites: (node: string) => node !== 'r3',
      distanceMs: (node: string) => distances[node] ?? 0,
    };
    const plan = planReplicas(ring, liveness, numberKey(200), 'QUORUM');
    assert.deepEqual(plan.replicas, ['r3', 'r0', 'r1']);
    assert.deepEqual(plan.readable, ['r1', 'r3', 'r0']);
    assert.deepEqual(plan.writable, ['r1', 'r0'], 'a disk may be full where reads are served');
    assert.equal(plan.token, 200);
    assert.equal(plan.ringEpoch, 7);
  });

  it('derives the required responses from all replicas, live or not', () => {
    assert.equal(planOf('QUORUM', 3, ['a']).required, 2);
    assert.equal(planOf('ALL', 3, ['a']).required, 3);
    assert.equal(planOf('THREE', 2).required, 3);
    assert.equal(planOf('QUORUM', 2).required, 2);
  });

  it('is unaffected by later liveness changes', () => {
    const live = ['a', 'b', 'c'];
    const plan = planOf('QUORUM', 3, live);
    live.pop();
    assert.deepEqual(plan.readable, ['a', 'b', 'c']);
  });

  it('needs majorities of the old and of the next replicas while a token is joint', () => {
    const { quorums, replicas, readable } = jointPlanOf('QUORUM');
    assert.deepEqual(quorums, [
      { nodes: ['a', 'b', 'c'], required: 2 },
      { nodes: ['c', 'd', 'e'], required: 2 },
    ]);
    assert.deepEqual(replicas, ['a', 'b', 'c', 'd', 'e']);
    assert.deepEqual(readable, replicas);
  });

  it('prefers replicas that are in both quorums of a joint token', () => {
    const plan = jointPlanOf('QUORUM');
    assert.deepEqual(firstAsked(plan), ['c', 'a', 'd']);
    const quorums = [
      { nodes: ['a', 'b', 'c'], required: 2 },
      { nodes: ['d', 'b', 'c'], required: 2 },
    ];
    assert.deepEqual(firstAsked({ ...plan, quorums }), ['b', 'c']);
    assert.deepEqual(firstAsked(planOf('QUORUM')), ['a', 'b']);
  });

  it('reads only old replicas at weaker levels, but also repairs the next ones', () => {
    const { quorums, readable, writable } = jointPlanOf('ONE');
    assert.deepEqual(quorums, [{ nodes: ['a', 'b', 'c'], required: 1 }]);
    assert.deepEqual(readable, ['a', 'b', 'c']);
    assert.deepEqual(writable, ['a', 'b', 'c', 'd', 'e']);
  });
});
