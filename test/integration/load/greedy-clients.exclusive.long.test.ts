import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import type { NodeClient } from '../../../src/client/transport/node-client.ts';
import { byLength } from '../../support/long-suite.ts';
import { type ProcessCluster, startCluster } from '../../support/processes.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';
import { type greedyKinds, largeKey } from '../../support/workloads/greedy-clients.ts';

const attackMs = byLength({ ci: 4_000, release: 20_000, soak: 120_000 });
/** Twice the response memory quota, to allow for garbage, plus the node's baseline. */
const residentMiBMax = 650;
const residentMiBMin = 220;

describe('a node', { skip: skipWithoutLinux }, () => {
  const attacks: readonly (readonly [string, keyof typeof greedyKinds, number])[] = [
    ['128 pipelines of one connection', 'pipelines', 128],
    ['1,000 connections', 'readers', 1_000],
  ];
  for (const [who, kind, count] of attacks) {
    it(`survives ${who} that request large values and never read them`, async (t) => {
      const cluster = await startCluster({ nodes: 3, isDurable: true });
      const client = cluster.client('replica0', { timeoutMs: 10_000 });
      await client.put(largeKey, { kind: 'text', text: 'x'.repeat(1024 * 1024) });
      await latencies(client, 1_000);
      const before = await latencies(client, 2_000);
      const main = fileURLToPath(
        new URL('../../support/workloads/greedy-clients.js', import.meta.url),
      );
      const greedy = fork(main, [kind, String(count), ...cluster.address('replica0').split(':')]);
      let residentMiB = 0;
      const watch = setInterval(() => {
        residentMiB = Math.max(residentMiB, residentMiBOf(cluster, 'replica0'));
      }, 50);
      try {
        const during = await latencies(client, attackMs);
        // Wait until memory stops growing, which takes a while on a slow machine.
        let knownMiB = 0;
        while (residentMiB < residentMiBMax) {
          if (residentMiB > residentMiBMin && residentMiB < 1.05 * knownMiB) break;
          knownMiB = residentMiB;
          await latencies(client, 2_000);
        }
        const shown = [before, during].map((each) => `${each.median} and ${each.p99} ms`);
        t.diagnostic(`median and p99 before ${shown[0]}, during ${shown[1]}; ${residentMiB} MiB`);
        assert.ok(residentMiB < residentMiBMax, `${residentMiB} MiB`);
      } finally {
        clearInterval(watch);
        greedy.kill('SIGKILL');
        await cluster.stop();
      }
    });
  }
});

/** Measures another client's latencies in ms. @throws QuorateError if a call keeps failing. */
async function latencies(client: NodeClient, durationMs: number) {
  const tookMs: number[] = [];
  const endMs = performance.now() + durationMs;
  for (let call = 0; performance.now() < endMs; call++) {
    const key = `small ${call % 100}`;
    const startMs = performance.now();
    if (call % 2 === 0) await insist(() => client.put(key, { kind: 'text', text: 'value' }));
    else await insist(() => client.get(key));
    tookMs.push(performance.now() - startMs);
    await sleep(2);
  }
  tookMs.sort((a, b) => a - b);
  const at = (part: number) => Number(tookMs[Math.floor(tookMs.length * part)]?.toFixed(1));
  return { median: at(0.5), p99: at(0.99) };
}

/** Retries a call rejected for overload, as real clients do. */
async function insist(call: () => Promise<unknown>): Promise<void> {
  for (;;) {
    try {
      await call();
      return;
    } catch (thrown: unknown) {
      if (QuorateError.from(thrown).code !== 'OVERLOADED') throw thrown;
      await sleep(20);
    }
  }
}

function residentMiBOf(cluster: ProcessCluster, name: string): number {
  const status = readFileSync(`/proc/${cluster.node(name).pid}/status`, 'utf8');
  return Math.round(Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1]) / 1_024);
}
