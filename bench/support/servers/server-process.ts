import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { usageError } from '../../../src/cli/framework/exit-code.ts';

interface ServerOptions {
  readonly name: string;
  /** The script and its arguments. */
  readonly args: readonly string[];
  readonly cwd?: string;
  /** Added to the environment of this process. `NODE` selects another Node.js executable. */
  readonly env?: Readonly<Record<string, string>>;
  /** Receives each line of the server's stderr. */
  readonly onLog?: (line: string) => void;
  /** Called when a ready server exits without having been stopped or killed. */
  readonly onCrash?: (reason: string) => void;
}

const logCharactersMax = 2_000;

/** A Node.js server that reports readiness over IPC, and exits when the IPC channel closes. */
export class ServerProcess {
  readonly name: string;
  state: 'starting' | 'ready' | 'stopping' | 'stopped' = 'stopped';
  readonly #options: ServerOptions;
  #child: ChildProcess | undefined;
  #closed: Promise<unknown> = Promise.resolve();

  constructor(options: ServerOptions) {
    this.name = options.name;
    this.#options = options;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** Starts the server and waits until it is ready. @throws QuorateError if it exits first. */
  start(extraArgs: readonly string[] = []): Promise<void> {
    const { args, cwd, env, onLog, onCrash } = this.#options;
    // Settings in the user's environment would silently replace the defaults being measured.
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('QUORATE_'));
    const child = spawn(env?.['NODE'] ?? process.execPath, [...args, ...extraArgs], {
      cwd,
      env: { ...Object.fromEntries(inherited), ...env },
      // Ctrl-C must reach only the benchmark, which then stops its servers.
      detached: true,
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    this.#child = child;
    this.state = 'starting';
    this.#closed = new Promise((resolve) => child.once('close', resolve));
    let log = '';
    const lines = child.stderr && createInterface({ input: child.stderr });
    lines?.on('line', (line) => {
      log = `${log}\n${line}`.slice(-logCharactersMax);
      onLog?.(line);
    });
    return new Promise((resolve, reject) => {
      child.once('message', () => {
        if (this.state === 'starting') this.state = 'ready';
        resolve();
      });
      child.once('error', reject);
      child.once('close', (code, signal) => {
        const wasReady = this.state === 'ready';
        this.state = 'stopped';
        this.#child = undefined;
        if (wasReady) onCrash?.(signal === null ? `exit code ${code}` : `signal ${signal}`);
        else reject(usageError(`${this.name} failed to start: ${log.trim()}`));
      });
    });
  }

  /** Requests a graceful shutdown and waits for the server to exit. */
  stop(): Promise<void> {
    return this.#terminate('SIGTERM');
  }

  /** Kills the server and waits for it to exit. */
  kill(): Promise<void> {
    return this.#terminate('SIGKILL');
  }

  async #terminate(signal: NodeJS.Signals): Promise<void> {
    if (this.#child?.kill(signal)) this.state = 'stopping';
    await this.#closed;
  }
}
