import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { byLength } from '../../support/long-suite.ts';
import { type ProcessCluster, startCluster, until } from '../../support/processes.ts';
import { testSeed } from '../../support/seed.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { KillLoad } from '../../support/workloads/kill-load.ts';

const cycles = Number(
  process.env['QUORATE_TEST_CYCLES'] ?? byLength({ ci: 6, release: 15, soak: 300 }),
);

describe('a cluster with its data on disk', () => {
  let cluster: ProcessCluster;

  before(async () => {
    // Without read repair, replicas converge only through hints and streaming of dirty tokens.
    cluster = await startCluster({ mode: 'HINTED-HANDOFF', isDurable: true });
  });
  after(() => cluster.stop());

  it(`keeps all acknowledged writes across ${cycles} kills of one node or all`, async (t) => {
    const random = new SeededRandom(testSeed);
    const load = new KillLoad(cluster, random, {
      writers: 16,
      keysPerWriter: 16,
      timeoutMs: 2_000,
    });
    load.start();
    // A load that went on after a failure would keep this process alive.
    t.after(() => load.stop());
    const killed = { one: 0, all: 0 };
    for (let cycle = 0; cycle < cycles; cycle++) {
      const isAll = random.below(4) === 0;
      killed[isAll ? 'all' : 'one'] += 1;
      load.resume();
      await sleep(random.below(500));
      const victims = isAll ? cluster.names : [random.pick(cluster.names)];
      await load.killAndRestart(victims, random.below(200));
      await load.rest();
      await load.check();
    }
    await load.stop();
    assert.deepEqual(load.problems(), []);
    const writes = load.calls.filter(({ kind }) => kind !== 'get');
    const count = (wanted: string) => writes.filter(({ outcome }) => outcome === wanted).length;
    const acknowledged = count('ok');
    t.diagnostic(
      `${cycles} cycles (${killed.one} of one node, ${killed.all} of all): ${acknowledged} acknowledged, ${count('uncertain')} uncertain, ${count('failed')} refused, lost = 0`,
    );
    assert.ok(acknowledged > cycles * 100, `only ${acknowledged} were acknowledged`);
    await until('all replicas hold the same', () => areEqual(cluster), 30_000);
  });
});

/** Whether all repair backlogs are empty and the replicas agree on every key's version. */
async function areEqual(cluster: ProcessCluster): Promise<boolean> {
  const versions = new Map<string, string[]>();
  for (const name of cluster.names) {
    const client = cluster.client(name);
    const targets = await client.listHints();
    if (targets.some(({ count, dirtyTokens }) => count + dirtyTokens.length > 0)) return false;
    for await (const { key, version } of client.listEntries()) {
      const name = String(key);
      versions.set(name, [...(versions.get(name) ?? []), version]);
    }
    client.close();
  }
  return [...versions.values()].every((held) => held.length === 3 && new Set(held).size === 1);
}
