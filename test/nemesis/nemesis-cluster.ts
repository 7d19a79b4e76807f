import { writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { formatHex } from '../../src/base/bytes.ts';
import type { LocalZookeeper } from '../../src/cli/cluster/local-zookeeper.ts';
import type { NodeClient } from '../../src/client/transport/node-client.ts';
import type { DescribedCluster } from '../../src/client/transport/responses.ts';
import { peerPortOffset } from '../../src/model/node-address.ts';
import { keyFromWire, spellingToWire } from '../../src/wire/key-proto.ts';
import { freePorts, ProcessCluster } from '../support/processes.ts';
import { startZookeeper } from '../support/zookeeper/zookeeper.ts';
import { clientUser } from './client-certificates.ts';
import type { FaultKind } from './faults.ts';
import { Outages } from './outages.ts';
import { PeerNetwork } from './peer-network.ts';

/** Four node processes. If faults are enabled, each peer connection goes through a proxy. */
export interface NemesisClusterOptions {
  readonly isDurable: boolean;
  /** Whether ZooKeeper keeps the membership. */
  readonly zookeeper: boolean;
  /** Whether clients and peers use mutual TLS, with a users file; not by default. */
  readonly tls?: boolean;
  /** Whether some nodes serve clients through a worker process; not by default. */
  readonly workers?: boolean;
  readonly faults: readonly FaultKind[];
}

const nodesCount = 4;
/** These nodes never have a worker, so that a run covers both ways of serving clients. */
const withoutWorkers = ['replica1', 'replica3'];
/** Generous, because a starting node competes with the load for CPU. */
const metMsMax = 60_000;
const metPollMs = 100;

export class NemesisCluster {
  readonly nodes: ProcessCluster;
  readonly network: PeerNetwork;
  readonly zookeeper: LocalZookeeper | undefined;
  readonly outages = new Outages();
  /** The nodes that are expected to be in the cluster. */
  #names: readonly string[];
  readonly #options: NemesisClusterOptions;
  readonly #clients = new Map<string, NodeClient>();
  #turns = 0;
  #ringEpoch = 0;

  private constructor(
    options: NemesisClusterOptions,
    ports: readonly number[],
    network: PeerNetwork,
    zookeeper: LocalZookeeper | undefined,
  ) {
    this.#options = options;
    this.nodes = new ProcessCluster(
      {
        mode: 'BOTH',
        isDurable: options.isDurable,
        argsOf: (name) => this.#flagsOf(name),
        ...(options.faults.length > 0 && { peerPort: (from, to) => network.port(from, to) }),
      },
      ports,
    );
    this.network = network;
    this.zookeeper = zookeeper;
    this.#names = this.nodes.names;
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
    const cluster = new NemesisCluster(options, ports, network, zookeeper);
    try {
      cluster.nodes.setTls(options.tls ?? false);
      writeFileSync(cluster.#usersFile, `user ${clientUser} admin\n`);
      await cluster.nodes.start();
      return cluster;
    } catch (error: unknown) {
      await cluster.stop();
      throw error;
    }
  }

  get names(): readonly string[] {
    return this.#names;
  }

  /** The remaining nodes of the replicas file. */
  get founders(): readonly string[] {
    return this.names.filter((name) => this.nodes.names.includes(name));
  }

  /** The nodes that serve clients through a worker process. */
  get withWorkers(): readonly string[] {
    return this.names.filter((name) => this.#hasWorker(name));
  }

  /** Returns the nodes in turn, skipping the one that is broken or rebuilding. */
  nextHealthy(): string {
    const healthy = this.names.filter((name) => name !== this.outages.victim);
    return healthy[this.#turns++ % healthy.length] ?? '';
  }

  /** A shared client of one node. */
  client(name: string): NodeClient {
    const client = this.#clients.get(name) ?? this.nodes.client(name);
    this.#clients.set(name, client);
    return client;
  }

  /** Describes the cluster through a healthy node. The ring epoch never goes backwards. */
  async describe(): Promise<DescribedCluster> {
    const endMs = performance.now() + metMsMax;
    while (performance.now() < endMs) {
      const view = await this.outages.retry(() =>
        this.client(this.nextHealthy()).describeCluster(),
      );
      if (view.ringEpoch < this.#ringEpoch) continue;
      this.#ringEpoch = view.ringEpoch;
      return view;
    }
    throw new Error(`no node reports ring epoch ${this.#ringEpoch} any more`);
  }

  /** Makes {@link describe} ignore nodes that have not learned of this epoch yet. */
  noteRingEpoch(epoch: number): void {
    this.#ringEpoch = Math.max(this.#ringEpoch, epoch);
  }

  /** Starts an extra node that owns no tokens yet. Peers reach it without a proxy. */
  async join(name: string): Promise<void> {
    await this.network.addLinksFrom(name);
    await this.nodes.join(name, this.nextHealthy(), ...this.#flagsOf(name));
    this.#names = [...this.names, name];
    await this.untilWhole();
  }

  /** Stops expecting a node in the cluster, so that no later fault or procedure chooses it. */
  dismiss(name: string): void {
    this.#names = this.names.filter((other) => other !== name);
  }

  /** Kills a node permanently and deletes its data. */
  async lose(name: string): Promise<void> {
    this.dismiss(name);
    await this.#wipe(name);
  }

  /** Kills a node, deletes its data and starts it with `--rebuild`. */
  async startRebuild(name: string): Promise<void> {
    await this.#wipe(name);
    const seed = this.founders.includes(name)
      ? []
      : ['--join', this.nodes.address(this.nextHealthy())];
    await this.nodes.restart(name, '--rebuild', ...seed);
    await this.untilWhole();
  }

  async #wipe(name: string): Promise<void> {
    await this.nodes.kill(name);
    await rm(this.nodes.directory(name), { recursive: true, force: true });
  }

  /** Settles when every node sees every other. */
  async untilWhole(): Promise<void> {
    const endMs = performance.now() + metMsMax;
    for (; ; await sleep(metPollMs)) {
      // A node may leave the ring meanwhile, so each round reads the names again.
      const gaps = (await Promise.all(this.names.map((name) => this.#gapsOf(name)))).flat();
      if (gaps.length === 0) return;
      if (performance.now() < endMs) continue;
      throw new Error(`the nodes have not met within ${metMsMax} ms: ${gaps.join('; ')}`);
    }
  }

  /** Describes what a node lacks to be a full member of the cluster. */
  async #gapsOf(name: string): Promise<readonly string[]> {
    try {
      const { status, clock, nodes } = await this.client(name).describeCluster();
      const up = nodes.filter(({ liveness }) => liveness === 'up').map((node) => node.name);
      return [
        ...(status === 'ready' ? [] : [`${name} is ${status}`]),
        ...(clock === 'uncompared' ? [`${name} has not compared its clock`] : []),
        ...this.names.filter((peer) => !up.includes(peer)).map((peer) => `${name} misses ${peer}`),
      ];
    } catch (error: unknown) {
      return [`${name} does not respond: ${error}`];
    }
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
    let ranges: DescribedCluster['tokenRanges'] = [];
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

  get #usersFile(): string {
    return join(this.nodes.folder.path, 'users.txt');
  }

  #flagsOf(name: string): readonly string[] {
    return [
      ...(this.zookeeper ? ['--zookeeper', `${this.zookeeper.address}/nemesis`] : []),
      ...(this.#options.tls ? ['--users', this.#usersFile] : []),
      ...(this.#hasWorker(name) ? ['--workers', '1'] : []),
    ];
  }

  #hasWorker(name: string): boolean {
    return this.#options.workers === true && !withoutWorkers.includes(name);
  }
}
