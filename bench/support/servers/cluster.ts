/**
 * Runs the Quorate nodes of every benchmark, from this checkout or from another built one. The
 * nodes are named `n0`, `n1` and so on, listen on loopback ports, and exit with this process.
 */
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { usageError } from '../../../src/cli/framework/exit-code.ts';
import { say } from '../../../src/cli/framework/terminal.ts';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import { peerPortOffset } from '../../../src/model/node-address.ts';
import { type Clock, sleep } from '../../../src/runtime/clock.ts';
import { freePorts, host } from '../../../src/testing/free-ports.ts';
import { parseVariant } from '../flags.ts';
import type { RunScope } from '../run-scope.ts';
import type { Certificates } from './certificates.ts';
import { withWorkers } from './node-usage.ts';
import type { PeerProxy } from './peer-proxy.ts';
import { ServerProcess } from './server-process.ts';

/** The root directory of this checkout. */
export const thisBuild: string = fileURLToPath(new URL('../../../../', import.meta.url));

interface NodeOptions {
  /** The directory of a built checkout; this checkout by default. */
  readonly build?: string;
  /** Extra node flags, optionally after environment assignments; see {@link parseVariant}. */
  readonly flags?: string;
  /** Enables mutual TLS on both ports. */
  readonly certificates?: Certificates | undefined;
  /** Carries the peer traffic of the initial nodes. A cluster with a proxy cannot restart nodes. */
  readonly proxy?: PeerProxy | undefined;
  /** Receives each line that a node logs. By default, errors are printed. */
  readonly onLog?: (node: string, line: string) => void;
  /** Called when a node exits unexpectedly. By default, the exit is printed. */
  readonly onCrash?: (node: string, reason: string) => void;
}

interface ClusterOptions extends NodeOptions {
  /** Holds the replicas file and the data directories. */
  readonly folder: string;
  readonly ports: readonly number[];
}

const replicasFile = 'replicas.txt';
const readyMsMax = 60_000;
const pollMs = 100;

/** Returns the path of a checkout's CLI. @throws QuorateError if the checkout is not built. */
export function requireBuild(build: string): string {
  const program = resolve(build, 'dist/src/cli/main.js');
  if (existsSync(program)) return program;
  throw usageError(`${build} is not a built checkout: run "npm run build" there`);
}

/** Starts a cluster on free ports, which is killed when the scope ends. @throws QuorateError */
export async function startCluster(
  scope: RunScope,
  options: NodeOptions & { readonly nodes: number },
): Promise<Cluster> {
  const folder = mkdtempSync(join(scope.folder, 'cluster-'));
  const ports = await freePorts(options.nodes);
  const cluster = new Cluster(scope.clock, { ...options, folder, ports });
  scope.defer(() => Promise.all(cluster.nodes.map((node) => node.kill())));
  await cluster.start(scope.signal);
  return cluster;
}

export class Cluster {
  /** The initial nodes, as `host:port`. */
  readonly addresses: readonly string[];
  readonly nodes: ServerProcess[];
  readonly #clock: Clock;
  readonly #options: ClusterOptions;

  constructor(clock: Clock, options: ClusterOptions) {
    const { folder, ports, proxy } = options;
    this.#clock = clock;
    this.#options = options;
    const lines = ports.map((port, index) => `n${index} ${host} ${port}\n`);
    writeFileSync(join(folder, replicasFile), lines.join(''));
    this.addresses = ports.map((port) => `${proxy?.nodeHost ?? host}:${port}`);
    const args = [replicasFile];
    if (proxy) args.push(`--host=${proxy.nodeHost}`);
    this.nodes = ports.map((port, index) => this.#createNode(index, port, args));
  }

  /** The process ids of the running nodes and their workers. */
  pids(): readonly number[] {
    return withWorkers(this.mainPids());
  }

  /** The process ids of the running nodes, without their workers. */
  mainPids(): readonly number[] {
    return this.nodes.flatMap(({ pid }) => pid ?? []);
  }

  /** Starts the stopped nodes and waits until the cluster is ready. @throws QuorateError */
  async start(signal?: AbortSignal): Promise<void> {
    const stopped = this.nodes.filter(({ state }) => state === 'stopped');
    const { proxy, ports } = this.#options;
    // New nodes are not ready until they have reached their peers.
    const forwarding = proxy?.forwardWhenListening(ports.map((port) => port + peerPortOffset));
    await Promise.all([...stopped.map((node) => node.start()), forwarding]);
    await this.waitUntilReady(signal);
  }

  /** Starts another node, which owns no tokens yet. @returns its name. */
  async addNode(): Promise<string> {
    const [port = 0] = await freePorts(1);
    const node = this.#createNode(this.nodes.length, port, [`--join=${this.addresses[0]}`]);
    this.nodes.push(node);
    await node.start();
    return node.name;
  }

  /**
   * Waits until every node is connected to its peers and can write the key `ready` to all replicas.
   *
   * @throws QuorateError on timeout, or the reason of the aborted signal.
   */
  async waitUntilReady(signal?: AbortSignal): Promise<void> {
    const deadlineMs = this.#clock.monotonicMs() + readyMsMax;
    const waitFor = async (address: string): Promise<void> => {
      for (;;) {
        signal?.throwIfAborted();
        try {
          return await this.#checkReady(address);
        } catch (error: unknown) {
          if (this.#clock.monotonicMs() > deadlineMs) throw error;
          await sleep(this.#clock, pollMs);
        }
      }
    };
    await Promise.all(this.addresses.map(waitFor));
  }

  async #checkReady(address: string): Promise<void> {
    const certificate = this.#options.certificates?.client;
    const client = new NodeClient(address, {
      consistency: 'ALL',
      ...(certificate && { certificate }),
    });
    try {
      const { nodes, clock } = await client.describeCluster();
      if (clock === 'uncompared' || nodes.some(({ liveness }) => liveness !== 'up')) {
        throw new QuorateError('INTERNAL', {}, `${address} is not connected to all its peers`);
      }
      await client.put('ready', { kind: 'text', text: 'yes' });
    } finally {
      client.close();
    }
  }

  #createNode(index: number, port: number, args: readonly string[]): ServerProcess {
    const { build = thisBuild, folder, certificates } = this.#options;
    const { onLog = printError, onCrash = printCrash } = this.#options;
    const { env, flags } = parseVariant(this.#options.flags ?? '');
    const name = `n${index}`;
    return new ServerProcess({
      name,
      args: [
        ...[requireBuild(build), 'replica', name, String(port), ...args],
        `--data-dir=${name}`,
        ...(certificates ? [`--certificate=${certificates.node(index)}`] : []),
        ...flags,
      ],
      cwd: folder,
      env,
      onLog: (line) => onLog(name, line),
      onCrash: (reason) => onCrash(name, reason),
    });
  }
}

function printError(node: string, line: string): void {
  if (/"level":"(error|fatal)"/.test(line)) say(`${node} | ${line}`);
}

function printCrash(node: string, reason: string): void {
  say(`bench: ${node} exited unexpectedly (${reason})`);
}
