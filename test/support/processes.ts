/**
 * Runs CLI commands, nodes and clusters as local processes for integration tests, on free ports and
 * in temporary folders. Children are stopped by process id and also exit with the test process.
 * Wait for conditions with {@link until} instead of sleeping.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { Credentials } from '../../src/client/transport/credentials.ts';
import { NodeClient, type NodeClientOptions } from '../../src/client/transport/node-client.ts';
import { peerPortOffset } from '../../src/model/node-address.ts';
import type { RepairMode } from '../../src/model/repair-mode.ts';
import { freePorts, host } from '../../src/testing/free-ports.ts';
import type { HostedCall, HostedExit } from './cli/cli-host.ts';
import { ClusterCertificates } from './security/cluster-certificates.ts';

export const mainPath = fileURLToPath(new URL('../../src/cli/main.js', import.meta.url));
/** Saves a quarter of the CPU time of each start. */
const compileCachePath = fileURLToPath(
  new URL('../../../node_modules/.cache/tests', import.meta.url),
);
const untilMsDefault = 10_000;
/** Many nodes that start at once have to share the machine. */
const readyMsMax = 30_000;

/** How a process ended. */
export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface CliOptions {
  /** The entry point of another release; this build's by default. */
  readonly program?: string | undefined;
  /** The Node.js executable; that of this process by default. */
  readonly execPath?: string | undefined;
  readonly cwd?: string;
  /**
   * On top of this process's environment, from which all `QUORATE_*` are removed. Nodes keep their
   * data in memory unless a flag says otherwise.
   */
  readonly env?: Readonly<Record<string, string>>;
  /** Written to stdin, followed by EOF. By default stdin stays open and empty. */
  readonly input?: string | Uint8Array;
  /** The uid to run as, which requires privileges; the current user by default. */
  readonly user?: number | undefined;
}

/** A running `quorate` command. */
export class CliProcess {
  readonly #child: ChildProcess;
  readonly #stdout: Buffer[] = [];
  readonly #stderr: Buffer[] = [];
  #isReady = false;
  /** Resolves once the process has exited and all its output has been read. */
  readonly exited: Promise<Exit>;
  #exit: Exit | undefined;

  constructor(args: readonly string[], options: CliOptions = {}) {
    const isPlaced = args.some((word) => /^--(data-dir|in-memory)/.test(word));
    const place = runsNodes(args) && !isPlaced ? { QUORATE_IN_MEMORY: 'true' } : {};
    const { execPath = process.execPath, program = mainPath } = options;
    this.#child = spawn(execPath, [program, ...args], {
      cwd: options.cwd,
      env: { ...environment(), ...place, ...options.env },
      stdio: ['pipe', 'pipe', 'pipe', 'ipc'],
      ...(options.user !== undefined && { uid: options.user, gid: options.user }),
    });
    this.#child.stdout?.on('data', (chunk: Buffer) => this.#stdout.push(chunk));
    this.#child.stderr?.on('data', (chunk: Buffer) => this.#stderr.push(chunk));
    this.#child.stdin?.on('error', () => undefined);
    if (options.input !== undefined) this.#child.stdin?.end(options.input);
    this.#child.on('message', () => {
      this.#isReady = true;
    });
    this.exited = new Promise((resolve) => {
      this.#child.once('close', (code, signal) => {
        this.#exit = { code, signal };
        resolve(this.#exit);
      });
    });
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /** Bytes written to stdout so far. */
  get stdoutBytes(): Buffer {
    return Buffer.concat(this.#stdout);
  }

  get stdout(): string {
    return this.stdoutBytes.toString();
  }

  get stderr(): string {
    return Buffer.concat(this.#stderr).toString();
  }

  /** How it ended, or `undefined` while it runs. */
  get exit(): Exit | undefined {
    return this.#exit;
  }

  /** Whether the node has printed its ready line. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** Types a line. */
  type(line: string): void {
    this.#child.stdin?.write(`${line}\n`);
  }

  closeInput(): void {
    this.#child.stdin?.end();
  }

  /** Closes the reading end of its stdout, as `head` does. */
  closeOutput(): void {
    this.#child.stdout?.destroy();
  }

  /** Stops reading its stdout after the next chunk, as a slow reader does. */
  async pauseOutput(): Promise<void> {
    this.#child.stdout?.once('data', () => this.#child.stdout?.pause());
    await this.until('it prints', () => this.#child.stdout?.isPaused() === true);
  }

  resumeOutput(): void {
    this.#child.stdout?.resume();
  }

  /** Stops reading its stderr, as a blocked log collector does. */
  pauseLog(): void {
    this.#child.stderr?.pause();
  }

  resumeLog(): void {
    this.#child.stderr?.resume();
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Sends SIGKILL and waits for the exit. */
  async kill(): Promise<Exit> {
    this.signal('SIGKILL');
    return this.exited;
  }

  /** Waits for a condition. @throws Error with the process output on early exit or timeout. */
  async until(what: string, holds: () => boolean, timeoutMs = readyMsMax): Promise<void> {
    const isOver = () => this.#exit !== undefined || holds();
    await until(() => `${what}\n${this.stdout}${this.stderr}`, isOver, timeoutMs);
    if (holds()) return;
    throw new Error(`it ended before ${what}: ${this.stdout}${this.stderr}`);
  }
}

/** Polls a condition every 20 ms. @throws Error naming `what` after `timeoutMs`. */
export async function until(
  what: string | (() => string),
  holds: () => boolean | Promise<boolean>,
  timeoutMs = untilMsDefault,
): Promise<void> {
  const endMs = performance.now() + timeoutMs;
  const failure = () =>
    new Error(`not within ${timeoutMs} ms: ${typeof what === 'string' ? what : what()}`);
  // A check that starts in time may finish late, but one that never settles must not hang the test.
  let timer: NodeJS.Timeout | undefined;
  const hung = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(failure()), timeoutMs + untilMsDefault);
  });
  try {
    while (!(await Promise.race([hung, holds()]))) {
      if (performance.now() > endMs) throw failure();
      await sleep(20);
    }
  } finally {
    clearTimeout(timer);
  }
}

/**
 * The current environment without Quorate or Node settings. Inherited source map support would add
 * 100 ms to every process start.
 */
function environment(): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !/^(QUORATE|NODE)_/.test(name));
  // `QUORATE_TEST_WORKERS=1 npm test` runs the nodes with worker processes.
  const workers = process.env['QUORATE_TEST_WORKERS'] ?? '0';
  const own = { QUORATE_DOORS: workers, NO_COLOR: '1', NODE_COMPILE_CACHE: compileCachePath };
  return { ...Object.fromEntries(inherited), ...own };
}

function runsNodes([command = '']: readonly string[]): boolean {
  return ['replica', 'cluster'].includes(command);
}

/** Runs a `quorate` command to completion. */
export async function runCli(args: readonly string[], options: CliOptions = {}) {
  const { input = '', env, cwd, user } = options;
  const isPlain = input.length === 0 && cwd === undefined && user === undefined;
  if (isPlain && !runsNodes(args) && !isHostBusy) return runHosted(args, env);
  const started = new CliProcess(args, { input: '', ...options });
  const { code, signal } = await started.exited;
  const { stdout, stdoutBytes, stderr } = started;
  return { code, signal, stdout, stdoutBytes, stderr };
}

let cliHost: ChildProcess | undefined;
let isHostBusy = false;

/** Runs a command in a reused process; see cli-host.ts. */
async function runHosted(words: readonly string[], env: CliOptions['env']) {
  cliHost ??= fork(fileURLToPath(new URL('./cli/cli-host.js', import.meta.url)), {
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  isHostBusy = true;
  cliHost.channel?.ref();
  cliHost.send({ words, env: { ...environment(), ...env } } satisfies HostedCall);
  const [exit]: HostedExit[] = await once(cliHost, 'message');
  // An idle host must not keep the test process alive.
  cliHost.unref();
  cliHost.channel?.unref();
  isHostBusy = false;
  assert(exit !== undefined);
  const [stdoutBytes, stderr] = [Buffer.from(exit.stdout), Buffer.from(exit.stderr).toString()];
  return { code: exit.code, signal: null, stdout: stdoutBytes.toString(), stdoutBytes, stderr };
}

export { freePorts };

/** Whether a process of this id runs. */
export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

/** Creates a temporary folder and returns it with a cleanup function. */
export function temporaryFolder() {
  // On macOS the temporary directory is behind a symbolic link, which a child's `cwd()` resolves.
  const path = mkdtempSync(join(realpathSync(tmpdir()), 'quorate-test-'));
  return { path, remove: () => rmSync(path, { recursive: true, force: true }) };
}

/**
 * Writes a replicas file with nodes `replica0`... on these ports. @returns its path.
 *
 * @param peerPorts where to find the other nodes, if not where they listen.
 */
export function writeReplicas(
  folder: string,
  ports: readonly number[],
  file = 'replicas.txt',
  peerPorts: readonly (number | undefined)[] = [],
  nodeHost: string = host,
): string {
  const path = join(folder, file);
  const lines = ports.map(
    (port, index) => `replica${index} ${nodeHost} ${port} ${peerPorts[index] ?? ''}\n`,
  );
  writeFileSync(path, lines.join(''));
  return path;
}

export interface StartNodeOptions extends CliOptions {
  readonly name: string;
  readonly port: number;
  readonly replicasFile: string;
  /** BOTH by default. */
  readonly mode?: RepairMode;
  /** More flags of `quorate replica`. */
  readonly args?: readonly string[];
}

/** Starts one node and waits until it is ready. @throws Error with its output if it ends before. */
export async function startNode(options: StartNodeOptions): Promise<CliProcess> {
  const { name, port, replicasFile, mode = 'BOTH', args = [] } = options;
  const words = ['replica', name, String(port), replicasFile, mode, ...args];
  const started = new CliProcess(words, options);
  await started.until(`${name} is ready`, () => started.isReady);
  return started;
}

export interface StartClusterOptions {
  /** How many nodes; 4 by default. */
  readonly nodes?: number;
  /** The host of all nodes; loopback by default. Others need `describeInPrivateNetwork`. */
  readonly host?: string | undefined;
  readonly mode?: RepairMode;
  /** Whether the nodes keep their data on disk; not by default. */
  readonly isDurable?: boolean;
  /** More flags of `quorate replica`, for every node. */
  readonly args?: readonly string[];
  /** More flags of `quorate replica`, for one node. */
  readonly argsOf?: (node: string) => readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Selects the program each time a node starts; see {@link CliOptions.program}. */
  readonly programOf?: (node: string) => string | undefined;
  readonly execPathOf?: (node: string) => string | undefined;
  /** Overrides the port through which one node reaches another. */
  readonly peerPort?: (from: string, to: string) => number | undefined;
}

/** Places keys by their first byte, so that tests can choose the replicas. */
export const byFirstByte = '--partitioner=byte-ordered';

/** Starts nodes `replica0`... as processes and waits until they are connected. */
export async function startCluster(options: StartClusterOptions = {}): Promise<ProcessCluster> {
  const cluster = new ProcessCluster(options, await freePorts(options.nodes ?? 4));
  try {
    await cluster.start();
    return cluster;
  } catch (error: unknown) {
    await cluster.stop();
    throw error;
  }
}

/** A cluster of processes in which tests can kill nodes, pause them and skew their clocks. */
export class ProcessCluster {
  readonly folder = temporaryFolder();
  readonly replicasFile: string;
  /** `replica0`... in the order of the file. */
  readonly names: readonly string[];
  readonly #options: StartClusterOptions;
  readonly #host: string;
  readonly #ports: Map<string, number>;
  readonly #nodes = new Map<string, CliProcess>();
  readonly #clients: NodeClient[] = [];
  #certificates: ClusterCertificates | undefined;
  /** The credentials used by this cluster's clients. */
  credentials: Credentials = {};

  constructor(options: StartClusterOptions, ports: readonly number[]) {
    this.#options = options;
    this.#host = options.host ?? host;
    this.#ports = new Map(ports.map((port, index) => [`replica${index}`, port]));
    this.names = [...this.#ports.keys()];
    this.replicasFile = writeReplicas(this.folder.path, ports, undefined, [], this.#host);
  }

  /** Turns mutual TLS on or off for the nodes and clients that start from now on. */
  setTls(isOn: boolean): void {
    this.#certificates = isOn ? new ClusterCertificates(this.folder.path, this.#host) : undefined;
    this.credentials = this.#certificates ? { certificate: this.#certificates.client() } : {};
  }

  /** Where a node is, as `host:port`. */
  address(name: string): string {
    return `${this.#host}:${this.#port(name)}`;
  }

  /** Where other nodes reach it, as `host:port`. */
  peerAddress(name: string): string {
    return `${this.#host}:${this.#port(name) + peerPortOffset}`;
  }

  /** The process of a node that was started. */
  node(name: string): CliProcess {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new Error(`no node ${name} was started`);
    return node;
  }

  /** A client of one node; closed with the cluster. */
  client(name: string, options?: NodeClientOptions): NodeClient {
    const client = new NodeClient(this.address(name), options ?? this.credentials);
    this.#clients.push(client);
    return client;
  }

  /** Starts all nodes and waits until they are connected. */
  async start(): Promise<void> {
    await Promise.all(this.names.map((name) => this.restart(name)));
    await this.untilMet();
  }

  /** Waits until the nodes all see each other as up and have measured their clock offsets. */
  async untilMet(names: readonly string[] = this.names, timeoutMs?: number): Promise<void> {
    const clients = names.map((name) => new NodeClient(this.address(name), this.credentials));
    const hasMet = async (client: NodeClient) => {
      try {
        const { status, clock, nodes } = await client.describeCluster();
        const up = nodes.filter(({ liveness }) => liveness === 'up').map(({ name }) => name);
        const isCompared = names.length === 1 || clock !== 'uncompared';
        return status === 'ready' && isCompared && names.every((name) => up.includes(name));
      } catch {
        return false;
      }
    };
    try {
      await until(
        `${names.join(', ')} have met`,
        async () => (await Promise.all(clients.map(hasMet))).every(Boolean),
        timeoutMs,
      );
    } finally {
      for (const client of clients) client.close();
    }
  }

  /** Waits until a node sees another as up, down or unknown. */
  async untilSeen(by: string, name: string, liveness: 'up' | 'down' | 'unknown'): Promise<void> {
    const client = this.client(by);
    await until(`${by} sees ${name} ${liveness}`, async () => {
      const { nodes } = await client.describeCluster();
      return nodes.some((node) => node.name === name && node.liveness === liveness);
    });
    client.close();
  }

  /** Kills a node with SIGKILL and waits for it to exit. */
  async kill(name: string): Promise<void> {
    await this.node(name).kill();
  }

  /** Stops a node gracefully and waits for it to exit. */
  async stopNode(name: string): Promise<Exit> {
    this.node(name).signal('SIGTERM');
    return this.node(name).exited;
  }

  /** Freezes a node, as a long pause of its process would. */
  pause(name: string): void {
    this.node(name).signal('SIGSTOP');
  }

  resume(name: string): void {
    this.node(name).signal('SIGCONT');
  }

  /** Starts a node, after killing it if it runs; settles when it is ready. */
  async restart(name: string, ...flags: readonly string[]): Promise<void> {
    await this.#nodes.get(name)?.kill();
    const node = this.spawn(name, flags, this.directory(name));
    this.#nodes.set(name, node);
    await node.until(`${name} is ready`, () => node.isReady, readyMsMax);
  }

  /** Starts a node that is not in the replicas file; settles when it is ready. */
  async join(name: string, through: string, ...flags: readonly string[]): Promise<void> {
    const [port = 0] = await freePorts(1);
    this.#ports.set(name, port);
    const place = `--data-dir=${this.directory(name)}`;
    // Without a file of its own, the node would reach its peers through the ports of `through`.
    const file = this.#options.peerPort === undefined ? [] : [this.#fileOf(name)];
    const node = new CliProcess(
      ['replica', name, String(port), ...file, `--join=${this.address(through)}`, place, ...flags],
      { env: this.#environmentOf(name) },
    );
    this.#nodes.set(name, node);
    await node.until(`${name} is ready`, () => node.isReady, readyMsMax);
  }

  /** Where a node keeps its data. */
  directory(name: string): string {
    return join(this.folder.path, 'data', name);
  }

  /** Sets how far a node's clock is ahead of the machine's, from now on; restarts keep it. */
  skew(name: string, offsetMs: number): void {
    writeFileSync(this.#clockFile(name), String(offsetMs));
  }

  /** Kills all nodes and removes their files. */
  async stop(): Promise<void> {
    for (const client of this.#clients) client.close();
    await Promise.all([...this.#nodes.values()].map((node) => node.kill()));
    this.folder.remove();
  }

  protected spawn(name: string, flags: readonly string[], directory: string): CliProcess {
    const { args = [], env, isDurable = false } = this.#options;
    const place = isDurable ? `--data-dir=${directory}` : '--in-memory';
    const given = [String(this.#port(name)), ...this.fileAndMode(name), place, ...args, ...flags];
    const words = ['replica', name, ...given, ...(this.#options.argsOf?.(name) ?? [])];
    return new CliProcess(words, {
      program: this.#options.programOf?.(name),
      execPath: this.#options.execPathOf?.(name),
      env: { ...this.#environmentOf(name), ...env },
    });
  }

  protected fileAndMode(name: string): readonly string[] {
    return [this.#fileOf(name), this.#options.mode ?? 'BOTH'];
  }

  #environmentOf(name: string): Readonly<Record<string, string>> {
    const tls = this.#certificates && { QUORATE_CERTIFICATE: this.#certificates.node(name) };
    return { QUORATE_TEST_CLOCK_OFFSET_FILE: this.#clockFile(name), ...tls };
  }

  /** A node's replicas file. All files list the same nodes, but peer ports may differ. */
  #fileOf(name: string): string {
    const { peerPort } = this.#options;
    if (peerPort === undefined) return this.replicasFile;
    const peerPorts = this.names.map((other) => peerPort(name, other));
    const ports = this.names.map((other) => this.#port(other));
    return writeReplicas(this.folder.path, ports, `${name}.replicas.txt`, peerPorts, this.#host);
  }

  #port(name: string): number {
    const port = this.#ports.get(name);
    if (port === undefined) throw new Error(`there is no node ${name}`);
    return port;
  }

  #clockFile(name: string): string {
    return join(this.folder.path, `${name}.clock-offset-ms`);
  }
}
