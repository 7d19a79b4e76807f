import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { TransactionStep } from '../../../../src/model/transaction.ts';
import { SimulatedCluster, textOf, textValue } from '../../../support/simulated-cluster.ts';

const keys = [7, 100, 200];

function create(key: number, text: string): TransactionStep {
  const write = { value: textValue(text) };
  return { key: Uint8Array.of(key), condition: { kind: 'absent' }, write };
}

function start(cluster: SimulatedCluster, node: string, steps: readonly TransactionStep[]) {
  return cluster.engine(node).parts.coordinator.transact(steps, 5_000);
}

async function valuesIn(cluster: SimulatedCluster) {
  const values = [];
  for (const key of keys) values.push(await cluster.get('replica2', key));
  return values;
}

describe('a transaction', () => {
  it('writes every key if all conditions hold', async () => {
    const cluster = await SimulatedCluster.start();
    const steps = keys.map((key) => create(key, `value ${key}`));
    assert.ok((await cluster.time.settle(start(cluster, 'replica0', steps))).isApplied);
    assert.deepEqual(await valuesIn(cluster), ['value 7', 'value 100', 'value 200']);
  });

  it('writes nothing if one condition fails, and returns the state of that key', async () => {
    const cluster = await SimulatedCluster.start();
    await cluster.put('replica1', 100, 'taken');
    const steps = keys.map((key) => create(key, 'new'));
    const result = await cluster.time.settle(start(cluster, 'replica0', steps));
    assert.ok(!result.isApplied && result.current.record?.value !== undefined);
    assert.deepEqual([result.unmetStep, textOf(result.current.record.value)], [1, 'taken']);
    assert.deepEqual(await valuesIn(cluster), [undefined, 'taken', undefined]);
  });

  it('has exactly one winner among rivals that name the keys in different orders', async () => {
    const cluster = await SimulatedCluster.start();
    const { names } = cluster;
    const rivals = names.map((node, index) => {
      const order = index % 2 === 0 ? keys : keys.toReversed();
      const steps = order.map((key) => create(key, node));
      return start(cluster, node, steps);
    });
    const results = await cluster.time.settle(Promise.all(rivals));
    const winners = names.filter((_node, index) => results[index]?.isApplied);
    assert.equal(winners.length, 1);
    assert.deepEqual(await valuesIn(cluster), [...winners, ...winners, ...winners]);
  });

  for (const [direction, skewMs] of [
    ['ahead', 600_000],
    ['behind', -600_000],
  ] as const) {
    it(`is refused with CLOCK_SKEW by a coordinator whose clock is far ${direction}`, async () => {
      const cluster = await SimulatedCluster.start();
      await cluster.put('replica1', 7, 'old');
      cluster.host('replica3').skewMs = skewMs;
      await cluster.time.advance(5_000);
      const steps = [{ key: Uint8Array.of(7), write: { value: textValue('new') } }];
      await assert.rejects(cluster.time.settle(start(cluster, 'replica3', steps), 100), {
        code: 'CLOCK_SKEW',
        message: /was not applied: the clock of replica3 differs/,
        mayHaveApplied: false,
      });
    });
  }
});
