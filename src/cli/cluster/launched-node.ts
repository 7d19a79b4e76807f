import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import type { QuorateError } from '../../base/quorate-error.ts';
import { usageError } from '../framework/exit-code.ts';
import { warningPrefix } from '../framework/terminal.ts';

/** How to start and observe a node process. */
export interface LaunchedNodeOptions {
  readonly name: string;
  /** The arguments of the `quorate` command. */
  readonly args: readonly string[];
  /** Receives each line of the node's stderr. */
  readonly onLine: (line: string) => void;
  /** Called when the process exits, unless it fails during startup. */
  readonly onExit: (exit: NodeExit) => void;
}

interface NodeExit {
  readonly reason: string;
  /** Whether the launcher stopped or killed the node. */
  readonly wasRequested: boolean;
}

export type LaunchedNodeState = 'starting' | 'ready' | 'stopping' | 'stopped';

const mainPath = fileURLToPath(new URL('../main.js', import.meta.url));
/** Marks the CLI's error messages on stderr. */
const errorPrefix = 'quorate: ';

/**
 * A node running as a child process. It has its own process group, so Ctrl-C reaches only the
 * launcher, and an IPC channel, so it can shut down if the launcher is killed.
 */
export class LaunchedNode {
  readonly name: string;
  readonly #options: LaunchedNodeOptions;
  #child: ChildProcess | undefined;
  #state: LaunchedNodeState = 'stopped';
  #exited: Promise<void> = Promise.resolve();

  constructor(options: LaunchedNodeOptions) {
    this.name = options.name;
    this.#options = options;
  }

  get state(): LaunchedNodeState {
    return this.#state;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** Starts the process and waits until it is ready. @throws QuorateError if it exits first. */
  start(): Promise<void> {
    const child = spawn(process.execPath, [mainPath, ...this.#options.args], {
      detached: true,
      env: { ...process.env, LAUNCHED_BY_QUORATE: '1' },
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    this.#child = child;
    this.#state = 'starting';
    let errorMessage: string | undefined;
    const lines = child.stderr && createInterface({ input: child.stderr });
    lines?.on('line', (line) => {
      // Nodes inherit the launcher's settings, and the launcher has already warned about those.
      if (line.startsWith(warningPrefix)) return;
      if (line.startsWith(errorPrefix)) errorMessage = line.slice(errorPrefix.length);
      else this.#options.onLine(line);
    });
    return new Promise((resolve, reject) => {
      child.on('message', (message: { readonly event?: unknown } | null) => {
        // Under `node --watch`, Node.js uses the channel too. So can a preloaded module.
        if (message?.event !== 'ready') return;
        if (this.#state === 'starting') this.#state = 'ready';
        resolve();
      });
      child.once('error', (error) => reject(this.#failure(error.message)));
      this.#exited = new Promise((settle) => {
        child.once('close', (code, signal) => {
          const last = this.#state;
          this.#state = 'stopped';
          this.#child = undefined;
          settle();
          const reason =
            errorMessage ?? (signal === null ? `exit code ${code}` : `signal ${signal}`);
          if (last === 'starting') reject(this.#failure(reason));
          else this.#options.onExit({ reason, wasRequested: last === 'stopping' });
        });
      });
    });
  }

  /** Requests a graceful shutdown and waits for the process to exit. */
  stop(): Promise<void> {
    return this.#terminate('SIGTERM');
  }

  /** Kills the process and waits for it to exit. */
  kill(): Promise<void> {
    return this.#terminate('SIGKILL');
  }

  #terminate(signal: NodeJS.Signals): Promise<void> {
    if (this.#child === undefined) return Promise.resolve();
    // Only one SIGTERM: a second one would make the node stop without draining.
    if (this.#state !== 'stopping' || signal === 'SIGKILL') this.#child.kill(signal);
    this.#state = 'stopping';
    return this.#exited;
  }

  #failure(reason: string): QuorateError {
    return usageError(`${this.name} did not start: ${reason}`);
  }
}
