import type { Credentials } from '../../client/transport/credentials.ts';
import { NodeClient } from '../../client/transport/node-client.ts';
import { formatHostPort, type NodeAddress } from '../../model/node-address.ts';
import { type Clock, sleep } from '../../runtime/clock.ts';
import { usageError } from '../framework/exit-code.ts';
import { isInRing } from '../framework/is-in-ring.ts';
import { LaunchedNode } from './launched-node.ts';

/** The nodes of a local cluster and how to run them. */
export interface LocalClusterOptions {
  /** The initial nodes. */
  readonly replicas: readonly NodeAddress[];
  /** The command line of a node. */
  readonly argsOf: (replica: NodeAddress, seed: string | undefined) => readonly string[];
  /** The launcher's credentials for a secure cluster. */
  readonly credentials?: Credentials | undefined;
  /** Whether to restart nodes that exit unexpectedly. */
  readonly restarts: boolean;
  /** Receives each line that a node logs. */
  readonly onLine: (node: string, line: string) => void;
  /** Receives status messages for the user. */
  readonly say: (message: string) => void;
}

/** Nodes still draining after this time are killed, so that the launcher exits within 5 s. */
const stopMsMax = 4_000;
const connectMsMax = 10_000;
const pollMs = 100;
const restartMsFirst = 500;
const restartMsMax = 8_000;
/** A node's restart backoff resets after this much uptime. */
const healthyMs = 30_000;

/**
 * Supervises one process per node on this machine: starts, restarts, adds, removes and stops them.
 */
export class LocalCluster {
  readonly #clock: Clock;
  readonly #options: LocalClusterOptions;
  readonly #nodes = new Map<string, LaunchedNode>();
  #replicas: readonly NodeAddress[];
  readonly #restartMs = new Map<string, number>();
  readonly #startedAtMs = new Map<string, number>();
  #isStopping = false;

  constructor(components: { readonly clock: Clock }, options: LocalClusterOptions) {
    this.#clock = components.clock;
    this.#options = options;
    this.#replicas = options.replicas;
    for (const replica of options.replicas) {
      this.#nodes.set(replica.name, this.#createNode(replica));
    }
  }

  /** Starts all nodes and waits for them to connect to each other. @throws QuorateError */
  async start(): Promise<void> {
    await Promise.all([...this.#nodes.values()].map((node) => this.#startNode(node)));
    if (!(await this.meet()) && !this.#isStopping) {
      this.#options.say('the nodes are ready, but not all of them can reach each other yet');
    }
  }

  /** Stops all nodes within 5 s. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    const nodes = [...this.#nodes.values()];
    const ended = Promise.all(nodes.map((node) => node.stop()));
    const timer = this.#clock.schedule(stopMsMax, () => {
      for (const node of nodes) void node.kill();
    });
    await ended;
    timer.cancel();
  }

  /** Stops a node if it is running, and starts it. @throws QuorateError if it does not start. */
  async restart(name: string): Promise<void> {
    const node = this.#node(name);
    if (node === undefined) return;
    await node.stop();
    // A concurrent restart may have started the node already.
    if (this.#isStopping || node.state !== 'stopped') return;
    await this.#startNode(node);
    this.#options.say(`${name} is ready again`);
  }

  /** Kills a node to simulate a crash. */
  async kill(name: string): Promise<void> {
    const node = this.#node(name);
    if (node?.state === 'stopped') this.#options.say(`${name} is not running`);
    await node?.kill();
  }

  /** Starts a new node and joins it to the ring. @throws QuorateError */
  async add(): Promise<void> {
    const { say } = this.#options;
    const replica = nextReplica(this.#replicas);
    const [first] = this.#running();
    if (first === undefined) return say('cannot add a node: no node is running');
    say(`starting ${replica.name} at ${formatHostPort(replica)}`);
    const node = this.#createNode(replica, formatHostPort(first));
    await this.#startNode(node);
    this.#nodes.set(replica.name, node);
    this.#replicas = [...this.#replicas, replica];
    await this.#changeRing('join', replica.name);
    say(`${replica.name} has joined the ring`);
  }

  /** Decommissions a node and stops it. @throws QuorateError */
  async remove(name: string): Promise<void> {
    const node = this.#node(name);
    if (node === undefined) return;
    await this.#changeRing('leave', name);
    this.#nodes.delete(name);
    await node.stop();
    this.#replicas = this.#replicas.filter((replica) => replica.name !== name);
    this.#options.say(`${name} has left the ring and handed off its data`);
  }

  #running(): readonly NodeAddress[] {
    return this.#replicas.filter(({ name }) => this.#nodes.get(name)?.state === 'ready');
  }

  /** Plans and commits a ring change, then waits for it to complete. @throws QuorateError if it does not. */
  async #changeRing(action: 'join' | 'leave', node: string): Promise<void> {
    const other = this.#running().find(({ name }) => name !== node);
    if (other === undefined) throw usageError(`${node} is the only running node`);
    const client = new NodeClient(formatHostPort(other), this.#options.credentials);
    try {
      const { planId } = await client.changeRing(action, { node });
      await client.changeRing(action, { node, planId });
      this.#options.say('streaming data to its new replicas; the cluster keeps serving requests');
      let cluster = await client.describeCluster();
      while (cluster.ringChange !== undefined) {
        await sleep(this.#clock, pollMs);
        if (this.#isStopping) throw usageError(`stopped waiting for ${node} to ${action}`);
        cluster = await client.describeCluster();
      }
      if (isInRing(node, cluster) !== (action === 'join')) {
        throw usageError(
          `the change was aborted: ${node} did not ${action} the ring, and was not stopped`,
        );
      }
    } finally {
      client.close();
    }
  }

  /** One status line per node. */
  describe(): readonly string[] {
    return this.#replicas.map((replica) => {
      const node = this.#nodes.get(replica.name);
      const pid = node?.pid === undefined ? '' : `  pid ${node.pid}`;
      return `${replica.name}  ${formatHostPort(replica)}  ${node?.state ?? 'stopped'}${pid}`;
    });
  }

  #node(name: string): LaunchedNode | undefined {
    const node = this.#nodes.get(name);
    const names = [...this.#nodes.keys()].join(', ');
    if (node === undefined) this.#options.say(`unknown node "${name}": the nodes are ${names}`);
    return node;
  }

  #createNode(replica: NodeAddress, seed?: string): LaunchedNode {
    const { name } = replica;
    return new LaunchedNode({
      name,
      args: this.#options.argsOf(replica, seed),
      onLine: (line) => this.#options.onLine(name, line),
      onExit: ({ reason, wasRequested }) => this.#onExit(name, reason, wasRequested),
    });
  }

  async #startNode(node: LaunchedNode): Promise<void> {
    this.#startedAtMs.set(node.name, this.#clock.monotonicMs());
    await node.start();
  }

  #onExit(name: string, reason: string, wasRequested: boolean): void {
    // A removed node is neither reported nor restarted.
    if (this.#isStopping || !this.#nodes.has(name)) return;
    const { say, restarts } = this.#options;
    if (wasRequested || !restarts) {
      say(`${name} has exited (${reason}); type "restart ${name}" to start it again`);
      return;
    }
    const ranMs = this.#clock.monotonicMs() - (this.#startedAtMs.get(name) ?? 0);
    const lastMs = ranMs > healthyMs ? undefined : this.#restartMs.get(name);
    const delayMs = Math.min((lastMs ?? restartMsFirst / 2) * 2, restartMsMax);
    this.#restartMs.set(name, delayMs);
    say(`${name} has exited (${reason}); restarting it in ${delayMs / 1_000} s`);
    this.#clock.schedule(delayMs, () => void this.#autoRestart(name));
  }

  async #autoRestart(name: string): Promise<void> {
    if (this.#isStopping || this.#nodes.get(name)?.state !== 'stopped') return;
    try {
      await this.restart(name);
    } catch (error: unknown) {
      this.#onExit(name, error instanceof Error ? error.message : String(error), false);
    }
  }

  /**
   * Waits until all nodes are connected and have measured their clock skew.
   *
   * @returns `false` on timeout or shutdown.
   */
  async meet(): Promise<boolean> {
    const untilMs = this.#clock.monotonicMs() + connectMsMax;
    const clients = this.#replicas.map(
      (replica) =>
        new NodeClient(formatHostPort(replica), { timeoutMs: 1_000, ...this.#options.credentials }),
    );
    try {
      while (!this.#isStopping && this.#clock.monotonicMs() < untilMs) {
        const connected = await Promise.all(clients.map(isConnectedToAll));
        if (connected.every(Boolean)) return true;
        await sleep(this.#clock, pollMs);
      }
      return false;
    } finally {
      for (const client of clients) client.close();
    }
  }
}

async function isConnectedToAll(client: NodeClient): Promise<boolean> {
  try {
    const { status, nodes, clock } = await client.describeCluster();
    const areUp = nodes.every(({ liveness }) => liveness === 'up');
    return status === 'ready' && areUp && (nodes.length === 1 || clock !== 'uncompared');
  } catch {
    return false;
  }
}

/** The address of a new node: the next port and an unused name. */
function nextReplica(replicas: readonly NodeAddress[]): NodeAddress {
  const port = 1 + Math.max(...replicas.map((replica) => replica.port));
  const isTaken = (name: string) => replicas.some((replica) => replica.name === name);
  let index = replicas.length;
  while (isTaken(`replica${index}`)) index++;
  return { name: `replica${index}`, host: replicas[0]?.host ?? 'localhost', port };
}
