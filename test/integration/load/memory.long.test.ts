import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import type { NodeClient } from '../../../src/client/transport/node-client.ts';
import { isSoak } from '../../support/long-suite.ts';
import { byFirstByte, type ProcessCluster, startCluster } from '../../support/processes.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';

const puts = isSoak ? 200_000 : 10_000;
/** Heaps settle within three to eight rounds; a leak makes each round larger than all before. */
const roundsMax = 12;
const growthMax = 1.03;

describe('the memory of a node', { skip: skipWithoutLinux }, () => {
  it(`is bounded over rounds of ${puts} puts while a node is down and hints overflow`, async (t) => {
    const args = [byFirstByte, '--hint-limit', '1000'];
    const cluster = await startCluster({ mode: 'HINTED-HANDOFF', args });
    try {
      await cluster.kill('replica1');
      await cluster.untilSeen('replica0', 'replica1', 'down');
      const client = cluster.client('replica0', { timeoutMs: 10_000 });
      const residentMb: number[] = [];
      const hasSettled = () =>
        residentMb.length >= 3 &&
        (residentMb.at(-1) ?? 0) <= growthMax * Math.max(...residentMb.slice(0, -1));
      while (!hasSettled() && residentMb.length < roundsMax) {
        await putRound(client, residentMb.length);
        residentMb.push(residentMbOf(cluster, 'replica0'));
      }
      const shown = `${residentMb.map((mb) => mb.toFixed(0)).join(', ')} MB`;
      t.diagnostic(`resident after each round: ${shown}`);
      assert.ok(hasSettled(), `it grows with each round: ${shown}`);
      const [target] = (await client.listHints()).filter(({ node }) => node === 'replica1');
      assert.equal(target?.count, 1_000);
      assert.ok((target?.dropped ?? 0) >= 4_000 * 3, `${target?.dropped} dropped`);
      assert.ok((target?.dirtyTokens.length ?? 0) > 0);
    } finally {
      await cluster.stop();
    }
  });
});

/** Overwrites 1,000 keys repeatedly, then writes 5,000 more once. replica1 misses them all. */
async function putRound(client: NodeClient, round: number): Promise<void> {
  let next = 0;
  const total = puts + 5_000;
  const worker = async () => {
    while (next < total) {
      const index = next++;
      const key = index < puts ? `\u0001key ${index % 1_000}` : `\u0001missed ${index - puts}`;
      await client.put(key, { kind: 'text', text: `value ${round} ${index}` });
    }
  };
  await Promise.all(Array.from({ length: 32 }, worker));
}

function residentMbOf(cluster: ProcessCluster, name: string): number {
  const status = readFileSync(`/proc/${cluster.node(name).pid}/status`, 'utf8');
  const kilobytes = Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1]);
  assert.ok(kilobytes > 0);
  return kilobytes / 1_024;
}
