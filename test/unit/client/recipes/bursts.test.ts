/** Bursts of recipe calls, through the real client and a scripted node. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateClient } from '../../../../src/client/quorate-client.ts';
import { FakeCluster } from '../../../support/client/fake-cluster.ts';

async function start() {
  const cluster = new FakeCluster(['a']);
  const { calls } = await cluster.connect();
  const client: QuorateClient = Reflect.construct(QuorateClient, [calls, {}]);
  return { time: cluster.time, node: cluster.node('a'), client };
}

const names = (count: number) => Array.from({ length: count }, (_, index) => String(index));

describe('a burst of recipe calls', () => {
  it('fills disks that have become slow since the first calls of the client', async () => {
    const { node, time, client } = await start();
    for (const name of names(20)) await time.settle(client.runOnce(`early ${name}`, () => 1));
    node.latencyMs = 300;
    await time.advance(20_000);
    await time.settle(
      Promise.all(names(1_000).map((name) => client.runOnce(name, () => 1))),
      5_000,
    );
  });

  it('stops flooding a node whose writes have begun to time out', async () => {
    const { node, time, client } = await start();
    const burst = (count: number) =>
      Promise.allSettled(names(count).map((name) => client.runOnce(name, () => 1)));
    await time.settle(burst(1_000));
    node.latencyMs = 2_500;
    const slow = burst(1_000);
    await time.advance(100_000);
    await slow;
    const sent = node.calls.length;
    void burst(100);
    await time.advance(100);
    assert.equal(node.calls.length - sent, 16);
  });

  it('runs the accepted jobs when the client closes, but no later one', async () => {
    const { time, client } = await start();
    const jobs = names(100).map((name) => client.runOnce(name, () => 1));
    const waiting = [client.lock('a', () => 1), client.register('a', 'up')];
    const closed = client.close();
    const late = [client.runOnce('late', () => 1), client.claim('late', () => 1)];
    const cancelled = { code: 'CANCELLED', mayHaveApplied: false };
    await Promise.all([...waiting, ...late].map((call) => assert.rejects(call, cancelled)));
    await time.settle(closed, 1_000);
    assert.ok((await Promise.all(jobs)).every(({ ran }) => ran));
  });

  it('gives each job that a closing client starts its time, and cancels the rest', async () => {
    const { node, time, client } = await start();
    node.workMs = 10;
    const job = () => time.sleep(3_500).then(() => client.put('done', 1));
    const jobs = Promise.allSettled(names(1_000).map((name) => client.runOnce(name, job)));
    await time.settle(client.close(), 8_000);
    const errors = (await time.settle(jobs, 100)).flatMap((job) =>
      'reason' in job ? job.reason : [],
    );
    const outcomes = new Set(errors.map(({ code, mayHaveApplied }) => `${code} ${mayHaveApplied}`));
    assert.deepEqual(outcomes, new Set(['CANCELLED false']));
    // Each job that was marked as run has made its own write.
    assert.equal(node.calls.length, 2 * (1_000 - errors.length));
  });
});
