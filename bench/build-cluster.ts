/** Runs a durable cluster from any built checkout, with that build's defaults and typed client. */
import { execFile, spawn } from 'node:child_process';
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { QuorateError } from '../src/base/quorate-error.ts';
import type { QuorateClient } from '../src/client/index.ts';
import { sleep } from '../src/runtime/clock.ts';
import type { Certificates } from './certificates.ts';
import { parseVariant } from './flags.ts';
import { freePorts, host } from './free-ports.ts';
import { withWorkers } from './node-usage.ts';
import type { RunScope } from './run-scope.ts';

export interface BuildCluster {
  readonly addresses: readonly string[];
  readonly client: QuorateClient;
  /** Process ids of the nodes and their workers. */
  readonly pids: () => readonly number[];
  /** Process ids of the nodes alone. */
  readonly mainPids: () => readonly number[];
  /** Runs a client command of this build. @returns its output. */
  readonly run: (words: readonly string[]) => Promise<string>;
  /** Starts another node, which owns no tokens yet. @returns its name. */
  readonly addNode: () => Promise<string>;
  /** Restarts the first node with `--rebuild`. */
  readonly rebuildNode: () => Promise<void>;
}

interface NodeProcess {
  readonly pid: number;
  readonly stop: () => Promise<unknown>;
}

interface BuildOptions {
  readonly directory: string;
  readonly nodes: number;
  /** Extra node flags, optionally after environment assignments; see {@link parseVariant}. */
  readonly flags: string;
  /** Enables mutual TLS on both ports. */
  readonly certificates?: Certificates | undefined;
}

/** The root directory of this checkout. */
export const thisBuild: string = fileURLToPath(new URL('../../', import.meta.url));

const logCharactersMax = 2_000;
const readyMsMax = 30_000;
const pollMs = 200;

/** Returns the program of a checkout. @throws QuorateError if the checkout is not built. */
export function requireBuild(directory: string): string {
  const program = resolve(directory, 'dist/src/cli/main.js');
  if (!existsSync(program)) {
    const message = `${directory} is not a built checkout: run "npm run build" there`;
    throw new QuorateError('CONFIGURATION', {}, message);
  }
  return program;
}

/** Starts the nodes and waits until a write reaches all replicas. @throws QuorateError */
export async function startBuild(scope: RunScope, options: BuildOptions): Promise<BuildCluster> {
  const program = requireBuild(options.directory);
  const folder = mkdtempSync(join(scope.folder, 'cluster-'));
  const ports = await freePorts(options.nodes);
  const lines = ports.map((port, index) => `n${index} ${host} ${port}\n`);
  writeFileSync(join(folder, 'replicas.txt'), lines.join(''));
  const { certificates } = options;
  const { env, flags } = parseVariant(options.flags);
  const start = (index: number, port: number | undefined, ...more: readonly string[]) =>
    startNode(scope, folder, env, [
      ...[program, 'replica', `n${index}`, String(port), ...more, `--data-dir=n${index}`],
      ...(certificates ? [`--certificate=${certificates.node(index)}`] : []),
      ...flags,
    ]);
  const nodes = await Promise.all(ports.map((port, index) => start(index, port, 'replicas.txt')));
  const addresses = ports.map((port) => `${host}:${port}`);
  // Builds differ in layout, so the client is located through the package's exports.
  const require = createRequire(resolve(options.directory, 'package.json'));
  const url = pathToFileURL(require.resolve('quorate/client'));
  const library: { QuorateClient: typeof QuorateClient } = await import(url.href);
  const client = await library.QuorateClient.connect(`quorate://${addresses.join(',')}`, {
    ...(certificates && { certificate: certificates.client }),
  });
  scope.defer(() => client.close());
  await waitForReplicas(scope, client);
  const mainPids = () => nodes.map(({ pid }) => pid);
  return {
    addresses,
    client,
    pids: () => withWorkers(mainPids()),
    mainPids,
    async run(words) {
      const args = [program, ...words, '-s', addresses.join()];
      if (certificates) args.push(`--certificate=${certificates.client}`);
      return (await promisify(execFile)(process.execPath, args, { signal: scope.signal })).stdout;
    },
    async addNode() {
      const [port] = await freePorts(1);
      nodes.push(await start(nodes.length, port, `--join=${addresses[0]}`));
      return `n${nodes.length - 1}`;
    },
    async rebuildNode() {
      await nodes[0]?.stop();
      nodes[0] = await start(0, ports[0], 'replicas.txt', '--rebuild');
    },
  };
}

function startNode(
  scope: RunScope,
  cwd: string,
  env: Readonly<Record<string, string>>,
  args: readonly string[],
): Promise<NodeProcess> {
  // Settings in the caller's environment would silently replace the defaults being measured.
  const variables = Object.entries(process.env).filter(([name]) => !name.startsWith('QUORATE_'));
  const child = spawn(process.execPath, args, {
    cwd,
    env: { ...Object.fromEntries(variables), ...env },
    detached: true,
    // The node reports readiness over IPC, and exits when the channel closes.
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  let log = '';
  child.stderr?.on('data', (chunk: Buffer) => {
    log = `${log}${chunk}`.slice(-logCharactersMax);
  });
  const closed = new Promise((settle) => child.once('close', settle));
  scope.defer(() => child.kill('SIGKILL') && closed);
  return new Promise((settle, reject) => {
    child.once('message', () =>
      settle({ pid: child.pid ?? 0, stop: async () => child.kill() && closed }),
    );
    child.once('error', reject);
    child.once('close', () =>
      reject(new QuorateError('CONFIGURATION', {}, `a node failed to start: ${log.trim()}`)),
    );
  });
}

async function waitForReplicas({ clock, signal }: RunScope, client: QuorateClient): Promise<void> {
  const deadlineMs = clock.monotonicMs() + readyMsMax;
  while (!signal.aborted) {
    try {
      await client.put('ready', 'yes', { consistency: 'ALL' });
      return;
    } catch (error: unknown) {
      if (clock.monotonicMs() > deadlineMs) throw error;
      await sleep(clock, pollMs);
    }
  }
}
