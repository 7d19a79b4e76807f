import { QuorateError } from '../base/quorate-error.ts';
import type { ConnectOptions, Key } from '../client/keys/key-view.ts';
import { QuorateClient } from '../client/quorate-client.ts';
import { formatHostPort } from '../model/node-address.ts';
import type { Ring } from '../model/ring.ts';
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
  invalid,
  type TestClusterOptions,
} from './test-cluster-options.ts';
import { TestNode } from './test-node.ts';

/** How long nodes may take to notice a fault, and how often to check whether they have. */
const noticedMsMax = 15_000;
const lookEveryMs = 2;

/**
 * A cluster inside this process, for tests: real nodes that talk gRPC on free ports of 127.0.0.1,
 * and the faults that a service should survive.
 *
 *     await using cluster = await TestCluster.start({ nodes: 4 });
 *     await using client = await cluster.connect();
 *     await client.put('greeting', 'hello');
 *     await cluster.kill('replica0');
 *     await client.get('greeting'); // "hello"
 *
 * When the promise of a fault settles, the fault is in force and the nodes have noticed it. The
 * exception is a pause, which they notice after 1.5 s of silence. Faults injected at the same time
 * take effect one after the other. `await using`, or {@link TestCluster.stop}, ends everything.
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
   * Starts all nodes; settles when all of them take requests and have met each other.
   *
   * @throws QuorateError INVALID_ARGUMENT whose `details.field` names the wrong option, or
   *   CONFIGURATION if a node refuses to start on the contents of `dataDirectory`.
   */
  static async start(options: TestClusterOptions = {}): Promise<TestCluster> {
    const cluster = new TestCluster(checkOptions(options));
    try {
      await cluster.#network.listen();
      await cluster.#start([...cluster.#nodes.values()]);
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
    this.#nodes = new Map(
      names.map((name) => {
        const onEnd = () =>
          void this.#nodes
            .get(name)
            ?.kill()
            .catch(() => undefined);
        return [name, new TestNode(this.#network, { name, mode, dataDirectory, clusterId, onEnd })];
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
   * Where clients reach a node, as `host:port`. It survives restarts.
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
    this.#requireGoingOn();
    const client = await QuorateClient.connect(this.connectionString, options);
    this.#clients.push(client);
    return client;
  }

  /**
   * Kills a node, as SIGKILL does: its connections are reset, new ones are refused, and what it
   * had in memory is gone. Whatever it had stored or acknowledged is there after {@link restart}.
   * Killing a dead node does nothing.
   */
  kill(node: string): Promise<void> {
    return this.#change(node, (found) => found.kill());
  }

  /**
   * Starts a node again, at its old address and with its old data; a running node is killed
   * first. Settles when it takes requests.
   */
  restart(node: string): Promise<void> {
    return this.#change(node, async (found) => {
      await found.kill();
      await this.#untilNoticed();
      await this.#start([found]);
    });
  }

  /**
   * Freezes a node, as SIGSTOP does: its connections stay open and new ones are accepted, but it
   * hears and says nothing until {@link resume}. Other nodes and clients notice only its silence.
   *
   * @throws QuorateError INVALID_ARGUMENT if it is not running.
   */
  pause(node: string): Promise<void> {
    return this.#change(node, async (found) => {
      if (found.node === undefined)
        throw invalid('node', `"${node}" is not running: restart it first`);
      this.#network.setPaused(node, true);
    });
  }

  /** Resumes a node: what was sent to it and by it in the meantime arrives now. */
  resume(node: string): Promise<void> {
    return this.#change(node, async () => this.#network.setPaused(node, false));
  }

  /**
   * Cuts the connections between groups of nodes; clients still reach every node. This replaces any
   * earlier partition. Nodes in no group form one more: `partition([['replica0']])` cuts one node
   * off from all others.
   *
   * @throws QuorateError INVALID_ARGUMENT if a node is unknown or in two groups.
   */
  partition(groups: readonly (readonly string[])[]): Promise<void> {
    return this.#exclusively(async () => {
      const groupOf = new Map<string, number>();
      for (const [index, group] of groups.entries()) {
        for (const node of group) {
          this.#get(node, `groups[${index}]`);
          if (groupOf.has(node)) throw invalid(`groups[${index}]`, `has "${node}" a second time`);
          groupOf.set(node, index);
        }
      }
      this.#network.partition(groupOf);
    });
  }

  /** Ends the partition; settles when the nodes have met again. */
  heal(): Promise<void> {
    return this.#exclusively(async () => this.#network.partition(new Map()));
  }

  /**
   * Sets the clock of a node this many milliseconds ahead of the machine's, or behind it if
   * negative; 0 sets it right. It stays that way until you set it again, even after a kill. A node
   * that is more than 250 ms from the median of the others refuses to coordinate writes, with
   * CLOCK_SKEW.
   */
  skew(node: string, milliseconds: number): Promise<void> {
    return this.#change(node, async (found) => {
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
    await this.#untilNoticed();
  }

  #change(node: string, change: (found: TestNode) => Promise<void>): Promise<void> {
    return this.#exclusively(() => change(this.#get(node)));
  }

  /** Makes a change after all earlier ones, and waits until the nodes have noticed it. */
  #exclusively(change: () => Promise<void>): Promise<void> {
    const changed = this.#last.then(async () => {
      this.#requireGoingOn();
      await change();
      await this.#untilNoticed();
    });
    this.#last = changed.catch(() => undefined);
    return changed;
  }

  async #untilNoticed(): Promise<void> {
    const untilMs = this.#clock.monotonicMs() + noticedMsMax;
    for (;;) {
      const missing = this.#unnoticed();
      if (missing === undefined) return;
      if (this.#clock.monotonicMs() > untilMs) throw new QuorateError('INTERNAL', {}, missing);
      await sleep(this.#clock, lookEveryMs);
    }
  }

  /** What some node has not noticed yet about another. */
  #unnoticed(): string | undefined {
    const awake = (name: string) => !this.#network.isPaused(name);
    const peers = this.nodes.filter(awake);
    for (const { name, node } of this.#running().filter((running) => awake(running.name))) {
      for (const peer of peers.filter((other) => other !== name)) {
        const isReached = this.#nodes.get(peer)?.node && this.#network.areJoined(name, peer);
        if (isReached && !node.hasMet(peer)) return `${name} has not met ${peer}`;
        if (!isReached && node.isLive(peer)) return `${name} still counts on ${peer}`;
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

  #requireGoingOn(): void {
    if (this.#stopping === undefined) return;
    throw new QuorateError('CANCELLED', {}, 'the test cluster has been stopped');
  }
}

/** Waits for all, even if one fails, so that none goes on unnoticed. @throws the first error. */
async function allSettled(promises: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(promises);
  await Promise.all(promises);
}
