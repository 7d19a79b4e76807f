import type { Credentials } from '../../client/transport/credentials.ts';
import { NodeClient } from '../../client/transport/node-client.ts';
import { type Clock, sleep } from '../../runtime/clock.ts';
import { formatHostPort, type NodeAddress } from '../../server/config/replicas-file.ts';
import { usageError } from '../framework/exit-code.ts';
import { LaunchedNode } from './launched-node.ts';

/**
 * The nodes of a replicas file on this machine, one process each. Starts them, waits until they
 * have met, reports and restarts those that end, and stops them all.
 */
export interface LocalClusterOptions {
  /** Those to begin with. */
  readonly replicas: readonly NodeAddress[];
  /** The command line of a node. */
  readonly argsOf: (replica: NodeAddress) => readonly string[];
  /** How the launcher gets into nodes that are closed. */
  readonly credentials?: Credentials | undefined;
  /** Whether to restart nodes that end by themselves. */
  readonly restarts: boolean;
  /** Receives each line that a node logs. */
  readonly onLine: (node: string, line: string) => void;
  /** Receives what people should know, one sentence at a time. */
  readonly say: (sentence: string) => void;
}

/** The launcher ends within 5 s: nodes that are still draining after this time are killed. */
const stopMsMax = 4_000;
const meetMsMax = 10_000;
const pollMs = 100;
const restartMsFirst = 500;
const restartMsMax = 8_000;
/** After running this long, a node that fails does so for a new reason. */
const healthyMs = 30_000;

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
      this.#nodes.set(replica.name, this.#createNode(replica, []));
    }
  }

  /** Starts all nodes; settles when they are ready and have met. @throws QuorateError */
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
    await this.#startNode(node);
    this.#options.say(`${name} is ready again`);
  }

  /** Kills a node, like a crash. */
  async kill(name: string): Promise<void> {
    const node = this.#node(name);
    if (node?.state === 'stopped') this.#options.say(`${name} is not running`);
    await node?.kill();
  }

  /** Starts a further node, and gives it as many keys as the others have. @throws QuorateError */
  async add(): Promise<void> {
    const { say } = this.#options;
    const replica = nextReplica(this.#replicas);
    const [first] = this.#running();
    if (first === undefined) return say('no node is running that another could join');
    say(`starting ${replica.name} at ${formatHostPort(replica)}`);
    const node = this.#createNode(replica, [`--join=${formatHostPort(first)}`]);
    await this.#startNode(node);
    this.#nodes.set(replica.name, node);
    this.#replicas = [...this.#replicas, replica];
    await this.#changeRing('join', replica.name);
    say(`${replica.name} has joined, and has its part of the keys`);
  }

  /** Has a node hand everything over to the others, and stops it. @throws QuorateError */
  async remove(name: string): Promise<void> {
    const node = this.#node(name);
    if (node === undefined) return;
    await this.#changeRing('leave', name);
    this.#nodes.delete(name);
    await node.stop();
    this.#replicas = this.#replicas.filter((replica) => replica.name !== name);
    this.#options.say(`${name} has left: the others have all that it had`);
  }

  #running(): readonly NodeAddress[] {
    return this.#replicas.filter(({ name }) => this.#nodes.get(name)?.state === 'ready');
  }

  /** Has the nodes carry out a change, and waits for its end. */
  async #changeRing(action: 'join' | 'leave', node: string): Promise<void> {
    const other = this.#running().find(({ name }) => name !== node);
    if (other === undefined) throw usageError(`${node} is the only node that runs`);
    const client = new NodeClient(formatHostPort(other), this.#options.credentials);
    try {
      const { planId } = await client.changeRing(action, { node });
      await client.changeRing(action, { node, planId });
      this.#options.say('the nodes copy what changes hands, and serve meanwhile');
      while (!this.#isStopping && (await client.describeCluster()).ringChange !== undefined) {
        await sleep(this.#clock, pollMs);
      }
    } finally {
      client.close();
    }
  }

  /** The process ids of the running nodes. */
  pids(): readonly number[] {
    return [...this.#nodes.values()].flatMap(({ pid }) => (pid === undefined ? [] : [pid]));
  }

  /** A line for each node. */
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
    if (node === undefined) this.#options.say(`there is no node "${name}": the nodes are ${names}`);
    return node;
  }

  #createNode(replica: NodeAddress, flags: readonly string[]): LaunchedNode {
    const { name } = replica;
    return new LaunchedNode({
      name,
      args: [...this.#options.argsOf(replica), ...flags],
      onLine: (line) => this.#options.onLine(name, line),
      onExit: ({ how, wasTold }) => this.#onExit(name, how, wasTold),
    });
  }

  async #startNode(node: LaunchedNode): Promise<void> {
    this.#startedAtMs.set(node.name, this.#clock.monotonicMs());
    await node.start();
  }

  #onExit(name: string, how: string, wasTold: boolean): void {
    // Nobody waits for a node that has left.
    if (this.#isStopping || !this.#nodes.has(name)) return;
    const { say, restarts } = this.#options;
    if (wasTold || !restarts) {
      say(`${name} has ended (${how}); type "restart ${name}" to start it again`);
      return;
    }
    const ranMs = this.#clock.monotonicMs() - (this.#startedAtMs.get(name) ?? 0);
    const lastMs = ranMs > healthyMs ? undefined : this.#restartMs.get(name);
    const delayMs = Math.min((lastMs ?? restartMsFirst / 2) * 2, restartMsMax);
    this.#restartMs.set(name, delayMs);
    say(`${name} has ended (${how}); restarting it in ${delayMs / 1_000} s`);
    this.#clock.schedule(delayMs, () => void this.#restartBySelf(name));
  }

  async #restartBySelf(name: string): Promise<void> {
    if (this.#isStopping || this.#nodes.get(name)?.state !== 'stopped') return;
    try {
      await this.restart(name);
    } catch (error: unknown) {
      this.#onExit(name, error instanceof Error ? error.message : String(error), false);
    }
  }

  /**
   * Waits until all nodes see each other and have compared their clocks. @returns whether they did
   * in time.
   */
  async meet(): Promise<boolean> {
    const untilMs = this.#clock.monotonicMs() + meetMsMax;
    const clients = this.#replicas.map(
      (replica) =>
        new NodeClient(formatHostPort(replica), { timeoutMs: 1_000, ...this.#options.credentials }),
    );
    try {
      while (!this.#isStopping && this.#clock.monotonicMs() < untilMs) {
        const met = await Promise.all(clients.map(hasMetAll));
        if (met.every(Boolean)) return true;
        await sleep(this.#clock, pollMs);
      }
      return false;
    } finally {
      for (const client of clients) client.close();
    }
  }
}

async function hasMetAll(client: NodeClient): Promise<boolean> {
  try {
    const { status, nodes, clock } = await client.describeCluster();
    const areUp = nodes.every(({ liveness }) => liveness === 'up');
    return status === 'ready' && areUp && (nodes.length === 1 || clock !== 'uncompared');
  } catch {
    return false;
  }
}

/** A node at the next port, under the first name that is free. */
function nextReplica(replicas: readonly NodeAddress[]): NodeAddress {
  const port = 1 + Math.max(...replicas.map((replica) => replica.port));
  const isTaken = (name: string) => replicas.some((replica) => replica.name === name);
  let index = replicas.length;
  while (isTaken(`replica${index}`)) index++;
  return { name: `replica${index}`, host: replicas[0]?.host ?? 'localhost', port };
}
