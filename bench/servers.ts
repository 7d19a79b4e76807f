import { fork } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { QuorateError } from '../src/base/quorate-error.ts';
import { LocalCluster } from '../src/cli/cluster/local-cluster.ts';
import type { RepairMode } from '../src/model/choices.ts';
import { formatHostPort, type NodeAddress } from '../src/model/node-address.ts';
import type { Clock } from '../src/runtime/clock.ts';
import { freePorts, host } from './free-ports.ts';
import { withWorkers } from './node-usage.ts';

/**
 * The servers under test, on free loopback ports: an in-memory cluster, a durable cluster and the
 * echo server. They exit with this process, even if it is killed.
 */
export interface Servers {
  /** The echo, if wanted. */
  readonly echo: Echo | undefined;
  /** The clusters that were started. */
  readonly own: Readonly<Partial<Record<Place, OwnCluster>>>;
}

/** Where a cluster keeps its data. */
export const places = ['memory', 'disk'] as const;

export type Place = (typeof places)[number];

interface Echo {
  /** As `host:port`. */
  readonly address: string;
  readonly pids: () => readonly number[];
}

export interface OwnCluster {
  /** Its nodes, as `host:port`. */
  readonly addresses: readonly string[];
  /** The process ids of the running nodes and their workers. */
  readonly pids: () => readonly number[];
  /** Adds a node and waits for its bootstrap to finish. @throws QuorateError */
  readonly addNode: () => Promise<void>;
  /** Kills its second node. */
  readonly killNode: () => Promise<void>;
  /** Restarts the second node and waits until all nodes are connected. @throws QuorateError */
  readonly restartNode: () => Promise<void>;
}

interface ServerOptions {
  /** Starts a cluster for each of these. */
  readonly places: readonly Place[];
  readonly mode: RepairMode;
  /** How many nodes each cluster has. */
  readonly nodes: number;
  /** Worker processes per node; 0 by default. */
  readonly workers?: number;
  readonly echo: boolean;
  /** The size of the value that the echo server returns. */
  readonly valueBytes: number;
  /** Whether the benchmark kills nodes, in which case their logs are suppressed. */
  readonly isKilling: boolean;
  readonly say: (sentence: string) => void;
  /** Aborts the start. */
  readonly signal: AbortSignal;
}

/** Starts the servers, uses them, and stops them. @returns `undefined` if the start was aborted. */
export async function withServers<Result>(
  clock: Clock,
  options: ServerOptions,
  use: (servers: Servers) => Promise<Result>,
): Promise<Result | undefined> {
  const { nodes, signal } = options;
  const [echoPort = 0, ...ports] = await freePorts(1 + options.places.length * nodes);
  const folder = mkdtempSync(join(tmpdir(), 'quorate-bench-'));
  const clusters = options.places.map((place, index) => {
    const replicas = replicasAt(ports.slice(index * nodes, (index + 1) * nodes));
    return launchCluster(clock, { ...options, folder, replicas, place });
  });
  const echo = options.echo ? launchEcho(echoPort, options.valueBytes) : undefined;
  try {
    const started = Promise.all([echo?.ready, ...clusters.map(({ cluster }) => cluster.start())]);
    await Promise.race([started, abortion(signal)]);
    if (signal.aborted) return undefined;
    const own = Object.fromEntries(clusters.map((each) => [each.place, each.own]));
    return await use({ echo, own });
  } finally {
    echo?.stop();
    await Promise.all(clusters.map(({ cluster }) => cluster.stop()));
    rmSync(folder, { recursive: true, force: true });
  }
}

function abortion(signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
}

function launchEcho(port: number, valueBytes: number) {
  const main = fileURLToPath(new URL('./echo-main.js', import.meta.url));
  // Ctrl-C is meant for the bench, which stops the servers itself.
  const child = fork(main, [String(port), String(valueBytes)], { detached: true });
  const ready = new Promise<void>((resolve, reject) => {
    child.once('message', () => resolve());
    child.once('exit', () => reject(new QuorateError('INTERNAL', {}, 'the echo has ended')));
  });
  const pids = () => (child.pid === undefined ? [] : [child.pid]);
  return { address: `${host}:${port}`, pids, ready, stop: () => child.kill('SIGKILL') };
}

function replicasAt(ports: readonly number[]): readonly NodeAddress[] {
  return ports.map((port, index) => ({ name: `replica${index}`, host, port }));
}

interface ClusterOptions extends ServerOptions {
  readonly folder: string;
  readonly replicas: readonly NodeAddress[];
  readonly place: Place;
}

function launchCluster(clock: Clock, options: ClusterOptions) {
  const { folder, replicas, place, mode, say, workers = 0 } = options;
  const file = join(folder, `${place}.txt`);
  const lines = replicas.map((replica) => `${replica.name} ${replica.host} ${replica.port}\n`);
  writeFileSync(file, lines.join(''));
  const cluster = new LocalCluster(
    { clock },
    {
      replicas,
      restarts: false,
      argsOf: ({ name, port }) => [
        ...['replica', name, String(port), file, mode],
        place === 'disk' ? `--data-dir=${join(folder, name)}` : '--in-memory',
        '--log-level=error',
        `--workers=${workers}`,
      ],
      // Warnings about a deliberately killed node are noise.
      onLine: (node, line) => options.isKilling || say(`${node} | ${line}`),
      say: (sentence) => options.isKilling || say(sentence),
    },
  );
  const victim = replicas[1]?.name ?? '';
  const own: OwnCluster = {
    addresses: replicas.map(formatHostPort),
    pids: () => withWorkers(cluster.pids()),
    addNode: () => cluster.add(),
    killNode: () => cluster.kill(victim),
    restartNode: async () => {
      await cluster.restart(victim);
      await cluster.meet();
    },
  };
  return { place, cluster, own };
}
