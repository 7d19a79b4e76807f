/** A cluster of processes on disk in which tests move nodes to other loopback addresses. */
import assert from 'node:assert/strict';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Credentials } from '../../../src/client/transport/credentials.ts';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import type { DescribedCluster } from '../../../src/client/transport/responses.ts';
import { CliProcess, freePorts, temporaryFolder, until } from '../processes.ts';
import { ClusterCertificates } from '../security/cluster-certificates.ts';

export interface MovableClusterOptions {
  /** The number of nodes in the replicas file. */
  readonly founders: number;
  /** The number of nodes that join later. They have no replicas file. */
  readonly joiners?: number;
  readonly hasTls?: boolean;
  /** More flags of `quorate replica`, for every node. */
  readonly args?: readonly string[];
}

const waitMsMax = 30_000;

export class MovableCluster {
  readonly names: readonly string[];
  readonly credentials: Credentials;
  /** Selects the program each time a node starts; this build by default. */
  programOf: (node: string) => string | undefined = () => undefined;
  readonly #options: MovableClusterOptions;
  readonly #folder = temporaryFolder();
  readonly #file = join(this.#folder.path, 'nodes.txt');
  readonly #certificates: ClusterCertificates | undefined;
  readonly #ports: readonly number[];
  readonly #hosts = new Map<string, string>();
  readonly #nodes = new Map<string, CliProcess>();
  readonly #processes: CliProcess[] = [];

  private constructor(options: MovableClusterOptions, ports: readonly number[]) {
    this.#options = options;
    this.#ports = ports;
    this.names = ports.map((_, index) => `n${index}`);
    this.#certificates = options.hasTls ? new ClusterCertificates(this.#folder.path) : undefined;
    this.credentials = this.#certificates ? { certificate: this.#certificates.client() } : {};
    this.#writeFile();
  }

  static async prepare(options: MovableClusterOptions): Promise<MovableCluster> {
    return new MovableCluster(options, await freePorts(options.founders + (options.joiners ?? 0)));
  }

  /** Starts the founders, and gives each later node a share of the tokens. */
  async start(): Promise<void> {
    await Promise.all(this.#founders.map((node) => this.startNode(node)));
    for (const node of this.names.slice(this.#options.founders)) {
      await this.startNode(node, `--join=${this.address('n0')}`);
      await this.untilConnected([...this.#nodes.keys()]);
      await this.call('n0', async (client) => {
        const { planId } = await client.changeRing('join', { node });
        await client.changeRing('join', { node, planId });
      });
      await until(
        'the ring has changed',
        async () => !(await this.describe('n0')).ringChange,
        waitMsMax,
      );
    }
    await this.untilConnected();
  }

  host(node: string): string {
    return this.#hosts.get(node) ?? '127.0.0.1';
  }

  address(node: string): string {
    return `${this.host(node)}:${this.#port(node)}`;
  }

  /** Gives a node a new host, which the replicas file then has if it lists the node. */
  setHost(node: string, host: string): void {
    this.#hosts.set(node, host);
    this.#writeFile();
  }

  node(name: string): CliProcess {
    return this.#nodes.get(name) ?? assert.fail(`${name} was not started`);
  }

  async startNode(node: string, ...flags: readonly string[]): Promise<void> {
    const started = this.#spawn(node, node, flags);
    this.#nodes.set(node, started);
    await started.until(`${node} is ready`, () => started.isReady);
  }

  async stopNode(node: string): Promise<void> {
    this.node(node).signal('SIGTERM');
    await this.node(node).exited;
  }

  /** Copies the data directory of a node, as a disk snapshot would. */
  copy(node: string): void {
    this.node(node).signal('SIGSTOP');
    const [from, to] = [join(this.#folder.path, node), join(this.#folder.path, `${node}-clone`)];
    cpSync(from, to, { recursive: true });
    this.node(node).signal('SIGCONT');
  }

  /** Starts a process on the directory that {@link copy} made. */
  startClone(node: string, ...flags: readonly string[]): CliProcess {
    return this.#spawn(node, `${node}-clone`, flags);
  }

  /** Calls a node at its current address. */
  async call<Result>(node: string, call: (client: NodeClient) => Promise<Result>): Promise<Result> {
    const client = new NodeClient(this.address(node), {
      ...this.credentials,
      timeoutMs: waitMsMax,
    });
    try {
      return await call(client);
    } finally {
      client.close();
    }
  }

  describe(node: string): Promise<DescribedCluster> {
    return this.call(node, (client) => client.describeCluster());
  }

  /** Waits until the nodes see each other as up, at their current addresses. */
  untilConnected(names: readonly string[] = this.names): Promise<void> {
    const isConnected = async (observer: string) => {
      const { nodes, clock } = await this.describe(observer);
      const up = nodes.filter(
        ({ name, host, liveness }) => liveness === 'up' && host === this.host(name),
      );
      const isCompared = names.length === 1 || clock !== 'uncompared';
      return isCompared && names.every((node) => up.some(({ name }) => name === node));
    };
    return until(
      () => `${names} are connected\n${names.map((name) => this.node(name).stderr).join('\n')}`,
      async () => (await Promise.all(names.map(isConnected))).every(Boolean),
      waitMsMax,
    );
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.map((each) => each.kill()));
    this.#folder.remove();
  }

  get #founders(): readonly string[] {
    return this.names.slice(0, this.#options.founders);
  }

  #port(node: string): number {
    return this.#ports[this.names.indexOf(node)] ?? 0;
  }

  #writeFile(): void {
    const lines = this.#founders.map((node) => `${node} ${this.address(node)}\n`);
    writeFileSync(this.#file, lines.join(''));
  }

  #spawn(node: string, directory: string, flags: readonly string[]): CliProcess {
    const words = [
      ...['replica', node, String(this.#port(node))],
      ...(this.#founders.includes(node) ? [this.#file] : []),
      `--data-dir=${directory}`,
      ...(this.#certificates ? [`--certificate=${this.#certificates.node(node)}`] : []),
      ...(this.#options.args ?? []),
      ...flags,
    ];
    const started = new CliProcess(words, {
      cwd: this.#folder.path,
      program: this.programOf(node),
    });
    this.#processes.push(started);
    return started;
  }
}
