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

/** Four node processes. If faults are enabled, each peer connection goes through a proxy. */
export interface NemesisClusterOptions {
  readonly isDurable: boolean;
  /** Whether ZooKeeper keeps the membership. */
  readonly zookeeper: boolean;
  readonly faults: readonly FaultKind[];
}

const nodesCount = 4;
/** Generous, because a starting node competes with the load for CPU. */
const metMsMax = 60_000;

export class NemesisCluster {
  readonly nodes: ProcessCluster;
  readonly network: PeerNetwork;
  readonly zookeeper: LocalZookeeper | undefined;
  /** The nodes that are expected to be in the cluster. */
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

  /** Starts the cluster. @throws Error if ZooKeeper is requested but not installed. */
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

  /** Starts an extra node that owns no tokens yet. Peers reach it without a proxy. */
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

  /** Kills a node permanently and deletes its data. */
  async lose(name: string): Promise<void> {
    await this.nodes.kill(name);
    rmSync(this.nodes.directory(name), { recursive: true, force: true });
    this.#names = this.names.filter((other) => other !== name);
  }

  /** Settles when every node sees every other. */
  async untilWhole(): Promise<void> {
    await this.nodes.untilMet(this.names, metMsMax);
  }

  /** Describes the remaining repair backlog: hints and dirty tokens. */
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

  /** Describes each key that is misplaced or whose replicas hold different versions. */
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
