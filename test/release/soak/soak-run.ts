import { Console } from 'node:console';
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateClient } from '../../../src/client/quorate-client.ts';
import { until } from '../../support/processes.ts';
import { retainedBytes } from '../../support/runtime/heap-growth.ts';
import { CallLog } from './call-log.ts';
import { type Deployment, nodeNames } from './deployment.ts';
import { isCounterCorrect, memoryTrends, type UsageSample } from './verdict.ts';
import { Workload } from './workload.ts';

const sampleEveryMs = 2_000;
const progressEveryMs = 30_000;
const output = new Console(process.stdout, process.stderr);

/** Drives a deployment through the three phases, and prints progress and a report. */
export class SoakRun {
  readonly #deployment: Deployment;
  readonly #calls = new CallLog((line) => this.#log(line));
  readonly #samples: UsageSample[] = [];
  readonly #phaseEnds: object[] = [];
  readonly #problems: string[] = [];

  constructor(deployment: Deployment) {
    this.#deployment = deployment;
  }

  /** @returns the criteria that were violated. */
  async run(phaseMs: number, load: number): Promise<readonly string[]> {
    const deployment = this.#deployment;
    this.#log(`starting ${deployment.connectionString} in ${deployment.folder.path}`);
    await deployment.startNodes(nodeNames);
    const client = await QuorateClient.connect(deployment.connectionString);
    await client.put('config:calls-a-minute', 1e9);
    await deployment.startService();
    const workload = new Workload(client, this.#calls, deployment.urlOf('service'));
    await workload.start(load);
    await this.#phases(workload, phaseMs).catch((error: unknown) =>
      this.#problems.push(String(error)),
    );
    await workload.stop();
    const counters = [];
    for (const counter of workload.counters) {
      const value = await client.get(counter.key).then(Number, String);
      counters.push({ ...counter, value });
      if (!isCounterCorrect(counter, value)) this.#problems.push(`${counter.key} is ${value}`);
    }
    await client.close();
    return this.#report(counters);
  }

  async #phases(workload: Workload, phaseMs: number): Promise<void> {
    const deployment = this.#deployment;
    const survivors = nodeNames.slice(0, 2);
    const victims = nodeNames.slice(2);
    const observe = async (phase: string, durationMs: number) => {
      // A paused watch does not resume after its node has stopped, so each phase needs its own.
      await workload.pauseWatch();
      await this.#observe(phase, durationMs);
    };
    await observe('healthy', phaseMs);
    await this.#calls.outage(() => deployment.stop('SIGKILL', victims));
    await observe('one node dead', phaseMs / 3);
    const stoppedAtMs = performance.now();
    await this.#calls.outage(async () => {
      await deployment.stop('SIGTERM', survivors);
      await deployment.startNodes(survivors);
    });
    this.#log(`no quorum for ${Math.round(performance.now() - stoppedAtMs)} ms during the restart`);
    await observe('survivors restarted', (phaseMs * 2) / 3);
    await deployment.startNodes(victims);
    await observe('recovered', phaseMs);
    const isHealthy = async () => (await deployment.summary()).startsWith('All is well');
    await until('status reports a healthy cluster', isHealthy, 60_000);
  }

  async #observe(phase: string, durationMs: number): Promise<void> {
    const endMs = performance.now() + durationMs;
    let samples: readonly UsageSample[] = [];
    for (let progressAtMs = 0; performance.now() < endMs;) {
      await sleep(Math.min(sampleEveryMs, endMs - performance.now()));
      await this.#calls.record('metrics', async () => {
        samples = await this.#deployment.sample();
        this.#samples.push(...samples, await sampleClient());
      });
      if (performance.now() < progressAtMs) continue;
      progressAtMs = performance.now() + progressEveryMs;
      const calls = (['ok', 'failed', 'excused'] as const).map(
        (field) => `${this.#calls.total(field)} ${field}`,
      );
      const column = (field: 'rssMiB' | 'diskMiB') =>
        samples.flatMap((sample) => sample[field]?.toFixed(1) ?? []).join('/');
      const summary = await this.#deployment.summary().catch(String);
      this.#log(
        `${phase}: ${calls.join(', ')}; RSS ${column('rssMiB')} MiB, disk ${column('diskMiB')} MiB; ${summary}`,
      );
    }
    for (const { name, diskMiB, keys } of samples) {
      if (diskMiB === undefined) continue;
      this.#phaseEnds.push({ phase, node: name, diskMiB: Number(diskMiB.toFixed(1)), keys });
    }
  }

  #report(counters: readonly object[]): readonly string[] {
    const trends = memoryTrends(this.#samples);
    const tables = {
      Calls: Object.fromEntries(this.#calls.tallies),
      Counters: counters,
      Memory: trends,
      'Disk at the end of each phase': this.#phaseEnds,
    };
    for (const [title, rows] of Object.entries(tables)) {
      output.log(`\n${title}`);
      output.table(rows);
    }
    return [
      ...this.#problems,
      ...this.#deployment.crashes,
      ...[...this.#calls.failures].map(([failure, count]) => `${failure} (${count} calls)`),
      ...trends
        .filter(({ verdict }) => verdict === 'growing')
        .map(
          (trend) =>
            `${trend.measure} of ${trend.process} grew from ${trend.early} to ${trend.late}`,
        ),
    ];
  }

  #log(line: string): void {
    const seconds = Math.round(performance.now() / 1_000);
    output.error(`[${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}] ${line}`);
  }
}

/** The memory outside the heap of this process, which holds the client and its mirrors. */
async function sampleClient(): Promise<UsageSample> {
  // Collects garbage, so that only retained buffers count.
  await retainedBytes();
  const externalMiB = process.memoryUsage().external / 2 ** 20;
  return { name: 'client', pid: process.pid, atMs: performance.now(), externalMiB };
}
