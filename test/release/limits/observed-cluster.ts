import { Cluster } from '../../../bench/support/servers/cluster.ts';
import { usageOf } from '../../../bench/support/servers/node-usage.ts';
import type { Clock } from '../../../src/runtime/clock.ts';

const drainMsMax = 15_000;

/** Durable nodes with default flags. Records their crashes and the peers they declare down. */
export class ObservedCluster extends Cluster {
  /** Unplanned events since the caller last cleared the set. */
  readonly incidents = new Set<string>();
  readonly #clock: Clock;

  constructor(clock: Clock, folder: string, ports: readonly number[]) {
    super(clock, {
      folder,
      ports,
      onLog: (name, line) => this.#onLog(name, line),
      onCrash: (name, reason) => this.incidents.add(`${name} died (${reason})`),
    });
    this.#clock = clock;
  }

  /** Stops the nodes from index `first` on, and kills those that do not drain in time. */
  async stop(first = 0): Promise<void> {
    const nodes = this.nodes.slice(first);
    const timer = this.#clock.schedule(drainMsMax, () => {
      for (const node of nodes) void node.kill();
    });
    await Promise.all(nodes.map((node) => node.stop()));
    timer.cancel();
  }

  /** The anonymous RSS of the largest process; 0 without `/proc`. */
  residentBytes(): number {
    return usageOf(this.pids())?.privateBytes || 0;
  }

  #onLog(name: string, line: string): void {
    if (line.includes('heap out of memory')) this.incidents.add(`${name} ran out of heap`);
    if (!line.includes('"peer is not live"')) return;
    const { peer } = JSON.parse(line).data as { readonly peer: string };
    const isRunning = this.nodes.some((node) => node.name === peer && node.state === 'ready');
    if (isRunning) this.incidents.add(`${peer} was declared down`);
  }
}
