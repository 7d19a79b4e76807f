/** Fuzzes the client and peer ports. The long suite sends a million messages. */

import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { after, before, describe, it } from 'node:test';
import { byLength, isLong } from '../../support/long-suite.ts';
import { type ProcessCluster, startCluster, until } from '../../support/processes.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';
import { testSeed } from '../../support/seed.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { throwBytes, throwCalls } from '../../support/workloads/fuzzer.ts';

const rounds = byLength({ ci: 1, release: 3, soak: 100 });
/** Calls per port per round. Each round also opens a tenth as many connections. */
const callsPerRound = isLong ? 4_500 : 1_500;

describe('a node receiving fuzzed messages', { skip: skipWithoutLinux }, () => {
  let cluster: ProcessCluster;
  before(async () => {
    cluster = await startCluster({ nodes: 3, isDurable: true });
  });
  after(() => cluster.stop());

  it('keeps serving and leaks neither memory nor file descriptors', async (context) => {
    const random = new SeededRandom(testSeed);
    const pid = cluster.node('replica0').pid;
    const memory: number[] = [];
    const round = async () => {
      for (const address of [cluster.address('replica0'), cluster.peerAddress('replica0')]) {
        await throwCalls(address, random, callsPerRound);
        for (let thrown = 0; thrown < callsPerRound / 10; thrown += 50) {
          await Promise.all(Array.from({ length: 50 }, () => throwBytes(address, random)));
        }
      }
    };
    await round();
    const descriptors = descriptorsOf(pid);
    memory.push(mebibytesOf(pid));
    for (let at = 0; at < rounds; at++) {
      await round();
      memory.push(mebibytesOf(pid));
    }
    context.diagnostic(`${memory.join(', ')} MiB`);
    // Connections with incomplete requests time out within a minute.
    const isClosed = () => descriptorsOf(pid) < descriptors + 20;
    await until('no descriptors stay open', isClosed, 90_000);
    assert.equal(cluster.node('replica0').exit, undefined);
    assert.ok(Math.max(...memory) < 350, 'memory grows');
    const client = cluster.client('replica0');
    await client.put('after', { kind: 'text', text: 'all that' });
    assert.deepEqual((await client.get('after')).value, { kind: 'text', text: 'all that' });
  });
});

function descriptorsOf(pid: number | undefined): number {
  return readdirSync(`/proc/${pid}/fd`).length;
}

/** The process's private memory, excluding file-backed pages. */
function mebibytesOf(pid: number | undefined): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return Math.round(Number(/RssAnon:\s+(\d+) kB/.exec(status)?.[1]) / 1_024);
}
