import { QuorateError } from '../../../src/base/quorate-error.ts';
import type { PackedRecord } from '../../../src/model/packed-records.ts';
import type { Engine } from '../../../src/server/node/engine.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { SeededRandom, type SimulatedHost } from '../../support/simulated-time.ts';
import { isUnsteered, type Profile } from './profile.ts';
import type { RunOptions } from './run-seed.ts';

/** How many exports a run started, not counting those that their readers abandoned. */
export interface ExportCounts {
  started: number;
  completed: number;
}

/** Longer than an export retries the opening of its views, and then a page. */
const finishMsMax = 120_000;
/** How long a slow reader waits in all. A view is renewed every second. */
const slowMsMax = 2_500;
const openDelayMsMax = 80;

/** Two thirds of the seeds have exporters. A steered run has them only on request. */
function exportersOf({ seed, profile }: RunOptions): number {
  const drawn = new SeededRandom(seed * 2 + 61_001).pick([0, 0, 1, 1, 2, 3]);
  return profile?.exporters ?? (isUnsteered(profile) ? drawn : 0);
}

/**
 * Clients that export one instant again and again. Some read slowly, and some stop before the end. The
 * cluster's audit checks each completed export.
 */
export class Exporters {
  readonly counts: ExportCounts = { started: 0, completed: 0 };
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #clients: number;
  readonly #restMsMax: number;
  readonly #sliceKeysMax: number;
  readonly #disturbed = new WeakSet<Engine>();
  readonly #running = new Set<{ readonly host: SimulatedHost }>();
  readonly #problems: string[] = [];
  #isLoaded = false;

  /** @param scale stretches the rests and the slices, for a long run with many keys. */
  constructor(
    cluster: SimulatedCluster,
    options: RunOptions,
    { bulkKeys }: Pick<Profile, 'bulkKeys'>,
    scale = 1,
  ) {
    this.#cluster = cluster;
    this.#random = new SeededRandom(options.seed * 2 + 61_002);
    this.#clients = Math.min(exportersOf(options), bulkKeys > 0 ? 1 : Infinity);
    this.#restMsMax = scale * (bulkKeys > 0 ? 4_000 : this.#random.pick([300, 600, 1_500]));
    this.#sliceKeysMax = bulkKeys > 0 ? Infinity : scale * this.#random.pick([1, 4, 4, Infinity]);
  }

  /** Starts exports until `load` settles, and then settles like it. */
  during<Result>(load: Promise<Result>): Promise<Result> {
    let isOver = false;
    this.#isLoaded = true;
    const loop = async () => {
      const cluster = this.#cluster;
      for (;;) {
        await cluster.time.sleep(1 + this.#random.below(this.#restMsMax));
        if (isOver) return;
        const up = cluster.ring.nodes.filter(
          (node) => cluster.names.includes(node) && cluster.isReady(node),
        );
        if (up.length > 0) await this.#export(this.#random.pick(up));
      }
    };
    for (let index = 0; index < this.#clients; index++) void loop();
    return load.finally(() => {
      isOver = true;
      this.#isLoaded = false;
    });
  }

  /** Advances time until the exports on running nodes have ended. @returns any violations. */
  async problems(): Promise<readonly string[]> {
    const isOver = () => [...this.#running].every(({ host }) => host.isDead || host.isPaused);
    await this.#cluster.time
      .until(isOver, finishMsMax, 100)
      .catch(() => this.#problems.push('an export neither completes nor fails'));
    return this.#problems;
  }

  /** Settles when the export has ended, or its coordinator has crashed. */
  async #export(by: string): Promise<void> {
    const running = { host: this.#cluster.host(by) };
    const reader = this.#random.pick(['fast', 'fast', 'fast', 'slow', 'abandoning'] as const);
    const crash = new Promise<void>((resolve) => running.host.onKill(resolve));
    this.#disturbReplicas();
    this.#running.add(running);
    if (reader !== 'abandoning') this.counts.started++;
    const onError = (error: unknown) => {
      if (!(error instanceof QuorateError && error.retryable) && !running.host.isDead)
        this.#problems.push(`an export through ${by} failed: ${error}`);
    };
    await Promise.race([this.#read(by, reader).catch(onError), crash]);
    this.#running.delete(running);
  }

  async #read(by: string, reader: 'fast' | 'slow' | 'abandoning'): Promise<void> {
    const host = this.#cluster.host(by);
    const { coordinator } = this.#cluster.engine(by).parts;
    // The server's code must not run while its process is paused.
    const wait = (delayMs: number) =>
      new Promise<void>((resolve) => host.schedule(delayMs, resolve));
    let slowMs = reader === 'slow' ? slowMsMax : 0;
    await wait(0);
    for await (const _page of coordinator.instant()) {
      if (reader === 'abandoning' && this.#random.fraction() < 0.5) return;
      const delayMs = this.#random.below(slowMs);
      slowMs -= delayMs;
      if (delayMs > 0) await wait(delayMs);
    }
    if (reader !== 'abandoning' && !host.isDead) this.counts.completed++;
  }

  #disturbReplicas(): void {
    const cluster = this.#cluster;
    for (const node of cluster.names.filter((name) => cluster.isUp(name))) {
      const engine = cluster.engine(node);
      if (this.#disturbed.has(engine)) continue;
      this.#disturbed.add(engine);
      // The export that follows the load must finish within a time limit, also on slow links.
      shortenSlices(engine, () => (this.#isLoaded ? this.#sliceKeysMax : Infinity));
      this.#delayOpenings(engine, cluster.host(node));
    }
  }

  /** Only views that open several calls apart depend on the hold. */
  #delayOpenings({ parts: { replica } }: Engine, host: SimulatedHost): void {
    const handle = replica.handle.bind(replica);
    replica.handle = (requests, ...rest) => {
      const isOpening = requests.length === 1 && requests[0]?.operation === 'open-view';
      if (!isOpening || !this.#isLoaded || this.#random.fraction() >= 0.25)
        handle(requests, ...rest);
      else host.schedule(this.#random.below(openDelayMsMax), () => handle(requests, ...rest));
    };
  }
}

/** Exports one instant. The caller must advance time. */
export async function exportAll(cluster: SimulatedCluster, by: string): Promise<PackedRecord[]> {
  const records: PackedRecord[] = [];
  for await (const page of cluster.engine(by).parts.coordinator.instant()) records.push(...page);
  return records;
}

/** Limits the keys in each slice of a view, so that an export of a few keys has many pages. */
export function shortenSlices({ parts: { replica } }: Engine, keysMax: () => number): void {
  const handle = replica.handle.bind(replica);
  replica.handle = (requests, ...rest) => {
    const shortened = requests.map((request) =>
      request.operation === 'read-view'
        ? { ...request, limit: Math.min(request.limit, keysMax()) }
        : request,
    );
    handle(shortened, ...rest);
  };
}
