import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { LaunchedNode } from '../../src/cli/cluster/launched-node.ts';
import { NodeClient } from '../../src/client/transport/node-client.ts';
import { type Clock, sleep } from '../../src/runtime/clock.ts';
import { host } from '../free-ports.ts';
import { usageOf, withWorkers } from '../node-usage.ts';

const names = ['n0', 'n1', 'n2'] as const;
const readyMsMax = 60_000;
const pollMs = 100;

/** Three durable nodes with default flags. Records their deaths and the peers they declare down. */
export class ObservedCluster {
  readonly addresses: readonly string[];
  /** Unplanned events since the caller last cleared the set. */
  readonly incidents = new Set<string>();
  readonly #clock: Clock;
  readonly #nodes: readonly LaunchedNode[];

  constructor(clock: Clock, folder: string, ports: readonly number[]) {
    this.#clock = clock;
    this.addresses = ports.map((port) => `${host}:${port}`);
    const file = join(folder, 'replicas.txt');
    writeFileSync(file, names.map((name, at) => `${name} ${host} ${ports[at]}\n`).join(''));
    this.#nodes = names.map(
      (name, at) =>
        new LaunchedNode({
          name,
          args: ['replica', name, `${ports[at]}`, file, `--data-dir=${join(folder, name)}`],
          onLine: (line) => this.#onLine(name, line),
          onExit: ({ reason, wasRequested }) => {
            if (!wasRequested) this.incidents.add(`${name} died (${reason})`);
          },
        }),
    );
  }

  /** Starts the stopped nodes, and waits until the cluster is ready. */
  async start(): Promise<void> {
    const stopped = this.#nodes.filter(({ state }) => state === 'stopped');
    await Promise.all(stopped.map((node) => node.start()));
    await this.waitUntilReady();
  }

  /** Waits until every node can write to all replicas. @throws QuorateError */
  async waitUntilReady(signal?: AbortSignal): Promise<void> {
    const deadlineMs = this.#clock.monotonicMs() + readyMsMax;
    for (const address of this.addresses) {
      for (;;) {
        const client = new NodeClient(address, { consistency: 'ALL' });
        try {
          await client.put('ready', { kind: 'text', text: address });
          break;
        } catch (error: unknown) {
          if (signal?.aborted || this.#clock.monotonicMs() > deadlineMs) throw error;
          await sleep(this.#clock, pollMs);
        } finally {
          client.close();
        }
      }
    }
  }

  /** Stops the nodes from index `first` on, and kills those that do not drain in time. */
  async stop(first = 0): Promise<void> {
    const nodes = this.#nodes.slice(first);
    const timer = this.#clock.schedule(readyMsMax / 4, () => {
      for (const node of nodes) void node.kill();
    });
    await Promise.all(nodes.map((node) => node.stop()));
    timer.cancel();
  }

  /** The process ids of the running nodes. */
  pids(): readonly number[] {
    return this.#nodes.flatMap(({ pid }) => pid ?? []);
  }

  /** The anonymous RSS of the largest process; 0 without `/proc`. */
  residentBytes(): number {
    return usageOf(withWorkers(this.pids()))?.ownBytes || 0;
  }

  #onLine(name: string, line: string): void {
    if (line.includes('heap out of memory')) this.incidents.add(`${name} ran out of heap`);
    if (!line.includes('"peer is not live"')) return;
    const { peer } = JSON.parse(line).data as { readonly peer: string };
    const isRunning = this.#nodes.some((node) => node.name === peer && node.state === 'ready');
    if (isRunning) this.incidents.add(`${peer} was declared down`);
  }
}
