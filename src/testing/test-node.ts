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

/** Options of a {@link TestNode}. */
export interface TestNodeOptions {
  readonly name: string;
  readonly mode: RepairMode;
  readonly dataDirectory: string | undefined;
  /** The cluster ID, for nodes without a data directory. */
  readonly clusterId: string;
  /** The cluster's wall clock, before this node's skew. */
  readonly realtimeMs: () => number;
  /** Called when the node must stop because its disk failed or its peers rejected its data. */
  readonly onEnd: () => void;
}

interface Run {
  readonly clock: ScopedClock;
  readonly node: QuorateNode;
}

/** A node of a test cluster. Retains its data and clock skew across restarts. */
export class TestNode {
  readonly name: string;
  readonly #network: ClusterNetwork;
  readonly #options: TestNodeOptions;
  readonly #memory: MemoryDirectory;
  #run: Run | undefined;
  /** The offset from the system clock; positive is ahead. */
  skewMs = 0;

  constructor(network: ClusterNetwork, options: TestNodeOptions) {
    this.name = options.name;
    this.#network = network;
    this.#options = options;
    this.#memory = new MemoryDirectory(options.clusterId, drawId(new SystemRandom()));
  }

  /** The running node; `undefined` while it is down. */
  get node(): QuorateNode | undefined {
    return this.#run?.node;
  }

  /** Opens the node and binds its ports. It joins the cluster in {@link start}. */
  async listen(): Promise<void> {
    const { name, mode, dataDirectory, realtimeMs, onEnd } = this.#options;
    const clock = new ScopedClock(new SystemClock(), () => realtimeMs() + this.skewMs);
    const directory = dataDirectory === undefined ? this.#memory.open(clock) : undefined;
    // A cluster with a preassigned ID has no founder, which would enable transactions.
    directory?.enableTransactions();
    const node = await QuorateNode.open(
      {
        logger: silentLogger,
        clock,
        ...(directory && { directory }),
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

  /** Resolves when the node accepts requests. */
  async start(): Promise<void> {
    try {
      await this.#run?.node.start();
    } catch (error: unknown) {
      await this.kill();
      throw error;
    }
  }

  /** Simulates a crash. */
  async kill(): Promise<void> {
    await this.#end((node) => node.kill());
  }

  /** Shuts down cleanly. */
  async stop(): Promise<void> {
    await this.#end((node) => node.stop());
  }

  async #end(shutDown: (node: QuorateNode) => Promise<void>): Promise<void> {
    const run = this.#run;
    this.#run = undefined;
    this.#network.down(this.name);
    if (run === undefined) return;
    try {
      await shutDown(run.node);
    } finally {
      run.clock.end();
    }
  }
}
