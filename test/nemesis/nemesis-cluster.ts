import { rmSync } from 'node:fs';
import { formatHex } from '../../src/base/bytes.ts';
import type { LocalZookeeper } from '../../src/cli/cluster/local-zookeeper.ts';
import type { ClusterAnswer } from '../../src/client/transport/responses.ts';
import { peerPortOffset } from '../../src/model/node-address.ts';
import { keyFromWire, spellingToWire } from '../../src/wire/key-proto.ts';
import { freePorts, ProcessCluster } from '../support/processes.ts';
import { startZookeeper } from '../support/zookeeper.ts';
import type { FaultKind } from './faults.ts';
import { PeerNetwork } from './peer-network.ts';

/** Four nodes as processes, with a proxy on every way from one to another if there are to be faults. */
export interface NemesisClusterOptions {
  readonly isDurable: boolean;
  /** Whether ZooKeeper keeps the membership. */
  readonly zookeeper: boolean;
  readonly faults: readonly FaultKind[];
}

const nodesCount = 4;
/** Nodes that start under load share the machine with it. */
const metMsMax = 60_000;

export class NemesisCluster {
  readonly nodes: ProcessCluster;
  readonly network: PeerNetwork;
  readonly zookeeper: LocalZookeeper | undefined;
  /** The nodes that are to be there. */
  #names: readonly string[];

  private constructor(
    nodes: ProcessCluster,
    network: PeerNetwork,
    zookeeper: LocalZookeeper | undefined,
  ) {
    this.nodes = nodes;
    this.network = network;
    this.zookeeper = zookeeper;
    this.#names = nodes.names;
  }

  /** Starts all. @throws Error if there should be a ZooKeeper and this machine has none. */
  static async start(options: NemesisClusterOptions): Promise<NemesisCluster> {
    const ports = await freePorts(nodesCount);
    const network = new PeerNetwork(
      new Map(ports.map((port, index) => [`replica${index}`, port + peerPortOffset] as const)),
    );
    await network.listen();
    const zookeeper = options.zookeeper ? await startZookeeper() : undefined;
    if (options.zookeeper && zookeeper === undefined) throw new Error('there is no ZooKeeper here');
    const nodes = new ProcessCluster(
      {
        mode: 'BOTH',
        isDurable: options.isDurable,
        args: zookeeper === undefined ? [] : ['--zookeeper', `${zookeeper.address}/nemesis`],
        ...(options.faults.length > 0 && { peerPort: (from, to) => network.port(from, to) }),
      },
      ports,
    );
    const cluster = new NemesisCluster(nodes, network, zookeeper);
    try {
      await nodes.start();
      return cluster;
    } catch (error: unknown) {
      await cluster.stop();
      throw error;
    }
  }

  get names(): readonly string[] {
    return this.#names;
  }

  /** Starts a further node, which owns nothing yet; the others reach it without a proxy. */
  async join(name: string): Promise<void> {
    await this.nodes.join(name, this.names[0] ?? '');
    this.#names = [...this.names, name];
    await this.untilWhole();
  }

  /** Stops a node that has left the ring. */
  async retire(name: string): Promise<void> {
    await this.nodes.stopNode(name);
    this.#names = this.names.filter((other) => other !== name);
  }

  /** Ends a node for good, with its disk. */
  async lose(name: string): Promise<void> {
    await this.nodes.kill(name);
    rmSync(this.nodes.directory(name), { recursive: true, force: true });
    this.#names = this.names.filter((other) => other !== name);
  }

  /** Settles when every node sees every other. */
  async untilWhole(): Promise<void> {
    await this.nodes.untilMet(this.names, metMsMax);
  }

  /** What nodes still owe each other. */
  async owed(): Promise<readonly string[]> {
    const owed: string[] = [];
    for (const name of this.names) {
      const client = this.nodes.client(name);
      for (const { node, count, dirtyTokens } of await client.listHints()) {
        if (count + dirtyTokens.length === 0) continue;
        owed.push(`${name} owes ${node} ${count} keys and ${dirtyTokens.length} tokens`);
      }
      client.close();
    }
    return owed;
  }

  /** The keys that are not held by exactly their replicas in one version, and what each node holds. */
  async differences(): Promise<readonly string[]> {
    const held = new Map<string, { readonly token: number; readonly by: Map<string, string> }>();
    let ranges: ClusterAnswer['tokenRanges'] = [];
    for (const name of this.names) {
      const client = this.nodes.client(name);
      ({ tokenRanges: ranges } = await client.describeCluster());
      for await (const { key, token, version } of client.listEntries()) {
        const shown = formatHex(keyFromWire(spellingToWire(key)));
        const { by } = held.get(shown) ?? { by: new Map<string, string>() };
        held.set(shown, { token, by: by.set(name, version) });
      }
      client.close();
    }
    const replicasOf = (token: number) =>
      ranges.find(({ first, last }) => first <= token && token <= last)?.preferenceList ?? [];
    return [...held]
      .filter(([, { token, by }]) => {
        const isExact = [...by.keys()].sort().join() === [...replicasOf(token)].sort().join();
        return !isExact || new Set(by.values()).size !== 1;
      })
      .map(([key, { token, by }]) => {
        const versions = [...by].map(([name, version]) => `${name} ${version}`);
        return `${key}, which belongs to ${replicasOf(token).join(' ')}: ${versions.join(', ')}`;
      });
  }

  async stop(): Promise<void> {
    await this.nodes.stop();
    this.network.close();
    await this.zookeeper?.stop();
  }
}
