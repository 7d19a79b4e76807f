/** A cluster of processes on disk in which tests move nodes to other loopback addresses. */
import { cpSync, writeFileSync } from 'node:fs';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import type { DescribedCluster } from '../../../src/client/transport/responses.ts';
import {
  type CliProcess,
  freePorts,
  ProcessCluster,
  type StartClusterOptions,
  until,
} from '../processes.ts';

export interface MovableClusterOptions
  extends Pick<StartClusterOptions, 'args' | 'env' | 'programOf'> {
  /** The number of nodes in the replicas file. */
  readonly founders: number;
  /** The number of nodes that join later. They have no replicas file. */
  readonly joiners?: number;
  readonly hasTls?: boolean;
}

const waitMsMax = 30_000;

export class MovableCluster extends ProcessCluster {
  readonly #founders: readonly string[];
  readonly #hosts = new Map<string, string>();
  readonly #clones: CliProcess[] = [];

  private constructor(options: MovableClusterOptions, ports: readonly number[]) {
    super({ ...options, isDurable: true }, ports);
    this.#founders = this.names.slice(0, options.founders);
    this.setTls(options.hasTls ?? false);
    this.#writeFile();
  }

  static async prepare(options: MovableClusterOptions): Promise<MovableCluster> {
    return new MovableCluster(options, await freePorts(options.founders + (options.joiners ?? 0)));
  }

  /** Starts the founders, and gives each later node a share of the tokens. */
  override async start(): Promise<void> {
    await Promise.all(this.#founders.map((node) => this.restart(node)));
    for (const node of this.names.slice(this.#founders.length)) {
      await this.restart(node, `--join=${this.address('replica0')}`);
      await this.untilConnected(this.names.slice(0, this.names.indexOf(node) + 1));
      await this.call('replica0', async (client) => {
        const { planId } = await client.changeRing('join', { node });
        await client.changeRing('join', { node, planId });
      });
      const isDone = async () => !(await this.describe('replica0')).ringChange;
      await until('the ring has changed', isDone, waitMsMax);
    }
    await this.untilConnected();
  }

  override address(node: string): string {
    return super.address(node).replace(/^[^:]+/, (host) => this.#hosts.get(node) ?? host);
  }

  /** Gives a node a new host, which the replicas file then has if it lists the node. */
  setHost(node: string, host: string): void {
    this.#hosts.set(node, host);
    this.#writeFile();
  }

  /** Copies the data directory of a node, as a disk snapshot would. */
  copy(node: string): void {
    this.pause(node);
    cpSync(this.directory(node), this.directory(`${node}-clone`), { recursive: true });
    this.resume(node);
  }

  /** Starts a process on the directory that {@link copy} made. */
  startClone(node: string, ...flags: readonly string[]): CliProcess {
    const clone = this.spawn(node, flags, this.directory(`${node}-clone`));
    this.#clones.push(clone);
    return clone;
  }

  /** Calls a node at its current address. */
  call<Result>(node: string, call: (client: NodeClient) => Promise<Result>): Promise<Result> {
    const options = { ...this.credentials, timeoutMs: waitMsMax };
    const client = new NodeClient(this.address(node), options);
    return call(client).finally(() => client.close());
  }

  describe(node: string): Promise<DescribedCluster> {
    return this.call(node, (client) => client.describeCluster());
  }

  /** Waits until the nodes see each other as up, at their current addresses. */
  async untilConnected(names: readonly string[] = this.names): Promise<void> {
    const knowsAddresses = async (observer: string) => {
      const known = (await this.describe(observer)).nodes.map(
        (node) => `${node.host}:${node.port}`,
      );
      return names.every((node) => known.includes(this.address(node)));
    };
    await until(
      () => `${names} are connected\n${names.map((name) => this.node(name).stderr).join('\n')}`,
      async () => (await Promise.all(names.map(knowsAddresses))).every(Boolean),
      waitMsMax,
    );
    await this.untilMet(names, waitMsMax);
  }

  override async stop(): Promise<void> {
    await Promise.all(this.#clones.map((clone) => clone.kill()));
    await super.stop();
  }

  protected override fileAndMode(node: string): readonly string[] {
    return this.#founders.includes(node) ? super.fileAndMode(node) : [];
  }

  #writeFile(): void {
    const lines = this.#founders.map((node) => `${node} ${this.address(node).replace(':', ' ')}\n`);
    writeFileSync(this.replicasFile, lines.join(''));
  }
}
