/**
 * Aged mode: 30 days of a mixed workload on a cluster with default settings. No call may fail.
 *
 * The run alternates a few seconds of traffic with a skip of up to ten hours, after which every
 * overdue background timer fires. One stretch has no skips, so that a lease with the default TTL
 * lives through a GC round. Now and then a node dies for hours or days, and the others restart.
 */
import assert from 'node:assert/strict';
import { requestLifeMsMax } from '../../../src/base/limits.ts';
import type { QuorateClient } from '../../../src/client/quorate-client.ts';
import { rangeOfPrefix } from '../../../src/model/key-range.ts';
import { hashPartitioner } from '../../../src/model/partitioner.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { connectClient } from '../../support/simulated-client.ts';
import { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { ReturningWatcher } from '../../support/workloads/returning-watcher.ts';
import { AgedWorkload } from './aged-workload.ts';
import { idleProblems } from './idle-nodes.ts';
import { Prober } from './prober.ts';
import type { RunOptions, RunOutcome } from './run-seed.ts';
import { Scarcity } from './scarcity.ts';
import { statusProblems } from './status-checks.ts';
import { TraceHash } from './trace-hash.ts';

const minuteMs = 60_000;
const dayMs = 1_440 * minuteMs;
const reconnectMs = 2_000;

export async function runAgedSeed(options: RunOptions): Promise<RunOutcome> {
  const { seed, profile } = options;
  const { nodes = [3, 3, 4, 3, 5][seed % 5] ?? 3, durationMs = 30 * dayMs } = profile ?? {};
  const errors = new Set<string>();
  const logger = { ...silentLogger, error: (event: string) => void errors.add(`logged: ${event}`) };
  const scarcity = new Scarcity(options);
  const cluster = await SimulatedCluster.start({
    nodes,
    seed,
    logger,
    isDurable: true,
    isAudited: true,
    partitioner: hashPartitioner,
    capacity: scarcity.limits,
  });
  const { network, random, time } = cluster;
  const trace = new TraceHash();
  network.delayMs = () => 1 + random.below(3);
  network.onArrival = (from, to) => trace.add(`${time.nowMs}${from}${to}`);
  const prober = new Prober(time);
  const client = await time.settle(connectClient(cluster));
  await new AgedRun(cluster, client, prober).run(durationMs, scarcity);
  const problems = [...prober.problems, ...errors, ...cluster.audit.problems()];
  if (problems.length === 0) problems.push(...(await idleProblems(cluster)));
  return { problems, operations: prober.runs, hash: trace.hash, faults: [], calls: [] };
}

class AgedRun {
  readonly #cluster: SimulatedCluster;
  readonly #client: QuorateClient;
  readonly #prober: Prober;
  readonly #workload: AgedWorkload;
  readonly #watcher = new ReturningWatcher('session/');
  /** Distinct completion times of each background task. */
  readonly #activity = {
    'tombstone GC': new Set<unknown>(),
    'anti-entropy': new Set<unknown>(),
    scrub: new Set<unknown>(),
  };

  constructor(cluster: SimulatedCluster, client: QuorateClient, prober: Prober) {
    this.#cluster = cluster;
    this.#client = client;
    this.#prober = prober;
    this.#workload = new AgedWorkload(cluster, client);
  }

  async run(durationMs: number, scarcity: Scarcity): Promise<void> {
    const { random, time } = this.#cluster;
    const mirror = this.#client.mirror<string>('config/');
    // A lease survives only skips that are well below its TTL.
    const resign = this.#lead('permanent', 2 * dayMs);
    await this.#runWithoutSkips();
    while (time.nowMs < durationMs && this.#prober.problems.length === 0) {
      const skip = () => this.#skip(random.pick([2, 12, 60, 360, 600]) * minuteMs);
      if (scarcity.isEnabled && random.fraction() < 0.1) {
        // No call may fail, so only the overdue background tasks meet the overload.
        await scarcity.during(this.#cluster, () => skip().then(() => time.advance(5_000)));
        await time.advance(2 * requestLifeMsMax);
      } else await skip();
      await this.#serve();
      await time.advance(2_000);
      await this.#verify();
      await this.#expect('mirror', async () =>
        assert.deepEqual(new Map(mirror), this.#workload.config),
      );
      await this.#changeNodes();
    }
    await resign();
    for (const [task, { size }] of Object.entries(this.#activity)) {
      const isFrequent = size > Math.floor(time.nowMs / dayMs / 4);
      if (!isFrequent) this.#prober.problems.push(`${task} ran only ${size - 1} times`);
    }
    if (this.#prober.problems.length === 0) await this.#checkCollected();
  }

  async #runWithoutSkips(): Promise<void> {
    const { ring, time } = this.#cluster;
    const resign = this.#lead('default', undefined);
    // The keys 0 to 255 are their own tokens.
    const token = ring.partitioner.tokenOf(Buffer.from('lead:default'));
    await time.settle(this.#client.put(token, 'expiring', { ttlMs: 1_000 }));
    for (let minute = 0; minute < 12; minute++) {
      await this.#serve();
      await time.advance(minuteMs);
    }
    await resign();
  }

  /** Leads until the returned function is called, which checks that there was one unbroken term. */
  #lead(name: string, ttlMs: number | undefined): () => Promise<void> {
    const stop = new AbortController();
    const terms: AbortSignal[] = [];
    const leading = this.#client.lead(name, { ttlMs, signal: stop.signal }, (signal) => {
      terms.push(signal);
      return new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
    });
    return () =>
      this.#expect(`${name} leader`, async () => {
        assert.ok(terms.length === 1 && !terms[0]?.aborted, 'the leader lost its lease');
        stop.abort();
        await leading;
      });
  }

  async #serve(): Promise<void> {
    const { random, time } = this.#cluster;
    for (let user = 0; user < 3; user++)
      await this.#expect('sessions', () => this.#workload.useSessions());
    await this.#expect('counters', () => this.#workload.count());
    await this.#expect('config', () => this.#workload.configure());
    if (random.fraction() > 0.05) return;
    await time.settle(this.#prober.probeAll('probe', this.#client, ['old']), dayMs);
  }

  async #verify(): Promise<void> {
    const cluster = this.#cluster;
    const node = cluster.random.pick(this.#running());
    if (cluster.isUp('replica0')) {
      const { gcThresholds, antiEntropy, scrubber } = cluster.engine('replica0').parts;
      this.#activity['tombstone GC'].add(
        Buffer.from(gcThresholds.newest.toBytes()).toString('hex'),
      );
      this.#activity['anti-entropy'].add(antiEntropy.lastMs);
      this.#activity.scrub.add(scrubber.lastPassMs);
    }
    if (cluster.random.fraction() > 0.25) return;
    await this.#expect('resumed watch', async () => {
      await this.#watcher.catchUp(cluster.engine(node));
      this.#workload.checkSessions(this.#watcher.values);
    });
    await this.#expect('list', async () => {
      const listed = new Map<string, unknown>();
      for await (const { key, value } of this.#client.list({ prefix: 'session/' }))
        listed.set(key, value);
      this.#workload.checkSessions(listed);
    });
    this.#prober.problems.push(...(await cluster.time.settle(statusProblems(cluster, node))));
  }

  /** Occasionally kills one node, restarts the survivors, or brings the dead node back. */
  async #changeNodes(): Promise<void> {
    const cluster = this.#cluster;
    const running = this.#running();
    const choice = cluster.random.fraction();
    if (running.length === cluster.names.length) {
      if (choice < 0.02) cluster.kill(cluster.random.pick(running));
    } else if (choice < 0.1) await this.#boot(cluster.names);
    else if (choice < 0.2) {
      for (const node of running) cluster.kill(node);
      await this.#boot(running);
    }
  }

  /** Once traffic stops, GC must remove every session and tombstone. */
  async #checkCollected(): Promise<void> {
    const cluster = this.#cluster;
    await this.#boot(cluster.names);
    for (let day = 0; day < 14; day++) {
      await this.#skip(dayMs);
      await cluster.time.advance(5_000);
    }
    for (const node of cluster.names) {
      const { length } = cluster
        .engine(node)
        .parts.storage.keys(rangeOfPrefix(Buffer.from('session/')), 10_000);
      if (length > 0) this.#prober.problems.push(`${node} still stores ${length} ended sessions`);
    }
  }

  async #boot(nodes: readonly string[]): Promise<void> {
    const cluster = this.#cluster;
    const boots = nodes.filter((node) => !cluster.isUp(node)).map((node) => cluster.boot(node));
    await cluster.time.settle(Promise.all([...boots, cluster.time.sleep(5_000)]));
  }

  async #skip(durationMs: number): Promise<void> {
    this.#cluster.time.skip(durationMs, reconnectMs);
    await this.#cluster.time.advance(reconnectMs);
  }

  #running(): readonly string[] {
    return this.#cluster.names.filter((node) => this.#cluster.isUp(node));
  }

  #expect(label: string, work: () => Promise<unknown>): Promise<void> {
    return this.#cluster.time.settle(this.#prober.expect(label, work), dayMs);
  }
}
