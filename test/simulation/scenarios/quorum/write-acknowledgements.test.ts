import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { clockAtMs } from '../../../../src/model/version.ts';
import { askReplica } from '../../../../src/server/protocol/ask-replica.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';

const start = (nodes = 3) => SimulatedCluster.start({ nodes, isDurable: true });

describe('a put at QUORUM', () => {
  it('is not acknowledged with one copy and one hint', async () => {
    const cluster = await start();
    cluster.kill('replica2');
    await cluster.time.advance(2_000);
    cluster.disk('replica1').fileSystem.stall();
    await assert.rejects(cluster.put('replica0', 7, 'new'), { code: 'WRITE_TIMEOUT' });
    assert.equal(cluster.hints('replica0', 'replica2'), 1);
  });

  it('is not acknowledged with one copy and two refusals', async () => {
    const cluster = await start();
    for (const node of ['replica1', 'replica2'])
      cluster.engine(node).parts.replica.setStatus({ takesWrites: false });
    await assert.rejects(cluster.put('replica0', 7, 'new'), { mayHaveApplied: true });
  });

  it('replaces a put from a fast clock although the replicas last stored an older version', async () => {
    const cluster = await start(4);
    cluster.host('replica0').skewMs = 200;
    await cluster.time.advance(3_000);
    await cluster.put('replica0', 7, 'first', 'ALL');
    const version = { clock: clockAtMs(cluster.host('replica3').realtimeMs()), node: 'replica3' };
    for (const node of cluster.replicasOf(Uint8Array.of(7)))
      await cluster.give(node, Uint8Array.of(8), { version, value: textValue('other') });
    await cluster.put('replica3', 7, 'second');
    assert.equal(await cluster.get('replica3', 7), 'second');
  });
});

describe('a committed conditional write', () => {
  it('keeps every replica from accepting another value for its version', async () => {
    const cluster = await start();
    const result = await cluster.writeIf('replica0', 7, { kind: 'add', by: 1n });
    assert.ok(result.isApplied);
    await cluster.time.advance(2_000);
    const { context, parts } = cluster.engine('replica1');
    const ballot = { clock: clockAtMs(context.clock.realtimeMs()), node: 'replica1' };
    const origin = { madeAt: ballot.clock, requestId: 'rival', keyAbsentSince: 0n };
    const proposal = { version: result.record.version, value: textValue('rival'), origin };
    const key = Uint8Array.of(7);
    const request = { operation: 'accept', epoch: 1, key, ballot, proposal } as const;
    for (const node of cluster.names) {
      const reply = askReplica({ ...context, replicas: parts.replicas }, node, request);
      assert.deepEqual(await cluster.time.settle(reply), {
        outcome: 'refused',
        reason: 'superseded',
      });
    }
  });
});

describe('a claim whose key is stored just before all nodes crash', () => {
  it('stays uncertain although its retries reach no node', async () => {
    const cluster = await start();
    const { names, time } = cluster;
    const client = await time.settle(connectClient(cluster));
    const claimed = client.claim('a', () => undefined);
    const isStoredOn = (node: string) =>
      cluster.engine(node).parts.storage.get(encodeText('claim:a')) !== undefined;
    await time.until(() => names.some(isStoredOn), 1_000, 0.5);
    for (const node of names) cluster.kill(node);
    await assert.rejects(time.settle(claimed), { mayHaveApplied: true });
  });
});
