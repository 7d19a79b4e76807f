/**
 * Recipes in multi-process services while nodes are killed, paused and restarted in turn.
 * The long suite extends each run to five minutes.
 *
 * Throughput depends on the machine, so only correctness is checked.
 */

import assert from 'node:assert/strict';
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { QuorateClient, QuorateError } from '../../../src/client/index.ts';
import type { WorkerOrder, WorkerReport } from '../../support/client/recipe-worker.ts';
import { byLength, isLong } from '../../support/long-suite.ts';
import { type ProcessCluster, startCluster, until } from '../../support/processes.ts';
import { SeededRandom } from '../../support/simulated-time.ts';

const runMs = byLength({ ci: 15_000, release: 40_000, soak: 300_000 });
const worker = fileURLToPath(new URL('../../support/client/recipe-worker.js', import.meta.url));
const urlOf = (cluster: ProcessCluster) =>
  `quorate://${cluster.names.map((name) => cluster.address(name)).join(',')}`;

/** The processes of a service and their reports. */
class Service {
  readonly processes: readonly ChildProcess[];

  constructor(size: number, args: readonly (string | number)[], onNews: OnNews) {
    this.processes = Array.from({ length: size }, () => fork(worker, args.map(String)));
    for (const each of this.processes) {
      each.on('message', (news: WorkerReport) => onNews(news, each));
    }
  }

  /** Begins once all are ready. */
  async begin(): Promise<void> {
    await Promise.all(this.processes.map((each) => once(each, 'message')));
    this.order('begin');
  }

  order(order: WorkerOrder): void {
    for (const each of this.processes) each.send(order);
  }

  async stop(): Promise<void> {
    this.order('stop');
    const running = this.processes.filter(({ exitCode }) => exitCode === null);
    await Promise.all(running.map((each) => once(each, 'exit')));
  }

  kill(): void {
    for (const each of this.processes) each.kill('SIGKILL');
  }
}

type OnNews = (news: WorkerReport, from: ChildProcess) => void;

/** Kills, restarts and pauses one node after the other until it is told to stop. */
async function harass(cluster: ProcessCluster, stop: AbortSignal): Promise<number> {
  const random = new SeededRandom(5);
  let faults = 0;
  while (!stop.aborted) {
    const name = random.pick(cluster.names);
    faults++;
    if (random.fraction() < 0.5) {
      cluster.pause(name);
      await sleep(random.below(3_000));
      cluster.resume(name);
    } else {
      await cluster.kill(name);
      await sleep(random.below(1_000));
      await cluster.restart(name);
    }
    await cluster.untilMet(cluster.names, 30_000);
  }
  return faults;
}

/** Runs a workload while injecting faults into each node in turn. @returns the fault count. */
async function whileHarassed(cluster: ProcessCluster, run: () => Promise<void>): Promise<number> {
  const stopping = new AbortController();
  const harassing = harass(cluster, stopping.signal);
  try {
    await run();
  } finally {
    stopping.abort();
    await harassing;
  }
  return harassing;
}

/** Counts calls by outcome. */
function tally() {
  const codes = new Map<string, number>();
  const add = (code = 'OK') => codes.set(code, (codes.get(code) ?? 0) + 1);
  return { add, toString: () => [...codes].map((entry) => entry.join(' ')).join(', ') };
}

describe('three processes with the same schedule', () => {
  it('run each job once or report an unknown outcome', async (t) => {
    const cluster = await startCluster({ isDurable: true });
    const runs: number[] = [];
    const ended: number[] = [];
    /** Jobs for which a process got an unknown outcome or a definite failure. */
    const told = new Set<number>();
    const calls = tally();
    const service = new Service(3, [urlOf(cluster), 'jobs'], (news) => {
      if (news.kind === 'ran') runs[news.job] = (runs[news.job] ?? 0) + 1;
      if (news.kind !== 'ended') return;
      calls.add(news.code);
      ended[news.job] = (ended[news.job] ?? 0) + 1;
      if (news.code !== undefined) told.add(news.job);
    });
    const isOpen = (count: number | undefined) => count !== 3;
    try {
      await service.begin();
      const faults = await whileHarassed(cluster, async () => {
        const endMs = performance.now() + runMs;
        let jobs = 0;
        while (performance.now() < endMs && jobs < 1_000) {
          runs.push(0);
          ended.push(0);
          service.order({ job: jobs++ });
          await until('most jobs are done', () => ended.filter(isOpen).length < 10, 60_000);
        }
        await until('all jobs are done', () => !ended.some(isOpen), 60_000);
      });
      const missed = runs.flatMap((count, job) => (count === 0 ? [job] : []));
      t.diagnostic(
        `${faults} faults; ${runs.length - missed.length} of ${runs.length} jobs ran; calls: ${calls}`,
      );
      assert.deepEqual(
        runs.filter((count) => count > 1),
        [],
      );
      assert.deepEqual(
        missed.filter((job) => !told.has(job)),
        [],
      );
      assert.ok(missed.length < runs.length / 2, 'most jobs ran');
      await service.stop();
    } finally {
      service.kill();
      await cluster.stop();
    }
  });
});

describe('many clients of one lock', () => {
  it('lose no write to a store that checks fencing tokens, even when paused past the TTL', async (t) => {
    const cluster = await startCluster({ nodes: 3, isDurable: true });
    const ttlMs = 2_000;
    let number = 0;
    let newest = '';
    let writes = 0;
    let refused = 0;
    const turns = tally();
    /** Whether to pause the next lock holder between its read and its write. */
    let isHunting = false;
    let sleeper: ChildProcess | undefined;
    const args = [urlOf(cluster), 'locks', isLong ? 10 : 4, ttlMs];
    const service = new Service(5, args, (news, from) => {
      if (news.kind === 'ended') turns.add(news.code);
      if (news.kind !== 'ask') return;
      const { id, token, value } = news;
      if (token < newest) {
        refused++;
        from.send({ id, value: undefined });
        return;
      }
      newest = token;
      if (value !== undefined) {
        writes++;
        number = value;
      } else if (isHunting) {
        isHunting = false;
        sleeper = from;
        from.kill('SIGSTOP');
      }
      from.send({ id, value: number });
    });
    try {
      await service.begin();
      await cluster.kill('replica2');
      const endMs = performance.now() + runMs;
      let sleeps = 0;
      while (performance.now() < endMs || sleeps === 0) {
        isHunting = true;
        await until('somebody has the lock', () => sleeper !== undefined, 30_000);
        const lost = newest;
        await until('another has the lock', () => newest > lost, 60_000);
        sleeper?.kill('SIGCONT');
        sleeper = undefined;
        sleeps++;
        await until('the late write is refused', () => refused >= sleeps, 30_000);
      }
      await service.stop();
      t.diagnostic(`${writes} writes, ${refused} refused for an old token; turns: ${turns}`);
      assert.equal(number, writes, 'a write was based on what another had replaced');
      assert.ok(writes > 5, 'they had turns');
    } finally {
      service.kill();
      await cluster.stop();
    }
  });
});

describe('100 clients incrementing a counter', () => {
  it('apply every acknowledged increment, and each uncertain one fully or not at all', async (t) => {
    const cluster = await startCluster({ isDurable: true });
    const clients = await Promise.all(
      Array.from({ length: 5 }, () => QuorateClient.connect(urlOf(cluster), { timeoutMs: 10_000 })),
    );
    const sums: number[] = [];
    let uncertain = 0;
    let refused = 0;
    try {
      const faults = await whileHarassed(cluster, async () => {
        const endMs = performance.now() + runMs;
        const count = async (index: number) => {
          const client = clients[index % clients.length];
          while (performance.now() < endMs) {
            try {
              sums.push((await client?.increment('sum'))?.value ?? 0);
            } catch (thrown: unknown) {
              if (QuorateError.from(thrown).mayHaveApplied) uncertain++;
              else refused++;
              await sleep(20);
            }
          }
        };
        await Promise.all(Array.from({ length: 100 }, (_, index) => count(index)));
      });
      let sum = 0;
      await until('the sum can be read', async () => {
        sum = Number(await clients[0]?.get('sum').catch(() => undefined));
        return Number.isInteger(sum);
      });
      t.diagnostic(
        `${faults} faults; ${sums.length} acknowledged, ${uncertain} uncertain, ${refused} refused; the sum is ${sum}`,
      );
      assert.equal(new Set(sums).size, sums.length, 'two additions had the same sum');
      assert.ok(sum >= sums.length && sum <= sums.length + uncertain);
    } finally {
      await Promise.all(clients.map((client) => client.close()));
      await cluster.stop();
    }
  });
});
