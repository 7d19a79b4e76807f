import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { type Clock, sleep } from '../../runtime/clock.ts';
import { usageError } from '../framework/exit-code.ts';

/** A ZooKeeper distribution and a Java runtime on this machine. */
export interface ZookeeperInstallation {
  /** The directory with the server's jar, shown in messages. */
  readonly source: string;
  readonly classPath: string;
  /** The command that runs Java. */
  readonly java: string;
}

export interface LocalZookeeperOptions {
  readonly installation: ZookeeperInstallation;
  /** The data directory; by default a temporary one that `stop()` removes. */
  readonly folder?: string;
  /** The maximum session timeout; 20 ticks by default. */
  readonly sessionMsMax?: number;
}

const host = '127.0.0.1';
/** A server grants sessions of 2 to 20 ticks. */
const tickMs = 500;
const startMsMax = 20_000;
const pollMs = 50;
const outputCharactersMax = 20_000;
const mainClass = 'org.apache.zookeeper.server.ZooKeeperServerMain';
const javaFlags = [
  '-Xmx128m',
  '-XX:+UseSerialGC',
  '-XX:TieredStopAtLevel=1',
  '-Dzookeeper.admin.enableServer=false',
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn',
];

/** Debian keeps all jars in one folder; the server's jar names the ones it needs. */
const debianJars = '/usr/share/java';
const homebrewPrefixes = ['/opt/homebrew', '/usr/local'];

/**
 * Looks for ZooKeeper in `ZOOKEEPER_HOME` and where Homebrew and Debian install it, and for Java in
 * `JAVA_HOME`, or else on the path and in Homebrew.
 *
 * @returns `undefined` unless both are installed.
 */
export function findZookeeper(
  environment: NodeJS.ProcessEnv = process.env,
): ZookeeperInstallation | undefined {
  const { ZOOKEEPER_HOME: home, JAVA_HOME: javaHome } = environment;
  const homebrew = [environment['HOMEBREW_PREFIX'] || [], homebrewPrefixes].flat();
  // Homebrew does not link its JDK into the path, where macOS has only a stub that fails.
  const javaCommands = javaHome
    ? [join(javaHome, 'bin', 'java')]
    : ['java', ...homebrew.map((prefix) => join(prefix, 'opt', 'openjdk', 'bin', 'java'))];
  const libraries = [
    ...(home ? [join(home, 'lib'), home] : []),
    ...homebrew.map((prefix) => join(prefix, 'opt', 'zookeeper', 'libexec', 'lib')),
  ];
  const source = [...libraries, debianJars].find((folder) => hasServer(folder));
  if (source === undefined) return undefined;
  const java = javaCommands.find(
    (command) => spawnSync(command, ['-version'], { env: environment }).status === 0,
  );
  if (java === undefined) return undefined;
  const jars = source === debianJars ? ['zookeeper.jar', 'slf4j-simple.jar'] : ['*'];
  return { source, classPath: jars.map((jar) => join(source, jar)).join(delimiter), java };
}

/** Whether a folder contains the server's jar. */
function hasServer(folder: string): boolean {
  if (!existsSync(folder)) return false;
  return readdirSync(folder).some((name) => /^zookeeper(-\d[\d.]*)?\.jar$/.test(name));
}

/**
 * Runs a ZooKeeper server on a free loopback port, for tests and local clusters. It starts the main
 * class directly, because Debian's scripts need configuration that a default installation does not
 * have.
 */
export class LocalZookeeper {
  readonly #clock: Clock;
  readonly #options: LocalZookeeperOptions;
  readonly #folder: string;
  #port = 0;
  #child: ChildProcess | undefined;
  #exited: Promise<void> = Promise.resolve();
  #output = '';

  constructor(components: { readonly clock: Clock }, options: LocalZookeeperOptions) {
    this.#clock = components.clock;
    this.#options = options;
    this.#folder = options.folder ?? mkdtempSync(join(tmpdir(), 'quorate-zookeeper-'));
  }

  /** `host:port`, the same after a restart. */
  get address(): string {
    return `${host}:${this.#port}`;
  }

  get port(): number {
    return this.#port;
  }

  /** The server's process id while it runs. */
  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** Starts the server, reusing existing data. @throws QuorateError if it does not become ready. */
  async start(): Promise<void> {
    if (this.#child !== undefined) return;
    if (this.#port === 0) this.#port = await freePort();
    mkdirSync(join(this.#folder, 'data'), { recursive: true });
    const configuration = join(this.#folder, 'zoo.cfg');
    writeFileSync(configuration, this.#configuration());
    const { classPath, source, java } = this.#options.installation;
    const flags = [...javaFlags, '-cp', classPath, mainClass, configuration];
    // In its own process group, since Ctrl-C in a terminal is meant for the launcher.
    const child = spawn(java, flags, { stdio: ['ignore', 'pipe', 'pipe'], detached: true });
    const watchdog = spawnWatchdog(child.pid);
    this.#child = child;
    this.#output = '';
    const captureOutput = (chunk: Buffer) => {
      this.#output = (this.#output + chunk.toString()).slice(-outputCharactersMax);
    };
    child.stdout.on('data', captureOutput);
    child.stderr.on('data', captureOutput);
    this.#exited = new Promise((resolve) => {
      const onExit = () => {
        watchdog?.kill('SIGKILL');
        if (this.#child === child) this.#child = undefined;
        resolve();
      };
      child.once('error', (error) => {
        captureOutput(Buffer.from(`${error.message}\n`));
        onExit();
      });
      child.once('close', onExit);
    });
    if (await this.#waitUntilReady()) return;
    const output = this.#output.trim().split('\n').slice(-5).join(' | ');
    await this.kill();
    throw usageError(`the ZooKeeper found in ${source} does not start: ${output}`);
  }

  /** Kills the process to simulate a crash, keeping its data. */
  async kill(): Promise<void> {
    this.#child?.kill('SIGKILL');
    await this.#exited;
  }

  /** Removes the data; only while the server is stopped. */
  empty(): void {
    rmSync(join(this.#folder, 'data'), { recursive: true, force: true });
  }

  /** Kills the process and removes the directory if it is temporary. */
  async stop(): Promise<void> {
    // A graceful shutdown is unnecessary: ZooKeeper's transaction log is durable.
    await this.kill();
    if (this.#options.folder === undefined) {
      rmSync(this.#folder, { recursive: true, force: true });
    }
  }

  #configuration(): string {
    const { sessionMsMax } = this.#options;
    return [
      `tickTime=${tickMs}`,
      `dataDir=${join(this.#folder, 'data')}`,
      `clientPort=${this.#port}`,
      `clientPortAddress=${host}`,
      'maxClientCnxns=0',
      ...(sessionMsMax === undefined ? [] : [`maxSessionTimeout=${sessionMsMax}`]),
      '4lw.commands.whitelist=ruok,srvr,cons,mntr',
      '',
    ].join('\n');
  }

  /** @returns whether the server became ready within `startMsMax`. */
  async #waitUntilReady(): Promise<boolean> {
    const untilMs = this.#clock.monotonicMs() + startMsMax;
    while (this.#child !== undefined && this.#clock.monotonicMs() < untilMs) {
      if (await probe(this.#port, this.#clock)) return true;
      await sleep(this.#clock, pollMs);
    }
    return false;
  }
}

/** Kills the server when this process exits, even by SIGKILL, which closes the watchdog's pipe. */
function spawnWatchdog(pid: number | undefined): ChildProcess | undefined {
  if (pid === undefined) return undefined;
  const watchdog = spawn('sh', ['-c', 'cat >/dev/null; kill -9 "$0"', String(pid)], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  watchdog.once('error', () => undefined);
  return watchdog;
}

/** Probes with `ruok`, because the port opens before the server is ready. */
function probe(port: number, clock: Clock): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port });
    let response = '';
    const timer = clock.schedule(1_000, () => socket.destroy());
    socket.on('connect', () => socket.write('ruok'));
    socket.on('data', (chunk) => {
      response += chunk.toString();
    });
    socket.on('error', () => undefined);
    socket.on('close', () => {
      timer.cancel();
      resolve(response === 'imok');
    });
  });
}

async function freePort(): Promise<number> {
  const server = createServer().listen({ port: 0, host, exclusive: true });
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}
