import { join } from 'node:path';
import type { RepairMode } from '../model/repair-mode.ts';
import { silentLogger } from '../runtime/logger.ts';
import { drawId } from '../runtime/random.ts';
import { SystemClock } from '../runtime/system-clock.ts';
import { SystemRandom } from '../runtime/system-random.ts';
import { MemoryDirectory } from '../server/node/memory-directory.ts';
import { QuorateNode } from '../server/node/quorate-node.ts';
import type { ClusterNetwork } from './cluster-network.ts';
import { loopback } from './proxied-link.ts';
import { ScopedClock } from './scoped-clock.ts';

/** One node over all its runs: its data, the error of its clock, and the current run. */
export interface TestNodeOptions {
  readonly name: string;
  readonly mode: RepairMode;
  readonly dataDirectory: string | undefined;
  /** The identity of the cluster, for nodes without a data directory. */
  readonly clusterId: string;
  /**
   * Called when the run ends by itself: its disk failed, or is not the one that the others know.
   */
  readonly onEnd: () => void;
}

interface Run {
  readonly clock: ScopedClock;
  readonly node: QuorateNode;
}

export class TestNode {
  readonly name: string;
  readonly #network: ClusterNetwork;
  readonly #options: TestNodeOptions;
  readonly #memory: MemoryDirectory;
  #run: Run | undefined;
  /** How far its clock is ahead, in milliseconds. */
  skewMs = 0;

  constructor(network: ClusterNetwork, options: TestNodeOptions) {
    this.name = options.name;
    this.#network = network;
    this.#options = options;
    this.#memory = new MemoryDirectory(options.clusterId, drawId(new SystemRandom()));
  }

  /** The current run. */
  get node(): QuorateNode | undefined {
    return this.#run?.node;
  }

  /** Begins a run: others can reach it, but it takes part only after {@link start}. */
  async listen(): Promise<void> {
    const { name, mode, dataDirectory, onEnd } = this.#options;
    const clock = new ScopedClock(new SystemClock(() => this.skewMs));
    const node = await QuorateNode.open(
      {
        logger: silentLogger,
        clock,
        ...(dataDirectory === undefined && { directory: this.#memory.open(clock) }),
        onDiskFailure: onEnd,
        onOutdated: onEnd,
      },
      {
        node: name,
        host: loopback,
        port: 0,
        peerPort: 0,
        replicas: this.#network.addresses(name),
        mode,
        clusterName: 'test',
        ...(dataDirectory !== undefined && { dataDirectory: join(dataDirectory, name) }),
      },
    );
    this.#run = { clock, node };
    this.#network.up(name, await node.listen());
  }

  /** Settles when the node takes requests. */
  async start(): Promise<void> {
    try {
      await this.#run?.node.start();
    } catch (error: unknown) {
      await this.kill();
      throw error;
    }
  }

  /** Ends the run as if its process were killed. */
  async kill(): Promise<void> {
    await this.#end((node) => node.kill());
  }

  /** Ends the run in an orderly way, and leaves its directory accordingly. */
  async stop(): Promise<void> {
    await this.#end((node) => node.stop());
  }

  async #end(how: (node: QuorateNode) => Promise<void>): Promise<void> {
    const run = this.#run;
    this.#run = undefined;
    this.#network.down(this.name);
    if (run === undefined) return;
    try {
      await how(run.node);
    } finally {
      run.clock.end();
    }
  }
}
