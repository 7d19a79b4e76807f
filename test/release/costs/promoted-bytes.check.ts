/**
 * Checks that finished calls die young (docs/adr/0006-request-path-allocation.md), by counting the bytes
 * that V8 promotes to its old generation per call.
 *
 * The limits are absolute, because a comparison would accept whatever the latest release retains. Each
 * workload starts with a full collection, which moves every long-lived table to the old generation,
 * as on a node that has run for a while. A scavenge ends each round, and an object is promoted by its
 * second scavenge, so a round counts what the previous round left behind.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { median } from '../../../bench/support/median.ts';
import { type CliProcess, mainPath } from '../../support/processes.ts';
import type { Load } from './caller-main.ts';
import { type Build, responseOf, run, start } from './measured-build.ts';
import { type Promoted, promotedBytesMax } from './promoted-bytes-max.ts';

/** These rounds let each `ChurnMap` replace the table that the full collection has promoted. */
const warmUpRounds = 2;
const rounds = 3;
/** A stall can promote the calls in flight, but only a retained call is counted in every attempt. */
const attempts = 3;

/** Signals every process. @returns the bytes promoted since the previous signal. */
async function collect({ cluster, caller }: Build, signal: NodeJS.Signals) {
  const ask = async (child: CliProcess) =>
    Number(await responseOf(child, () => child.signal(signal)));
  const [client, ...nodes] = await Promise.all([
    ask(caller),
    ...cluster.names.map((name) => ask(cluster.node(name))),
  ]);
  return { nodes: nodes.reduce((sum, bytes) => sum + bytes), client };
}

async function measure(build: Build, workload: Load['workload']): Promise<Required<Promoted>> {
  const [callers, calls] = workload.endsWith('long list') ? [4, 100] : [16, 300];
  const counts: Required<Promoted>[] = [];
  await collect(build, 'SIGURG');
  for (let round = 0; round < warmUpRounds + rounds; round++) {
    await run(build, { workload, callers, calls });
    counts.push(await collect(build, 'SIGUSR2'));
  }
  const perCall = (side: keyof Promoted) =>
    Math.round(median(counts.slice(warmUpRounds).map((count) => count[side])) / calls);
  return { nodes: perCall('nodes'), client: perCall('client') };
}

describe('bytes promoted per call', () => {
  let build: Build;

  before(async () => {
    build = await start(mainPath, 'promotion-probe.js');
    await run(build, { workload: 'get or put', callers: 64, calls: 5_000 });
  });
  after(() => Promise.all([build.caller.kill(), build.cluster.stop()]));

  for (const [workload, limits] of Object.entries(promotedBytesMax)) {
    it(`${workload} stays within its limits`, async (context) => {
      const { nodes: nodesMax, client: clientMax = Number.POSITIVE_INFINITY }: Promoted = limits;
      for (let attempt = 1; ; attempt++) {
        const { nodes, client } = await measure(build, workload as Load['workload']);
        const inClient = Number.isFinite(clientMax) ? `; client: ${client} of ${clientMax}` : '';
        const line = `nodes: ${nodes} of ${nodesMax}${inClient}`;
        context.diagnostic(line);
        // Heartbeats alone promote something, so zero or NaN means that nothing was measured.
        if (nodes > 0 && nodes <= nodesMax && client <= clientMax) return;
        assert.ok(attempt < attempts, line);
      }
    });
  }
});
