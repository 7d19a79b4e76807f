import assert from 'node:assert/strict';
import { it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { rangeOfPrefix } from '../../../../src/model/key-range.ts';
import { SimulatedCluster, textOf, textValue } from '../../../support/simulated-cluster.ts';

const puts = 1_000;
const watchers = 100;

/** Measures the delay in ms from each put's acknowledgement to its delivery to each watcher. */
async function measure(cluster: SimulatedCluster): Promise<readonly number[]> {
  const { names, time } = cluster;
  const acknowledgedMs = new Map<string, number>();
  const heard: { readonly text: string; readonly atMs: number }[] = [];
  const watch = async (node: string) => {
    const query = { range: rangeOfPrefix(encodeText('key ')), includesCurrent: false };
    const batches = cluster.engine(node).parts.watches.watch({ ...query, position: undefined });
    for await (const { changes } of batches) {
      for (const { record } of changes) {
        if (record?.value) heard.push({ text: textOf(record.value), atMs: time.nowMs });
      }
    }
  };
  const put = async (number: number) => {
    const request = {
      key: encodeText(`key ${number}`),
      level: 'QUORUM',
      timeoutMs: 2_000,
    } as const;
    const { coordinator } = cluster.engine(names[number % names.length] ?? '').parts;
    await coordinator.write({ ...request, isExplained: false, value: textValue(`${number}`) });
    acknowledgedMs.set(`${number}`, time.nowMs);
  };
  for (let index = 0; index < watchers; index++) void watch(names[index % names.length] ?? '');
  await time.advance(500);
  for (let number = 0; number < puts; number++)
    time.at(time.nowMs + number, () => void put(number));
  await time.advance(puts + 500);
  return heard.map(({ text, atMs }) => atMs - (acknowledgedMs.get(text) ?? atMs));
}

it('delivers 1,000 writes per second to each of 100 watchers with p99 below 50 ms', async (context) => {
  const cluster = await SimulatedCluster.start({ isDurable: true, flushMs: () => 3 });
  const delaysMs = [...(await measure(cluster))].sort((left, right) => left - right);
  const at = (share: number) => delaysMs[Math.floor(delaysMs.length * share)] ?? Number.NaN;
  context.diagnostic(`p50 ${at(0.5)} ms, p99 ${at(0.99)} ms`);
  assert.equal(delaysMs.length, puts * watchers);
  assert.ok(at(0.99) < 50);
});
