import { withOutcome } from '../base/execution.ts';
import { QuorateError } from '../base/quorate-error.ts';
import { checkOptions as checkObject, signalOptions } from '../client/keys/checked-arguments.ts';
import type { ConnectOptions, Key } from '../client/keys/key-view.ts';
import { QuorateClient } from '../client/quorate-client.ts';
import { formatHostPort } from '../model/node-address.ts';
import type { Ring } from '../model/ring.ts';
import { cancelled, untilAborted } from '../runtime/cancelled.ts';
import { type Clock, sleep } from '../runtime/clock.ts';
import { drawId } from '../runtime/random.ts';
import { SystemClock } from '../runtime/system-clock.ts';
import { SystemRandom } from '../runtime/system-random.ts';
import { nodeRing } from '../server/node/node-ring.ts';
import { keyFromWire, spellingToWire } from '../wire/key-proto.ts';
import { ClusterNetwork } from './cluster-network.ts';
import {
  type CheckedOptions,
  checkOptions,
  type FaultOptions,
  invalid,
  type TestClusterOptions,
} from './test-cluster-options.ts';
import { TestNode } from './test-node.ts';

/** How long the nodes may take to detect a fault. */
const detectionMsMax = 15_000;
const pollEveryMs = 2;

/**
 * An in-process cluster with fault injection, for tests. The nodes are real and use gRPC on free
 * ports of 127.0.0.1.
 *
 *     await using cluster = await TestCluster.start({ nodes: 4 });
 *     await using client = await cluster.connect();
 *     await client.put('greeting', 'hello');
 *     await cluster.kill('replica0');
 *     await client.get('greeting'); // "hello"
 *
 * Each fault method resolves once the nodes have detected the fault, except that they detect a
 * pause only after 1.5 s. Concurrent faults are applied in call order. `await using` or {@link
 * TestCluster.stop} releases all resources.
 */
export class TestCluster implements AsyncDisposable {
  readonly #clock: Clock = new SystemClock();
  readonly #ring: Ring;
  readonly #network: ClusterNetwork;
  readonly #nodes: ReadonlyMap<string, TestNode>;
  readonly #clients: QuorateClient[] = [];
  #last: Promise<unknown> = Promise.resolve();
  #stopping: Promise<void> | undefined;

  /**
   * Starts a cluster. Resolves when all nodes are connected and accept requests.
   *
   * @throws QuorateError INVALID_ARGUMENT with the invalid option in `details.field`, or
   * CONFIGURATION if a node rejects the contents of `dataDirectory`.
   */
  static async start(options: TestClusterOptions = {}): Promise<TestCluster> {
    const cluster = new TestCluster(checkOptions(options));
    try {
      const start = async (): Promise<void> => {
        await cluster.#network.listen();
        await cluster.#start([...cluster.#nodes.values()]);
      };
      await cluster.#exclusively({ signal: options.signal }, start);
      return cluster;
    } catch (error: unknown) {
      await cluster.stop();
      throw error;
    }
  }

  private constructor({ names, mode, dataDirectory }: CheckedOptions) {
    this.#network = new ClusterNetwork(this.#clock, names);
    this.#ring = nodeRing({ replicas: this.#network.addresses() });
    const clusterId = drawId(new SystemRandom());
    const realtimeMs = steadyWallClock(this.#clock);
    this.#nodes = new Map(
      names.map((name) => {
        const onEnd = () =>
          void this.#nodes
            .get(name)
            ?.kill()
            .catch(() => undefined);
        const init = { name, mode, dataDirectory, clusterId, realtimeMs, onEnd };
        return [name, new TestNode(this.#network, init)];
      }),
    );
  }

  /** The names of the nodes, in the order of the ring: `replica0`, `replica1` and so on. */
  get nodes(): readonly string[] {
    return [...this.#nodes.keys()];
  }

  /** The names of the running nodes, including paused ones. */
  get running(): readonly string[] {
    return this.#running().map(({ name }) => name);
  }

  /** The target for `QuorateClient.connect`: all nodes, as `quorate://127.0.0.1:port,...`. */
  get connectionString(): string {
    return `quorate://${this.#network.addresses().map(formatHostPort).join(',')}`;
  }

  /**
   * A node's client address, as `host:port`. It is stable across restarts.
   *
   * @throws QuorateError INVALID_ARGUMENT if there is no such node.
   */
  address(node: string): string {
    const { name } = this.#get(node);
    const [address] = this.#network.addresses().filter((other) => other.name === name);
    return address === undefined ? '' : formatHostPort(address);
  }

  /**
   * The nodes that hold a key, the owner first: three, or all nodes if there are fewer.
   *
   * @throws QuorateError INVALID_KEY
   */
  replicasOf(key: Key): readonly string[] {
    return this.#ring.preferenceList(
      this.#ring.partitioner.tokenOf(keyFromWire(spellingToWire(key))),
    );
  }

  /** A client of the cluster. It is closed with the cluster, unless you close it earlier. */
  async connect(options: ConnectOptions = {}): Promise<QuorateClient> {
    this.#requireRunning();
    const client = await QuorateClient.connect(this.connectionString, options);
    this.#clients.push(client);
    return client;
  }

  /**
   * Kills a node, like SIGKILL: its connections are reset, new ones are refused, and its volatile
   * state is lost. Stored and acknowledged writes survive a {@link restart}. Killing a dead node
   * has no effect.
   */
  kill(node: string, options?: FaultOptions): Promise<void> {
    return this.#change(node, options, (found) => found.kill());
  }

  /**
   * Restarts a node with the same address and data, killing it first if it is running. Resolves
   * when the node accepts requests.
   */
  restart(node: string, options?: FaultOptions): Promise<void> {
    return this.#change(node, options, async (found) => {
      await found.kill();
      await this.#untilDetected();
      await this.#start([found]);
    });
  }

  /**
   * Pauses a node, like SIGSTOP: its connections stay open and new ones are accepted, but no data
   * flows until {@link resume}.
   *
   * @throws QuorateError INVALID_ARGUMENT if the node is not running.
   */
  pause(node: string, options?: FaultOptions): Promise<void> {
    return this.#change(node, options, async (found) => {
      if (found.node === undefined)
        throw invalid('node', `"${node}" is not running: restart it first`);
      this.#network.setPaused(node, true);
    });
  }

  /** Resumes a paused node and delivers the buffered traffic in both directions. */
  resume(node: string, options?: FaultOptions): Promise<void> {
    return this.#change(node, options, async () => this.#network.setPaused(node, false));
  }

  /**
   * Cuts the connections between groups of nodes; clients still reach every node. This replaces any
   * earlier partition. Nodes in no group form one more: `partition([['replica0']])` cuts one node
   * off from all others.
   *
   * @throws QuorateError INVALID_ARGUMENT if a node is unknown or in two groups.
   */
  partition(groups: readonly (readonly string[])[], options?: FaultOptions): Promise<void> {
    return this.#exclusively(options, async () => {
      const groupOf = new Map<string, number>();
      for (const [index, group] of groups.entries()) {
        for (const node of group) {
          this.#get(node, `groups[${index}]`);
          if (groupOf.has(node)) throw invalid(`groups[${index}]`, `lists "${node}" twice`);
          groupOf.set(node, index);
        }
      }
      this.#network.partition(groupOf);
    });
  }

  /** Removes the partition. Resolves when the nodes have reconnected. */
  heal(options?: FaultOptions): Promise<void> {
    return this.#exclusively(options, async () => this.#network.partition(new Map()));
  }

  /**
   * Offsets a node's clock from the system clock: positive is ahead, negative is behind, and 0
   * removes the skew. The offset survives restarts. A node that is more than 250 ms from the median
   * of its peers refuses to coordinate writes, with CLOCK_SKEW.
   */
  skew(node: string, milliseconds: number, options?: FaultOptions): Promise<void> {
    return this.#change(node, options, async (found) => {
      if (!Number.isFinite(milliseconds)) {
        throw invalid('milliseconds', `is ${milliseconds}: use a finite number`);
      }
      found.skewMs = milliseconds;
      for (const { name, node: other } of this.#running()) {
        for (const peer of name === node ? this.nodes : [node]) {
          if (peer !== name) other.compareClock(peer);
        }
      }
    });
  }

  /** Closes the clients made by {@link connect} and stops all nodes; a second call does nothing. */
  stop(): Promise<void> {
    this.#stopping ??= this.#last.then(() => this.#stop());
    return this.#stopping;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #stop(): Promise<void> {
    for (const name of this.nodes) this.#network.setPaused(name, false);
    try {
      await allSettled(this.#clients.map((client) => client.close()));
      await allSettled([...this.#nodes.values()].map((node) => node.stop()));
    } finally {
      this.#network.close();
    }
  }

  async #start(nodes: readonly TestNode[]): Promise<void> {
    await allSettled(nodes.map((node) => node.listen()));
    await allSettled(nodes.map((node) => node.start()));
    await this.#untilDetected();
  }

  #change(
    node: string,
    options: FaultOptions | undefined,
    change: (found: TestNode) => Promise<void>,
  ): Promise<void> {
    return this.#exclusively(options, () => change(this.#get(node)));
  }

  /** Applies changes one at a time, and waits until the nodes have detected each. */
  async #exclusively(
    options: FaultOptions | undefined,
    change: () => Promise<void>,
  ): Promise<void> {
    const { signal } = checkObject(options ?? {}, signalOptions);
    let hasBegun = false;
    const changed = this.#last.then(async () => {
      this.#requireRunning();
      if (signal?.aborted) throw cancelled(signal);
      hasBegun = true;
      await change();
      await this.#untilDetected();
    });
    this.#last = changed.catch(() => undefined);
    await untilAborted(changed, signal).catch((thrown: unknown) => {
      throw signal?.aborted ? withOutcome(cancelled(signal), hasBegun) : thrown;
    });
  }

  async #untilDetected(): Promise<void> {
    const untilMs = this.#clock.monotonicMs() + detectionMsMax;
    for (;;) {
      const missing = this.#findStaleView();
      if (missing === undefined) return;
      if (this.#clock.monotonicMs() > untilMs) throw new QuorateError('INTERNAL', {}, missing);
      await sleep(this.#clock, pollEveryMs);
    }
  }

  /** Describes a node whose view of a peer does not match the injected faults yet, if any. */
  #findStaleView(): string | undefined {
    const awake = (name: string) => !this.#network.isPaused(name);
    const peers = this.nodes.filter(awake);
    for (const { name, node } of this.#running().filter((running) => awake(running.name))) {
      for (const peer of peers.filter((other) => other !== name)) {
        const isReached = this.#nodes.get(peer)?.node && this.#network.areConnected(name, peer);
        if (isReached && !node.hasMet(peer)) return `${name} has not connected to ${peer}`;
        if (!isReached && node.isLive(peer)) return `${name} still considers ${peer} live`;
      }
    }
    return undefined;
  }

  #running() {
    return [...this.#nodes.values()].flatMap(({ name, node }) =>
      node === undefined ? [] : [{ name, node }],
    );
  }

  #get(node: string, field = 'node'): TestNode {
    const found = this.#nodes.get(node);
    if (found !== undefined) return found;
    throw invalid(field, `names "${node}", but the nodes are ${this.nodes.join(', ')}`);
  }

  #requireRunning(): void {
    if (this.#stopping === undefined) return;
    throw new QuorateError('CANCELLED', {}, 'the test cluster has been stopped');
  }
}

/** Waits for all promises, so that no work outlives a failure, then throws the first error. */
async function allSettled(promises: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(promises);
  await Promise.all(promises);
}

/**
 * Returns a wall clock for the nodes of a test cluster. It follows `Date` forward, but keeps running
 * when fake timers stop `Date` or set it back, which nodes would treat as a clock fault.
 */
function steadyWallClock(clock: Clock): () => number {
  /** The wall time at which the monotonic clock read zero. */
  let originMs = Number.NEGATIVE_INFINITY;
  return () => {
    const realtimeMs = clock.realtimeMs();
    const monotonicMs = clock.monotonicMs();
    originMs = Math.max(originMs, realtimeMs - monotonicMs);
    return Math.round(originMs + monotonicMs);
  };
}
